package condition

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Lifetime is how long a condition lasts after its last report.
const Lifetime = 30 * time.Second

// A Table ignores new subjects of a kind that has maxSubjects, and truncates text to maxText bytes.
const (
	maxSubjects = 16
	maxText     = 400
)

// Condition is a current problem of one broker.
type Condition struct {
	Kind *finding.Kind
	// Subject names the affected object, such as a directory or a pool.
	Subject string
	// Detail is the text of the latest report.
	Detail string
	// Since is the time of the first report.
	Since time.Time
}

// Table holds the conditions of one broker. It is safe for concurrent use. The zero value is empty, and a nil Table
// discards reports.
type Table struct {
	mu      sync.Mutex
	entries []entry
}

type entry struct {
	condition Condition
	expires   time.Time
}

// Report starts or renews the condition of the given kind and subject, and reports whether it has started it.
func (t *Table) Report(kind *finding.Kind, subject, detail string) (began bool) {
	if t == nil {
		return false
	}
	subject, detail = truncate(subject), truncate(detail)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.expire(now)
	subjects := 0
	for i := range t.entries {
		e := &t.entries[i]
		if e.condition.Kind != kind {
			continue
		}
		if e.condition.Subject == subject {
			e.condition.Detail, e.expires = detail, now.Add(Lifetime)
			return false
		}
		subjects++
	}
	if subjects < maxSubjects {
		t.entries = append(t.entries, entry{Condition{kind, subject, detail, now}, now.Add(Lifetime)})
	}
	return subjects < maxSubjects
}

// Clear ends the condition of the given kind and subject, if there is one.
func (t *Table) Clear(kind *finding.Kind, subject string) {
	if t == nil {
		return
	}
	subject = truncate(subject)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = slices.DeleteFunc(t.entries, func(e entry) bool {
		return e.condition.Kind == kind && e.condition.Subject == subject
	})
}

// List returns the current conditions, oldest first.
func (t *Table) List() []Condition {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(time.Now())
	var list []Condition
	for _, e := range t.entries {
		list = append(list, e.condition)
	}
	return list
}

func (t *Table) expire(now time.Time) {
	t.entries = slices.DeleteFunc(t.entries, func(e entry) bool { return !now.Before(e.expires) })
}

func truncate(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "")
}
