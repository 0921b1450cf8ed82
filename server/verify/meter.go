package verify

import (
	"maps"
	"slices"
	"time"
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
	denied  bool
	latest  *Outage // may still grow, so it is not yet among the outages of results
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
	m.denied = m.denied || isDenial(err)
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
	}
	m.failing = time.Time{}
	m.stats.Succeeded++
	m.stats.LastSuccess = now
	m.addWait(begun, now)
}

// addWait records a wait, and reports whether it is part of an outage. Waits that overlap form one outage.
func (m *meter) addWait(from, to time.Time) bool {
	if from.Before(m.first) {
		from = m.first
	}
	m.stats.LongestWait = max(m.stats.LongestWait, millis(to.Sub(from)))
	if to.Sub(from) < m.minOutage {
		return false
	}
	if m.latest == nil || from.After(m.latest.To) {
		if m.latest != nil {
			m.results.addOutage(*m.latest)
		}
		m.latest = &Outage{Kind: m.stats.Kind, Target: m.stats.Target, From: from}
		m.stats.Outages++
	}
	o := m.latest
	if from.Before(o.From) {
		o.From = from
	}
	m.stats.Unavailable -= o.Length
	o.To, o.Length = to, millis(to.Sub(o.From))
	m.stats.Unavailable += o.Length
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Errors, m.errorsSince(from)))))
	o.Errors = all[:min(len(all), maxErrors)]
	return true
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

// close records the wait that has not ended with the run.
func (m *meter) close(now time.Time) {
	if !m.first.IsZero() && !m.failing.IsZero() && m.addWait(m.failing, now) {
		m.latest.Unfinished = true
	}
}
