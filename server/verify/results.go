package verify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Limits of a report. It keeps the first anomalies and texts, and the longest outages.
const (
	maxAnomalies = 100
	maxOutages   = 1000
	maxTexts     = 50
)

// results collects the findings of a run. It is safe for concurrent use.
type results struct {
	mu     sync.Mutex
	meters []*meter // fixed before the workloads start

	totals                           Totals
	anomalies                        []Anomaly
	outages                          []Outage
	unknown, clientErrors, omissions []string

	comparisons map[comparison]int64
	anomalous   map[string]bool         // by target
	reported    map[[2]string]time.Time // when addFinding last accepted each target and format
}

func (r *results) count(change func(*Totals)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.totals)
}

func (r *results) addAnomaly(a Anomaly) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.Round > 0 {
		a.History = historyFile(a.Round)
	}
	if r.anomalous == nil {
		r.anomalous = map[string]bool{}
	}
	r.anomalous[a.Target] = true
	r.totals.Anomalies++
	if len(r.anomalies) < maxAnomalies {
		r.anomalies = append(r.anomalies, a)
	}
}

// addFinding adds an anomaly that the history of one round cannot show. round has the affected records. If it is 0,
// the finding is about one response, and those like it are left out for a while, so that they do not fill the report.
func (r *results) addFinding(name property.Name, target string, round int, format string, args ...any) {
	now := time.Now()
	if round > 0 || r.isNew([2]string{target, format}, now) {
		r.addAnomaly(Anomaly{
			Property: name, Target: target, From: now, To: now, Round: round, Detail: fmt.Sprintf(format, args...),
		})
	}
}

func (r *results) isNew(finding [2]string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.reported[finding]) < DefaultRound {
		return false
	}
	if r.reported == nil {
		r.reported = map[[2]string]time.Time{}
	}
	r.reported[finding] = now
	return true
}

func (r *results) hasAnomalyOn(target string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.anomalous[target]
}

func (r *results) hasAnomalyIn(round int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.anomalies, func(a Anomaly) bool { return a.Round == round })
}

// addOutage adds an outage. The caller holds the mutex.
func (r *results) addOutage(o Outage) {
	at, _ := slices.BinarySearchFunc(r.outages, o, func(a, b Outage) int { return cmp.Compare(b.Length, a.Length) })
	r.outages = slices.Insert(r.outages, at, o)
	r.outages = r.outages[:min(len(r.outages), maxOutages)]
}

// addUnknown adds a reason for which the run cannot pass.
func (r *results) addUnknown(format string, args ...any) { r.addText(&r.unknown, format, args...) }

// addClientError adds an error that an application would have had to handle.
func (r *results) addClientError(format string, args ...any) {
	r.addText(&r.clientErrors, format, args...)
}

// addOmission adds something that the run has left out, and that does not affect its verdict.
func (r *results) addOmission(format string, args ...any) { r.addText(&r.omissions, format, args...) }

func (r *results) addText(list *[]string, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(*list) < maxTexts && !slices.Contains(*list, text) {
		*list = append(*list, text)
	}
}

// readiness reports whether every meter has seen a success, and whether one of the others has seen a denial.
func (r *results) readiness() (ready, denied bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ready = true
	for _, m := range r.meters {
		if m.stats.Succeeded == 0 {
			ready = false
			denied = denied || m.denied != 0
		}
	}
	return ready, denied
}

// closeMeters ends the measurements. An operation that has never succeeded makes the verdict unknown.
func (r *results) closeMeters(remedy func(event.ACLResource) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var reasons []string
	for _, m := range r.meters {
		m.close(time.Now())
		if m.stats.Succeeded > 0 {
			continue
		}
		cause := cmp.Or(strings.Join(m.errorsSince(time.Time{}), ", "), noResponse)
		reason := fmt.Sprintf("No %s of %s succeeded: %s.", m.stats.Kind, m.stats.Target, cause)
		if m.denied != 0 {
			reason += " " + remedy(m.denied)
		}
		reasons = append(reasons, reason)
	}
	r.unknown = append(reasons[:min(len(reasons), maxTexts)], r.unknown...)
}

func (r *results) snapshot() *Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := &Report{
		Totals: r.totals, Anomalies: append([]Anomaly{}, r.anomalies...), Outages: append([]Outage{}, r.outages...),
		Unknown: append([]string{}, r.unknown...), ClientErrors: append([]string{}, r.clientErrors...),
		Omissions: append([]string{}, r.omissions...),
	}
	for _, m := range r.meters {
		report.Operations = append(report.Operations, m.stats)
		report.Totals.Outages += m.stats.Outages
		report.LongestWait = max(report.LongestWait, m.stats.LongestWait)
		if m.stats.Kind == Write {
			report.LongestWriteWait = max(report.LongestWriteWait, m.stats.LongestWait)
		}
	}
	slices.SortStableFunc(report.Operations, func(a, b Operation) int {
		return cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
	})
	slices.SortStableFunc(report.Outages, func(a, b Outage) int { return a.From.Compare(b.From) })
	return report
}
