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
)

// Sources connects a Service to its broker. Every function must be safe for concurrent use.
type Sources struct {
	Node int32
	// Allows reports whether the ACLs let client perform op on a resource.
	Allows func(client *event.Identity, op event.ACLOperation, kind event.ACLResource, name string) bool
	// HasTopic reports whether a topic exists.
	HasTopic func(name string) bool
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
	// Results above smallResult bytes may total resultBudget bytes in each budgetPeriod. That bounds the memory of
	// responses that clients do not read, which the broker drops after a write timeout.
	smallResult  = 4 << 10
	resultBudget = 16 << 20
	budgetPeriod = 30 * time.Second
)

// Service answers the queries for one broker. It is safe for concurrent use.
type Service struct {
	sources  Sources
	canaries canaryTable
	// Each class of queries has its own slots, so that users with fewer permissions cannot block the others.
	canarySlots, clientSlots, otherSlots chan struct{}

	mu        sync.Mutex
	spent     int // bytes of large results in the current period
	periodEnd time.Time
}

// NewService returns a Service that reads from sources.
func NewService(sources Sources) *Service {
	return &Service{
		sources: sources, canarySlots: make(chan struct{}, maxQueries), clientSlots: make(chan struct{}, maxQueries),
		otherSlots: make(chan struct{}, maxQueries),
	}
}

func (s *Service) slotsFor(q *Query) chan struct{} {
	switch q.Subject {
	case SubjectCanaries, SubjectReport, SubjectTraffic: // all are answered at once
		return s.canarySlots
	case SubjectClients:
		return s.clientSlots
	}
	return s.otherSlots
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
	slots := s.slotsFor(q)
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-time.After(queueTimeout):
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded,
			Reason: fmt.Sprintf("%d other diagnostic queries are in progress: try again later", maxQueries)}
	}
	result, err := compress(func(w io.Writer) error { return s.write(ctx, w, client, q) })
	if err != nil {
		return nil, event.Failure{Code: event.CodeUnknownServer, Reason: fmt.Sprintf("%s: %v", q.Subject, err)}
	}
	if !s.charge(len(result), time.Now()) {
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded, Reason: fmt.Sprintf(
			"the broker sends at most %d MiB of diagnostics in %s: try again later", resultBudget>>20, budgetPeriod)}
	}
	return result, event.Failure{}
}

func parseQuery(query []byte) (*Query, error) {
	if len(query) > maxQueryBytes {
		return nil, fmt.Errorf("the diagnostic query has %d bytes, and the limit is %d", len(query), maxQueryBytes)
	}
	q := &Query{}
	if err := json.Unmarshal(query, q); err != nil {
		return nil, fmt.Errorf("the diagnostic query is malformed: %w", err)
	}
	if q.WindowMs < 0 || q.WindowMs > MaxWindow.Milliseconds() {
		return nil, fmt.Errorf("the window of %d ms is not between 0 and %s", q.WindowMs, MaxWindow)
	}
	if q.Subject == SubjectReport && (q.Report == nil || !strings.HasPrefix(q.Report.Topic, CanaryTopic)) {
		return nil, fmt.Errorf("a canary's report must name a topic that starts with %s", CanaryTopic)
	}
	if q.Subject == SubjectReport && len(q.Report.Brokers)+len(q.Report.Violations) > maxReportItems {
		return nil, fmt.Errorf("a canary's report may list at most %d brokers and violations", maxReportItems)
	}
	if q.Node != nil && (q.Subject == SubjectCanaries || q.Subject == SubjectReport) {
		return nil, errors.New("queries about canaries are not passed on to other nodes")
	}
	return q, nil
}

// authorize returns why client may not ask q, or the zero Failure.
func (s *Service) authorize(client *event.Identity, q *Query) event.Failure {
	op := event.ACLAlter
	switch q.Subject {
	case SubjectReport:
		if s.sources.Allows(client, event.ACLWrite, event.ACLTopic, q.Report.Topic) {
			return event.Failure{}
		}
		return denied(client, event.ACLWrite, event.ACLTopic, q.Report.Topic)
	case SubjectClients, SubjectCanaries, SubjectTraffic:
		op = event.ACLDescribe
	}
	if s.sources.Allows(client, op, event.ACLCluster, event.ACLClusterName) {
		return event.Failure{}
	}
	return denied(client, op, event.ACLCluster, event.ACLClusterName)
}

func denied(client *event.Identity, op event.ACLOperation, kind event.ACLResource, name string) event.Failure {
	d := acl.Denial{Principal: client.Principal, Operation: op, Resource: kind, Name: name}
	return event.Failure{Code: acl.DenialCode(kind), Reason: d.String()}
}

// charge reports whether a result of size bytes may be sent now.
func (s *Service) charge(size int, now time.Time) bool {
	if size <= smallResult {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.After(s.periodEnd) {
		s.spent, s.periodEnd = 0, now.Add(budgetPeriod)
	}
	if s.spent+size > resultBudget {
		return false
	}
	s.spent += size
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
		return s.canaries.put(time.Now(), q.Report, s.sources.HasTopic)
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
