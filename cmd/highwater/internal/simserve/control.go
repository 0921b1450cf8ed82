package simserve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const controlHelp = `With --control, a test drives the cluster over HTTP. A body has one fault or assertion per line:

  POST /faults[?new-clients=true]     inject faults; new-clients allows clients that connect later
  POST /heal                          end the faults that are in effect
  POST /assertions[?timeout=30s]      wait until the assertions hold; 409 if they do not
  GET  /faults/check                  409 if no fault has fired, or a required one has not
  GET  /cases[?seed=1&count=20]       random faults for reruns, around what the clients have done here
  GET  /status                        the clients and the state of each fault
  GET  /timeline[?format=json|html]   what has happened; as text, ?limit=N keeps the N most relevant lines`

const (
	maxBodyBytes        = 64 << 10
	maxFaultsPerRequest = 100
	// maxRequests bounds the requests in progress, each of which may hold a copy of the timeline.
	maxRequests = 16
	maxWait     = time.Hour
	// ioTimeout limits the time to read a request, and to write a response.
	ioTimeout = time.Minute
)

// control serves the HTTP endpoint of a cluster.
type control struct {
	cluster *ht.Cluster
	fired   *atomic.Int64 // the number of faults that have fired, other than heal
}

// controlAddress completes the value of --control. A missing host is loopback, because the endpoint has no
// authentication.
func controlAddress(flag string) (string, error) {
	host, port, err := net.SplitHostPort(flag)
	if !strings.Contains(flag, ":") {
		port, err = flag, nil
	}
	if _, badPort := strconv.ParseUint(port, 10, 16); err != nil || badPort != nil {
		return "", fmt.Errorf("--control must be PORT or HOST:PORT, not %q", flag)
	}
	return net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port), nil
}

// serve answers requests on l until stop is called.
func (c *control) serve(l net.Listener) (stop func()) {
	server := &http.Server{Handler: c.handler(), ReadTimeout: ioTimeout, WriteTimeout: maxWait + ioTimeout}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // it retries temporary errors, and a test notices any other
	return func() {
		_ = server.Close() // the process is about to exit
		serving.Wait()
	}
}

// route is a method and a path. An error of its handler is the caller's, unless it is a conflict.
type route struct {
	pattern    string
	parameters []string
	handle     func(http.ResponseWriter, *http.Request) error
}

// conflict is an error that reports a failed check.
type conflict struct{ error }

func (c *control) handler() http.Handler {
	mux, slots := http.NewServeMux(), make(chan struct{}, maxRequests)
	for _, route := range []route{
		{"POST /faults", []string{"new-clients"}, c.inject},
		{"POST /heal", nil, c.heal},
		{"POST /assertions", []string{"timeout"}, c.assert},
		{"GET /faults/check", nil, c.checkFaults},
		{"GET /cases", []string{"seed", "count", "longest"}, c.cases},
		{"GET /status", nil, c.status},
		{"GET /timeline", []string{"format", "limit"}, c.timeline},
	} {
		mux.HandleFunc(route.pattern, func(w http.ResponseWriter, r *http.Request) {
			select {
			case slots <- struct{}{}:
				defer func() { <-slots }()
				route.serve(w, r)
			default:
				http.Error(w, fmt.Sprintf("%d requests are in progress: try again later", maxRequests),
					http.StatusServiceUnavailable)
			}
		})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, fmt.Sprintf("there is no %s %s. %s", r.Method, r.URL.Path, controlHelp), http.StatusNotFound)
	})
	return http.NewCrossOriginProtection().Handler(mux)
}

func (route route) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query would drop a malformed parameter
	if err != nil {
		http.Error(w, fmt.Sprintf("the query %q is malformed: %v", r.URL.RawQuery, err), http.StatusBadRequest)
		return
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(route.parameters, name) {
			http.Error(w, fmt.Sprintf("unknown parameter %q: %s takes %q", name, route.pattern, route.parameters),
				http.StatusBadRequest)
			return
		}
	}
	err = route.handle(w, r)
	if _, failed := errors.AsType[conflict](err); failed {
		http.Error(w, err.Error(), http.StatusConflict)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

// parseLines parses each line of a request's body that is not blank. There must be one.
func parseLines[T any](r *http.Request, syntax string, parse func(string) (T, error)) (all []T, _ error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, fmt.Errorf("read a body of at most %d bytes: %w", maxBodyBytes, err)
	}
	for line := range strings.Lines(string(body)) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		parsed, err := parse(line)
		if err != nil {
			return nil, err
		}
		all = append(all, parsed)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the body is empty: send one or more lines of these forms:\n%s", syntax)
	}
	return all, nil
}

// inject injects no fault unless all those of the request are valid.
func (c *control) inject(w http.ResponseWriter, r *http.Request) error {
	newClients := r.URL.Query().Get("new-clients")
	if !slices.Contains([]string{"", "true", "false"}, newClients) {
		return fmt.Errorf("new-clients must be true or false, not %q", newClients)
	}
	faults, err := parseLines(r, ht.FaultSyntax, func(text string) (ht.Fault, error) {
		return parseFault(text, len(c.cluster.Addrs()))
	})
	if err == nil {
		err = c.injectAll(faults, newClients == "true")
	}
	if err != nil {
		return err
	}
	return c.status(w, r)
}

func (c *control) injectAll(faults []ht.Fault, newClients bool) error {
	if len(faults) > maxFaultsPerRequest {
		return fmt.Errorf("a request may have at most %d faults, not %d", maxFaultsPerRequest, len(faults))
	}
	switch err := c.cluster.Validate(faults...); {
	case errors.Is(err, ht.ErrUnknownClient) && newClients:
	case errors.Is(err, ht.ErrUnknownClient):
		return fmt.Errorf("%w; set new-clients if it will connect later", err)
	case err != nil:
		return err
	}
	c.cluster.Inject(faults...)
	return nil
}

func (c *control) heal(w http.ResponseWriter, r *http.Request) error {
	if err := c.injectAll([]ht.Fault{ht.Heal()}, false); err != nil {
		return err
	}
	return c.status(w, r)
}

func (c *control) assert(w http.ResponseWriter, r *http.Request) error {
	var timeout time.Duration
	if text := r.URL.Query().Get("timeout"); text != "" {
		var err error
		timeout, err = time.ParseDuration(text)
		if err != nil || timeout < 0 || timeout > maxWait {
			return fmt.Errorf("timeout must be a duration from 0s to 1h, such as 30s, not %q", text)
		}
	}
	assertions, err := parseLines(r, ht.AssertionSyntax, ht.ParseAssertion)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	err = c.cluster.Await(ctx, assertions...)
	if _, failed := errors.AsType[*ht.AssertionError](err); failed {
		return conflict{err}
	}
	if err == nil {
		cli.Linef(w, "the assertions hold")
	}
	return err
}

// checkFaults tells a test whether it has exercised what it meant to.
func (c *control) checkFaults(w http.ResponseWriter, _ *http.Request) error {
	var problems []error
	statuses := c.cluster.Faults()
	fired := c.fired.Load()
	if fired == 0 {
		problems = append(problems, errors.New("no fault has fired, so the test shows nothing about failures"))
	}
	for _, s := range statuses {
		optional := s.Fault == s.Fault.Optional()
		if (s.State == ht.Pending || s.State == ht.Skipped) && (!optional || fired == 0) {
			problems = append(problems, fmt.Errorf("fault %q has not fired: %s", s.Fault, s.Reason))
		}
	}
	if len(problems) > 0 {
		return conflict{errors.Join(problems...)}
	}
	cli.Linef(w, "faults fired: %d", fired)
	return nil
}

// status is the response of GET /status.
type status struct {
	Bootstrap string        `json:"bootstrap"`
	Clients   []string      `json:"clients"`
	Fired     int64         `json:"fired"`
	Faults    []faultStatus `json:"faults"`
	HeapBytes uint64        `json:"heap_bytes"`
}

type faultStatus struct {
	Fault   string       `json:"fault"`
	State   ht.EventKind `json:"state"`
	FiredAt float64      `json:"fired_at_s,omitempty"`
	Brokers []int        `json:"brokers,omitempty"`
	Reason  string       `json:"reason,omitempty"`
}

func (c *control) status(w http.ResponseWriter, _ *http.Request) error {
	s := status{
		Bootstrap: strings.Join(c.cluster.Addrs(), ","), Clients: append([]string{}, c.cluster.Clients()...),
		Faults: []faultStatus{}, HeapBytes: simproc.LiveHeap(),
	}
	for _, f := range c.cluster.Faults() {
		s.Faults = append(s.Faults, faultStatus{f.Fault.String(), f.State, f.FiredAt.Seconds(), f.Brokers, f.Reason})
	}
	s.Fired = c.fired.Load()
	writeJSON(w, s)
	return nil
}

func (c *control) timeline(w http.ResponseWriter, r *http.Request) error {
	format, limit := r.URL.Query().Get("format"), 0
	if text := r.URL.Query().Get("limit"); text != "" {
		var err error
		limit, err = strconv.Atoi(text)
		if err != nil || limit < 0 || format != "" && format != "text" {
			return fmt.Errorf("limit is %q, but must be a number of lines, and needs the format text", text)
		}
	}
	switch format {
	case "", "text":
		_, _ = io.WriteString(w, c.cluster.Timeline().Text(limit)) // fails only if the caller has gone
	case "json":
		timeline := c.cluster.Timeline()
		timeline.Entries = append([]ht.Entry{}, timeline.Entries...)
		writeJSON(w, timeline)
	case "html":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_ = c.cluster.Timeline().WriteHTML(w) // fails only if the caller has gone
	default:
		return fmt.Errorf("unknown format %q: use text, json or html", format)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // fails only if the caller has gone
}
