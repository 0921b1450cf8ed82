package diagnostics

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Subject selects what a Query asks for.
type Subject = event.DiagnosticSubject

// Subjects and their results. Profiles are in the format of `go tool pprof`.
const (
	SubjectClients    Subject = "clients"    // Clients as JSON
	SubjectCanaries   Subject = "canaries"   // a list of ReceivedReport as JSON
	SubjectTraffic    Subject = "traffic"    // binary: recent rates and latencies; see metrics.DecodeTraffic
	SubjectTopics     Subject = "topics"     // JSON: metrics.TopicRates by topic; null if they are not measured
	SubjectProcess    Subject = "process"    // JSON: identity, clock and health checks
	SubjectConfig     Subject = "config"     // JSON: the static configuration, without secrets
	SubjectMetrics    Subject = "metrics"    // Prometheus text format
	SubjectEvents     Subject = "events"     // text: each worker's recent events and effects
	SubjectGoroutines Subject = "goroutines" // text: stacks without arguments
	SubjectHeap       Subject = "heap"       // a profile
	SubjectCPU        Subject = "cpu"        // a profile over Query.WindowMs
	SubjectConnect    Subject = "connect"    // empty, once the receiver has connected to Query.Node
	SubjectHealth     Subject = "health"     // Health as JSON, after the checks of the local files
	SubjectRestart    Subject = "restart"    // the same, after every check that can block a restart
)

// Health is what a node reports about itself.
type Health struct {
	Now        time.Time         `json:"now"` // by the node's clock
	Conditions []event.Condition `json:"conditions"`
}

// IsHealthQuery reports whether the result of q is a Health.
func IsHealthQuery(q *Query) bool { return q.Subject == SubjectHealth || q.Subject == SubjectRestart }

// Query is a request for diagnostics. Its window is at most MaxWindow.
type Query = event.Diagnose

// Window returns how long the broker measures before it answers op.
func Window(op event.Diagnostic) time.Duration {
	if q, ok := op.(*Query); ok {
		return time.Duration(q.WindowMs) * time.Millisecond
	}
	return 0
}

// Limits of queries and results.
const (
	MaxWindow      = time.Minute
	maxReportBytes = 256 << 10
	maxResultBytes = 32 << 20 // before compression
)

// Decompress returns the content of a result.
func Decompress(result []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(result))
	if err != nil {
		return nil, fmt.Errorf("decompress diagnostics: %w", err)
	}
	var content bytes.Buffer
	if _, err := io.Copy(&limitedWriter{&content, maxResultBytes}, r); err != nil {
		return nil, fmt.Errorf("decompress diagnostics: %w", err)
	}
	return content.Bytes(), nil
}

// compress returns what write produces as a result.
func compress(write func(io.Writer) error) ([]byte, error) {
	var result bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&result)
	defer w.Reset(io.Discard) // the pool must not keep the result
	if err := write(&limitedWriter{w, maxResultBytes}); err != nil {
		return nil, err
	}
	err := w.Close()
	return result.Bytes(), err
}

// compressors saves about a megabyte of allocations for each result.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(io.Discard) }}

// limitedWriter fails instead of writing more than left bytes.
type limitedWriter struct {
	w    io.Writer
	left int
}

func (l *limitedWriter) Write(p []byte) (int, error) {
	if len(p) > l.left {
		return 0, fmt.Errorf("the result exceeds %d MiB", maxResultBytes>>20)
	}
	l.left -= len(p)
	return l.w.Write(p)
}
