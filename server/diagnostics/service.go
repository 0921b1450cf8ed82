package diagnostics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Sources connects a Service to its broker. Every function must be safe for concurrent use.
type Sources struct {
	Node int32
	// Allows reports whether the ACLs let client perform op on a resource.
	Allows func(client *event.Identity, op event.ACLOperation, kind event.ACLResource, name string) bool
	// HasTopic reports whether a topic exists.
	HasTopic func(name string) bool
	// Cordoned returns the brokers that accept no new replicas.
	Cordoned func() []int32
	// Connections returns the activity of the open connections.
	Connections func() []*Activity
	// Process and Config return values to encode as JSON.
	Process, Config func() any
	Metrics, Events func(io.Writer) error
	// Traffic returns the result for SubjectTraffic.
	Traffic func() []byte
	// Forward sends q to q.Node on behalf of client, and returns the content of the result.
	Forward func(ctx context.Context, client *event.Identity, q *Query) ([]byte, error)
}

// Limits of a Service.
const (
	maxQueries = 4 // in progress, of each class
	// queueTimeout is how long a query waits for one of them to finish.
	queueTimeout = 5 * time.Second
	// The results of a class above smallResult bytes may total resultBudget bytes in each budgetPeriod. That bounds the
	// memory of responses that clients do not read, which the broker drops after a write timeout.
	smallResult  = 4 << 10
	resultBudget = 16 << 20
	budgetPeriod = 30 * time.Second
)

// Service answers the queries for one broker. It is safe for concurrent use.
type Service struct {
	sources  Sources
	canaries canaryTable
	// Users with fewer permissions must not be able to block the queries of the others, so each class has its limits.
	reports, instant, clients, privileged *class
}

// class limits one group of queries.
type class struct {
	slots chan struct{}

	mu        sync.Mutex
	spent     int // bytes of large results in the current period
	periodEnd time.Time
}

func newClass() *class { return &class{slots: make(chan struct{}, maxQueries)} }

// NewService returns a Service that reads from sources.
func NewService(sources Sources) *Service {
	return &Service{
		sources: sources, reports: newClass(), instant: newClass(), clients: newClass(), privileged: newClass(),
	}
}

// classOf returns the class of q. A query for another node is privileged, because it waits as long as that node does.
func (s *Service) classOf(q *Query) *class {
	switch {
	case q.Node != nil:
	case q.Subject == SubjectReport:
		return s.reports
	case q.Subject == SubjectCanaries, q.Subject == SubjectTraffic:
		return s.instant
	case q.Subject == SubjectClients:
		return s.clients
	}
	return s.privileged
}

// Answer returns the result of an encoded Query; see Decompress. It blocks for the query's window, or until ctx is
// done.
func (s *Service) Answer(ctx context.Context, client *event.Identity, query []byte) ([]byte, event.Failure) {
	q, err := parseQuery(query)
	if err != nil {
		return nil, event.Failure{Code: event.CodeInvalidRequest, Reason: err.Error()}
	}
	if f := s.authorize(client, q); f.Code != event.CodeNone {
		return nil, f
	}
	limits := s.classOf(q)
	select {
	case limits.slots <- struct{}{}:
		defer func() { <-limits.slots }()
	case <-time.After(queueTimeout):
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded,
			Reason: fmt.Sprintf("%d other diagnostic queries are in progress: try again later", maxQueries)}
	}
	if q.Subject == SubjectReport {
		q.Report, err = parseReport(query)
		if err != nil {
			return nil, event.Failure{Code: event.CodeInvalidRequest, Reason: err.Error()}
		}
	}
	result, err := compress(func(w io.Writer) error { return s.write(ctx, w, client, q) })
	if err != nil {
		return nil, event.Failure{Code: event.CodeUnknownServer, Reason: fmt.Sprintf("%s: %v", q.Subject, err)}
	}
	if !limits.charge(len(result), time.Now()) {
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded, Reason: fmt.Sprintf(
			"the broker sends at most %d MiB of diagnostics in %s: try again later", resultBudget>>20, budgetPeriod)}
	}
	return result, event.Failure{}
}

// parseQuery decodes a query, but only the topic of its report. The lists of a report can take far more memory than
// their encoding, so parseReport decodes them once the query is authorized and has a slot.
func parseQuery(query []byte) (*Query, error) {
	if len(query) > maxQueryBytes {
		return nil, fmt.Errorf("the diagnostic query has %d bytes, and the limit is %d", len(query), maxQueryBytes)
	}
	var head struct {
		Query
		Report struct {
			Topic string `json:"topic"`
		} `json:"report"`
	}
	if err := json.Unmarshal(query, &head); err != nil {
		return nil, fmt.Errorf("the diagnostic query is malformed: %w", err)
	}
	q, topic := &head.Query, head.Report.Topic
	if q.Subject == SubjectReport {
		if !strings.HasPrefix(topic, CanaryTopic) || metadata.BadTopicName(topic) != "" {
			return nil, fmt.Errorf("a canary's report must have a valid topic name that starts with %s", CanaryTopic)
		}
		q.Report = &CanaryReport{Topic: topic}
	}
	if q.WindowMs < 0 || q.WindowMs > MaxWindow.Milliseconds() {
		return nil, fmt.Errorf("the window of %d ms is not between 0 and %s", q.WindowMs, MaxWindow)
	}
	if q.Node != nil && (q.Subject == SubjectCanaries || q.Subject == SubjectReport) {
		return nil, errors.New("queries about canaries are not passed on to other nodes")
	}
	return q, nil
}

// parseReport returns the report in a query that parseQuery has accepted for SubjectReport.
func parseReport(query []byte) (*CanaryReport, error) {
	var body struct {
		Report CanaryReport `json:"report"`
	}
	if err := json.Unmarshal(query, &body); err != nil {
		return nil, fmt.Errorf("the canary's report is malformed: %w", err)
	}
	if len(body.Report.Brokers)+len(body.Report.Violations) > maxReportItems {
		return nil, fmt.Errorf("a canary's report may list at most %d brokers and violations", maxReportItems)
	}
	return &body.Report, nil
}

// authorize returns why client may not ask q, or the zero Failure.
func (s *Service) authorize(client *event.Identity, q *Query) event.Failure {
	kind, name, needed := event.ACLCluster, event.ACLClusterName, []event.ACLOperation{event.ACLDescribe}
	switch {
	case q.Subject == SubjectReport:
		kind, name, needed = event.ACLTopic, q.Report.Topic, []event.ACLOperation{event.ACLWrite}
	case q.Subject == SubjectConfig:
		needed = []event.ACLOperation{event.ACLAlter, event.ACLDescribeConfigs}
	case s.classOf(q) == s.privileged:
		needed = []event.ACLOperation{event.ACLAlter}
	}
	for _, op := range needed {
		if !s.sources.Allows(client, op, kind, name) {
			return denied(client, op, kind, name)
		}
	}
	return event.Failure{}
}

func denied(client *event.Identity, op event.ACLOperation, kind event.ACLResource, name string) event.Failure {
	d := acl.Denial{Principal: client.Principal, Operation: op, Resource: kind, Name: name}
	return event.Failure{Code: acl.DenialCode(kind), Reason: d.String()}
}

// charge reports whether a result of size bytes may be sent now.
func (c *class) charge(size int, now time.Time) bool {
	if size <= smallResult {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.After(c.periodEnd) {
		c.spent, c.periodEnd = 0, now.Add(budgetPeriod)
	}
	if c.spent+size > resultBudget {
		return false
	}
	c.spent += size
	return true
}

func (s *Service) write(ctx context.Context, w io.Writer, client *event.Identity, q *Query) error {
	if q.Node != nil && *q.Node != s.sources.Node {
		content, err := s.sources.Forward(ctx, client, q)
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	}
	switch q.Subject {
	case SubjectClients:
		clients, err := measureClients(ctx, s.sources.Connections, q)
		if err != nil {
			return err
		}
		return writeJSON(w, clients)
	case SubjectCanaries:
		return writeJSON(w, s.canaries.list(time.Now(), s.sources.HasTopic))
	case SubjectReport:
		if err := s.canaries.put(time.Now(), q.Report, s.sources.HasTopic); err != nil {
			return err
		}
		return writeJSON(w, ReportResult{Cordoned: s.sources.Cordoned()})
	case SubjectTraffic:
		_, err := w.Write(s.sources.Traffic())
		return err
	case SubjectProcess:
		return writeJSON(w, s.sources.Process())
	case SubjectConfig:
		return writeJSON(w, s.sources.Config())
	case SubjectMetrics:
		return s.sources.Metrics(w)
	case SubjectEvents:
		return s.sources.Events(w)
	case SubjectGoroutines:
		return pprof.Lookup("goroutine").WriteTo(w, 1) // level 2 would print arguments, which can hold data
	case SubjectHeap:
		return pprof.Lookup("heap").WriteTo(w, 0)
	case SubjectCPU:
		return profileCPU(ctx, w, q.Window())
	}
	return errors.New("this release does not know the subject")
}

func writeJSON(w io.Writer, value any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(value)
}

func profileCPU(ctx context.Context, w io.Writer, window time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return sleep(ctx, window)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return errors.New("the broker is stopping")
	}
}
