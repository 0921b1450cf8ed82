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

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	target.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// start returns a cluster, and a caller for each broker. args are flags of serve.
func start(t *testing.T, n int, properties string, args ...string) (c *target.Cluster, callers []caller) {
	c = target.Start(t, highwater, target.Options{
		Data:       process.DataDirs(t, n),
		Properties: []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", properties},
		Args:       append([]string{"--http", "127.0.0.1:0", "--shards", "1"}, args...),
	})
	for _, b := range c.Brokers {
		port := regexp.MustCompile(` http=\S*(:\d+)`).FindStringSubmatch(b.Output())[1]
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
	req := target.Value(http.NewRequestWithContext(c.t.Context(), parts[0], c.url+parts[1],
		strings.NewReader(parts[2])))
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
	return resp.StatusCode, string(target.Value(io.ReadAll(resp.Body)))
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
func (c caller) await(status int, part, request string) (body string) {
	c.t.Helper()
	target.Eventually(c.t, time.Minute, func() error {
		var got int
		got, body = c.do(request)
		return target.Expect(got == status && strings.Contains(body, part),
			"%.200s:\ngot %d %.600s\nwant %d with %s", request, got, body, status, part)
	})
	return body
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
