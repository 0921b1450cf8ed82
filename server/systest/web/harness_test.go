package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var highwater string

func TestMain(m *testing.M) { os.Exit(process.Main(m, &highwater)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	return must(path, os.WriteFile(path, []byte(text), 0o600))
}

// start returns a cluster, and a caller for each broker. args are flags of serve.
func start(t *testing.T, n int, properties string, args ...string) (c *target.Cluster, callers []caller) {
	args = append([]string{"--http", "127.0.0.1:0", "--shards", "1", "--config",
		writeFile(t, "offsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=3\n"+properties)}, args...)
	var brokers []*process.Broker
	if data := process.DataDirs(t, n); n == 1 {
		brokers = append(brokers, process.New(t, highwater, data[0], args...))
		brokers[0].Start(t)
	} else {
		brokers = process.Cluster(t, highwater, data, process.Direct, args...)
	}
	c = &target.Cluster{}
	for _, b := range brokers {
		b.AwaitOutput(time.Minute, ": listening on ")
		port := regexp.MustCompile(` http=\S*(:\d+)`).FindStringSubmatch(b.Output())[1]
		c.Nodes = append(c.Nodes, target.Node{Process: b, Address: b.Address, Data: b.Data})
		callers = append(callers, caller{t, "http://127.0.0.1" + port, http.Header{}, &http.Client{}})
	}
	return c, callers
}

type caller struct {
	t      *testing.T
	url    string
	header http.Header
	client *http.Client
}

func (c caller) with(name, value string) caller {
	c.header = c.header.Clone()
	c.header.Set(name, value)
	return c
}

// open sends a request of the form "METHOD PATH [BODY]".
func (c caller) open(request string) *http.Response {
	c.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	req := must(http.NewRequestWithContext(c.t.Context(), parts[0], c.url+parts[1], strings.NewReader(parts[2])))
	req.Header, req.Host = c.header, cmp.Or(c.header.Get("Host"), req.Host)
	resp, err := c.client.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

func (c caller) do(request string) (status int, body string) {
	c.t.Helper()
	resp := c.open(request)
	defer resp.Body.Close()
	return resp.StatusCode, string(must(io.ReadAll(resp.Body)))
}

// want checks the status and a part of the body, and returns the body.
func (c caller) want(status int, part, request string) string {
	c.t.Helper()
	got, body := c.do(request)
	if got != status || !strings.Contains(body, part) || got >= 400 && !json.Valid([]byte(body)) {
		c.t.Errorf("%.200s:\ngot %d %.600s\nwant %d with %s", request, got, body, status, part)
	}
	return body
}

// await repeats a request until want would pass.
func (c caller) await(status int, part, request string) string {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(20 * time.Millisecond) {
		if got, body := c.do(request); got == status && strings.Contains(body, part) {
			return body
		}
	}
	return c.want(status, part, request)
}

func (c caller) createTopic(name string, partitions int) {
	c.t.Helper()
	c.want(200, "", fmt.Sprintf(`POST /console/api/topics {"name":%q,"partitions":%d}`, name, partitions))
}

func decode[T any](body string) (v T) {
	if err := json.Unmarshal([]byte(body), &v); err != nil {
		panic(fmt.Sprint(err, ": ", body))
	}
	return v
}

// token returns the producer field of a response, for use in a request.
func token(body string) string {
	return fmt.Sprintf(`"producer":%q`, decode[struct{ Producer string }](body).Producer)
}

// repeated returns a messages field with n copies of a message.
func repeated(n int, message string) string {
	return `"messages":[` + strings.Repeat(message+",", n-1) + message + "]"
}
