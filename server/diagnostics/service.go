package diagnostics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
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
	// Health returns the result for SubjectHealth or SubjectRestart.
	Health func(ctx context.Context, subject Subject) Health
	// Topics returns the value for SubjectTopics, without the topics that are hidden from client.
	Topics func(client *event.Identity) any
	// Forward sends q to q.Node on behalf of client, and returns the content of the result.
	Forward func(ctx context.Context, client *event.Identity, q *Query) ([]byte, error)
	// Connect opens a connection to the inter-broker listener of node, and closes it again.
	Connect func(ctx context.Context, node int32) error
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
	sources      Sources
	canaries     canaryTable
	measurements measurements
	// Users with fewer permissions must not be able to block the queries of the others, so each class has its limits.
	reports, instant, clients, health, slowHealth, privileged *class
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
		health: newClass(), slowHealth: newClass(),
	}
}

// classOf returns the class of q. A query for another node waits as long as that node does, so it is privileged unless
// `cluster status` needs it.
func (s *Service) classOf(q *Query) *class {
	switch {
	case q.Subject == SubjectHealth && q.Node == nil:
		return s.health
	case IsHealthQuery(q):
		return s.slowHealth
	case q.Node != nil:
	case q.Subject == SubjectCanaries, q.Subject == SubjectTraffic, q.Subject == SubjectTopics:
		return s.instant
	case q.Subject == SubjectClients:
		return s.clients
	}
	return s.privileged
}

// Answer authorizes and serves op. It blocks for the window of a query, or until ctx is done.
func (s *Service) Answer(ctx context.Context, client *event.Identity, op event.Diagnostic) *event.DiagnosticReply {
	var content []byte
	var f event.Failure
	switch op := op.(type) {
	case *Query:
		content, f = s.answerQuery(ctx, client, op)
	case *event.ReportCanary:
		content, f = s.storeReport(client, op)
	}
	return &event.DiagnosticReply{AdminReply: event.AdminReply(f), Content: content}
}

func (s *Service) answerQuery(ctx context.Context, client *event.Identity, q *Query) ([]byte, event.Failure) {
	switch {
	case q.WindowMs < 0 || q.WindowMs > MaxWindow.Milliseconds():
		return nil, invalid("the window of %d ms is not between 0 and %s", q.WindowMs, MaxWindow)
	case q.Node != nil && (q.Subject == SubjectCanaries || q.Subject == SubjectTopics):
		return nil, invalid("queries about %s are not passed on to other nodes", q.Subject)
	}
	for _, op := range s.neededOnCluster(q) {
		if !s.sources.Allows(client, op, event.ACLCluster, event.ACLClusterName) {
			return nil, denied(client, op, event.ACLCluster, event.ACLClusterName)
		}
	}
	return s.classOf(q).run(q.Subject, func(w io.Writer) error { return s.write(ctx, w, client, q) })
}

func (s *Service) neededOnCluster(q *Query) []event.ACLOperation {
	switch {
	case q.Subject == SubjectConfig:
		return []event.ACLOperation{event.ACLAlter, event.ACLDescribeConfigs}
	case s.classOf(q) == s.privileged:
		return []event.ACLOperation{event.ACLAlter}
	}
	return []event.ACLOperation{event.ACLDescribe}
}

var errInvalidReport = errors.New("invalid report")

// storeReport decodes a report only once it is authorized and has a slot, because its lists can take far more memory
// than their encoding.
func (s *Service) storeReport(client *event.Identity, op *event.ReportCanary) ([]byte, event.Failure) {
	switch {
	case len(op.Report) > maxReportBytes:
		return nil, invalid("the canary's report has %d bytes, and the limit is %d", len(op.Report), maxReportBytes)
	case !strings.HasPrefix(op.Topic, CanaryTopic) || metadata.BadTopicName(op.Topic) != "":
		return nil, invalid("a canary's report must have a valid topic name that starts with %s", CanaryTopic)
	case !s.sources.Allows(client, event.ACLWrite, event.ACLTopic, op.Topic):
		return nil, denied(client, event.ACLWrite, event.ACLTopic, op.Topic)
	}
	return s.reports.run(SubjectCanaries, func(w io.Writer) error {
		report := &CanaryReport{}
		switch err := json.Unmarshal(op.Report, report); {
		case err != nil:
			return fmt.Errorf("%w: %w", errInvalidReport, err)
		case report.Topic != op.Topic:
			return fmt.Errorf("%w: it is about topic %.255q instead of %q", errInvalidReport, report.Topic, op.Topic)
		case len(report.Brokers)+len(report.Violations) > maxReportItems:
			return fmt.Errorf("%w: it may list at most %d brokers and violations", errInvalidReport, maxReportItems)
		}
		if err := s.canaries.put(time.Now(), report, s.sources.HasTopic); err != nil {
			return err
		}
		return writeJSON(w, ReportResult{Cordoned: s.sources.Cordoned()})
	})
}

// run returns the compressed output of write, within the limits of c.
func (c *class) run(subject Subject, write func(io.Writer) error) ([]byte, event.Failure) {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-time.After(queueTimeout):
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded,
			Reason: fmt.Sprintf("%d other diagnostic queries are in progress: try again later", maxQueries)}
	}
	result, err := compress(write)
	switch {
	case errors.Is(err, errInvalidReport):
		return nil, invalid("%v", err)
	case err != nil:
		return nil, event.Failure{Code: event.CodeUnknownServer, Reason: fmt.Sprintf("%.100s: %v", subject, err)}
	case !c.charge(len(result), time.Now()):
		return nil, event.Failure{Code: event.CodeThrottlingQuotaExceeded, Reason: fmt.Sprintf(
			"the broker sends at most %d MiB of diagnostics in %s: try again later", resultBudget>>20, budgetPeriod)}
	}
	return result, event.Failure{}
}

func invalid(format string, args ...any) event.Failure {
	return event.Failure{Code: event.CodeInvalidRequest, Reason: fmt.Sprintf(format, args...)}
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
	if q.Subject == SubjectConnect && q.Node != nil {
		return s.sources.Connect(ctx, *q.Node)
	}
	if q.Node != nil && *q.Node != s.sources.Node {
		content, err := s.sources.Forward(ctx, client, q)
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	}
	switch q.Subject {
	case SubjectClients:
		clients, err := s.measureClients(ctx, q)
		if err != nil {
			return err
		}
		return writeJSON(w, clients)
	case SubjectCanaries:
		return writeJSON(w, s.canaries.list(time.Now(), s.sources.HasTopic))
	case SubjectTraffic:
		_, err := w.Write(s.sources.Traffic())
		return err
	case SubjectHealth, SubjectRestart:
		return writeJSON(w, s.sources.Health(ctx, q.Subject))
	case SubjectTopics:
		return writeJSON(w, s.sources.Topics(client))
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
		// The profile shows the heap as of the last collection, which may be minutes ago. The second collection frees
		// the idle objects of each sync.Pool, which would hide a small leak.
		runtime.GC()
		runtime.GC()
		return pprof.Lookup("heap").WriteTo(w, 0)
	case SubjectCPU:
		return profileCPU(ctx, w, Window(q))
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
