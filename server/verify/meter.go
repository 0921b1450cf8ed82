package verify

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// maxErrors limits the different errors that a meter remembers, and that an outage lists.
const maxErrors = 8

// meter measures how long one kind of operation waits on one target. An operation that fails continues to wait until
// a later one succeeds. The mutex of results guards the fields.
type meter struct {
	results   *results
	minOutage time.Duration
	stats     Operation

	first   time.Time            // the first success; earlier waits belong to the start of the run
	failing time.Time            // when the first operation began that has failed since the last success
	errors  map[string]time.Time // when each recent error was last seen
	denied  event.ACLResource    // 0 unless the cluster has denied an operation
}

func (r *Run) newMeter(kind Kind, target string) *meter {
	m := &meter{
		results: r.results, minOutage: r.config.MinOutage, stats: Operation{Kind: kind, Target: target},
		errors: map[string]time.Time{},
	}
	r.results.meters = append(r.results.meters, m)
	return m
}

// note remembers an error for the outage that it may be part of.
func (m *meter) note(err error) {
	if isCanceled(err) {
		return
	}
	text := describeError(err)
	m.results.mu.Lock()
	defer m.results.mu.Unlock()
	m.denied = cmp.Or(m.denied, deniedResource(err))
	m.errors[text] = time.Now()
	if len(m.errors) > maxErrors {
		delete(m.errors, slices.MinFunc(slices.Collect(maps.Keys(m.errors)), func(a, b string) int {
			return m.errors[a].Compare(m.errors[b])
		}))
	}
}

// record records the result of an operation that has just ended.
func (m *meter) record(begun time.Time, err error) {
	if err != nil {
		m.note(err)
	}
	m.results.mu.Lock()
	defer m.results.mu.Unlock()
	m.recordAt(begun, time.Now(), err == nil)
}

func (m *meter) recordAt(begun, now time.Time, succeeded bool) {
	if !m.failing.IsZero() && m.failing.Before(begun) {
		begun = m.failing
	}
	if !succeeded {
		m.failing = begun
		return
	}
	if m.first.IsZero() {
		m.first = now
	} else {
		m.addWait(begun, now, false)
	}
	m.failing = time.Time{}
	m.stats.Succeeded++
	m.stats.LastSuccess = now
}

// addWait records a wait. The part of it in which no other operation has succeeded may be an outage.
func (m *meter) addWait(from, to time.Time, unfinished bool) {
	m.stats.LongestWait = max(m.stats.LongestWait, millis(min(to.Sub(from), to.Sub(m.first))))
	if from.Before(m.stats.LastSuccess) {
		from = m.stats.LastSuccess
	}
	if to.Sub(from) < m.minOutage {
		return
	}
	o := Outage{
		Kind: m.stats.Kind, Target: m.stats.Target, From: from, To: to, Length: millis(to.Sub(from)),
		Errors: m.errorsSince(from), Unfinished: unfinished,
	}
	m.stats.Outages++
	m.stats.Unavailable += o.Length
	m.results.addOutage(o)
}

func (m *meter) errorsSince(from time.Time) (texts []string) {
	for text, at := range m.errors {
		if !at.Before(from) {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return texts
}

// explain returns the errors since the last success, if err says only that the run has given up waiting. franz-go
// retries most errors, so a client that was refused many times seems to have had no response.
func (m *meter) explain(err error) error {
	m.results.mu.Lock()
	defer m.results.mu.Unlock()
	if seen := m.errorsSince(m.stats.LastSuccess); len(seen) > 0 && describeError(err) == noResponse {
		return errors.New(strings.Join(seen, ", "))
	}
	return err
}

// close records the wait that has not ended with the run.
func (m *meter) close(now time.Time) {
	if !m.first.IsZero() && !m.failing.IsZero() {
		m.addWait(m.failing, now, true)
	}
}
