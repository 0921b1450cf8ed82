package simserve

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// endpoint sends requests to a running command.
type endpoint struct {
	*testing.T
	url string
}

// expect sends a request such as "POST /faults", and checks the status and that the response matches a pattern.
func (e endpoint) expect(request, body string, status int, pattern string, headers ...string) {
	e.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(e.Context(), method, e.url+path, strings.NewReader(body))
	if err != nil {
		e.Fatal(err)
	}
	for _, header := range headers {
		key, value, _ := strings.Cut(header, ": ")
		r.Header.Set(key, value)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		e.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !regexp.MustCompile("(?s)"+pattern).Match(text) {
		e.Errorf("%s %.80q: got %s and error %v, want %d and %q:\n%s", request, body, response.Status, err, status,
			pattern, text)
	}
}

func startControlled(t *testing.T, args ...string) (_ endpoint, _ *kgo.Client, stop func() line) {
	out, stop := start(t, append(args, "--control=0", "--topic=t")...)
	ready := <-out
	if !strings.HasPrefix(ready.Control, "http://127.0.0.1:") {
		t.Fatalf("the first line is %+v", ready)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(ready.Bootstrap, ",")...), kgo.ClientID("shop"),
		kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.AlwaysRetryEOF(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return endpoint{t, ready.Control}, client, stop
}

func produce(t *testing.T, client *kgo.Client, value string) {
	t.Helper()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestControl_FindsAndExplainsADuplicate(t *testing.T) {
	e, client, stop := startControlled(t)
	e.expect("POST /heal", "", 200, `"fired":0`)
	e.expect("GET /faults/check", "", 409, "no fault has fired")
	e.expect("GET /cases", "", 409, "nothing to disturb")
	produce(t, client, "first")
	e.expect("GET /cases?seed=7&count=50", "", 200, `^\[{"seed":\d+,"chains":.*leader:t:0 name=. on=request:Produce`)
	e.expect("POST /assertions", "no-duplicates t\nno-duplicates t by=value", 200, "hold")
	e.expect("POST /assertions", "no-duplicates t\nno-open-transactions", 409, "no transaction has written")

	e.expect("POST /faults", "drop-response Produce from=shop", 200, `"clients":\["shop"\].*"state":"pending"`)
	produce(t, client, "second")
	e.expect("GET /faults/check", "", 200, "faults fired: 1")
	e.expect("POST /assertions?timeout=1ms", "caught-up billing t", 409, "does not hold")
	e.expect("POST /assertions?timeout=1m", "no-duplicates t", 409, "does not hold.*second")
	e.expect("GET /timeline", "", 200, `\n!.*drop-response Produce.*\n>.*shop .*t-0 at 2`)
	e.expect("GET /timeline?limit=1", "", 200, `\(\d+ more\)`)
	e.expect("GET /timeline?format=json", "", 200, `"kind":"produce","client":"shop"`)
	e.expect("GET /timeline?format=html", "", 200, "<html")

	e.expect("POST /faults", "isolate client:shop\n\nkill all on=request:EndTxn\n", 200, `isolate[^}]*"state":"fired"`)
	e.expect("POST /heal", "", 200, `isolate[^}]*"state":"ended"`)
	e.expect("GET /faults/check", "", 409, `^fault "kill all on=request:EndTxn" has not fired: there was no EndTxn`)
	if last := stop(); !strings.Contains(last.Reason, "never fired") {
		t.Errorf("the last line is %+v", last)
	}
}

func TestControl_RefusesBadInput(t *testing.T) {
	e, client, stop := startControlled(t, "--nodes=1")
	defer stop()
	produce(t, client, "first")
	for _, c := range []struct{ request, body, want string }{
		{"POST /faults", "pause all\nisolate client:shoop", `unknown client "shoop": use one of shop;`},
		{"POST /faults", "drop-response Produce from=shoop", "use one of shop"},
		{"POST /faults", "drop-response Prodce", "use one of .* Produce,"},
		{"POST /faults", "return-error Produce NOT_COORDINATOR", "use one of .*NOT_ENOUGH_REPLICAS"},
		{"POST /faults", "kill client:shop", "use isolate or disconnect"},
		{"POST /faults", "heal when=ended:a", `no fault has the name "a"`},
		{"GET /cases?count=0", "", "between 1 and 10000"},
		{"POST /faults", "kill broker:1", "no broker 1"},
		{"POST /faults", " \n", "the body is empty.*drop-response API"},
		{"POST /faults", strings.Repeat("heal\n", maxBodyBytes), "at most 65536 bytes"},
		{"POST /faults", strings.Repeat("heal after=1h\n", maxFaultsPerRequest+1), "at most 100 faults"},
		{"POST /faults?new-clients=yes", "heal", "true or false"},
		{"POST /assertions", "unique t", "use one of .*no-duplicates"},
		{"POST /assertions", "no-duplicates typo", "typo"},
		{"POST /assertions?timeout=30", "no-duplicates t", "such as 30s"},
		{"POST /assertions?timout=30s", "no-duplicates t", `takes \["timeout"\]`},
		{"POST /assertions?timeout=30s;", "no-duplicates t", "malformed"},
		{"GET /timeline?format=xml", "", "text, json or html"},
		{"GET /timeline?limit=-1", "", "number of lines"},
	} {
		e.expect(c.request, c.body, 400, c.want)
	}
	e.expect("GET /faults", "", 404, "POST /faults")
	e.expect("POST /faults", "pause all", 403, "cross-origin", "Sec-Fetch-Site: cross-site")
	e.expect("GET /status", "", 200, `"fired":0,"faults":\[\]`)
	e.expect("POST /faults?new-clients=true", "isolate client:later", 200, `"state":"pending"`)
}

func TestControl_HealsAtTheLimitOfFaults(t *testing.T) {
	e, _, stop := startControlled(t, "--nodes=1")
	defer stop()
	const later = "heal after=1h optional\n"
	for range 9 {
		e.expect("POST /faults", strings.Repeat(later, 100), 200, "")
	}
	e.expect("POST /faults", strings.Repeat(later, 99), 200, "")
	e.expect("POST /faults", "pause all\n"+later, 400, "more than 1000 faults")
	e.expect("POST /faults", "pause all", 200, `"fired":1,`)
	e.expect("POST /heal", "", 200, `"pause all","state":"ended"`)
}

func TestServe_StopsAtItsMemoryLimit(t *testing.T) {
	out, stop := start(t, "--nodes=1", "--topic=t", "--memory=64MiB", "--fault-interval=0")
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers((<-out).Bootstrap), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	value, acknowledged := make([]byte, 512<<10), make(chan error, 1)
	for range 1000 {
		client.Produce(t.Context(), kgo.SliceRecord(value), func(_ *kgo.Record, err error) { acknowledged <- err })
		select {
		case <-acknowledged:
		case last := <-out:
			if !strings.Contains(last.Reason, "too much for --memory 64 MiB") {
				t.Errorf("the last line is %+v", last)
			}
			return
		}
	}
	t.Error("the cluster has accepted 500 MiB")
}

func TestControlAddress(t *testing.T) {
	for flag, want := range map[string]string{
		"80": "127.0.0.1:80", ":80": "127.0.0.1:80", "0.0.0.0:80": "0.0.0.0:80", "[::1]:0": "[::1]:0",
		"localhost": "", "host:65536": "", "::1": "",
	} {
		if got, err := controlAddress(flag); got != want || (err == nil) == (want == "") {
			t.Errorf("%s: got %q and error %v, want %q", flag, got, err, want)
		}
	}
}
