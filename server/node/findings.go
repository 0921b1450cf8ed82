package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/retry"
)

// clusterCheckTimeout limits one run of the checks of `cluster status`.
const clusterCheckTimeout = time.Minute

// clusterMonitor holds the findings about the whole cluster for the metrics of the active controller.
type clusterMonitor struct {
	scraped atomic.Bool                    // since the last run
	counts  atomic.Pointer[map[string]int] // by ID; nil until this controller has a result
}

// monitorCluster runs the checks of `cluster status` while this node is the active controller and its metrics are read.
func (s *Server) monitorCluster() {
	defer s.recoverFatal()
	m := &s.clusterMonitor
	for s.config.HealthInterval > 0 && retry.Sleep(s.ctx, s.config.HealthInterval) == nil {
		switch {
		case !s.counters.Workers[0].Read().IsController:
			m.counts.Store(nil)
		case m.scraped.Swap(false):
			m.counts.Store(new(s.countClusterFindings()))
		}
	}
}

func (s *Server) countClusterFindings() map[string]int {
	ctx, cancel := context.WithTimeout(s.ctx, clusterCheckTimeout)
	defer cancel()
	report, err := admin.CheckHealthThrough(ctx, InternalSeed, s.DialInternal)
	if err != nil {
		s.log.Debug("cannot check the health of the cluster", "error", err)
		return map[string]int{finding.ChecksIncomplete.ID: 1}
	}
	counts := map[string]int{}
	for _, f := range slices.Concat(report.Findings, report.Warnings) {
		counts[f.ID] += max(1, f.Count)
	}
	return counts
}

// countFindings returns a count for each kind that this node has a metric for.
func (s *Server) countFindings() map[*finding.Kind]int {
	s.clusterMonitor.scraped.Store(true)
	cluster := s.clusterMonitor.counts.Load()
	speaksForCluster := cluster != nil && s.counters.Workers[0].Read().IsController
	counts := map[*finding.Kind]int{}
	for _, kind := range finding.All() {
		switch {
		case kind.Scope == finding.ScopeBroker:
			counts[kind] = 0
		case kind.Scope == finding.ScopeCluster && speaksForCluster:
			counts[kind] = (*cluster)[kind.ID]
		}
	}
	for _, c := range s.conditions.List() {
		counts[c.Kind]++
	}
	return counts
}

// credentialExpiries returns when new connections stop working, for each listener and mirror that has such a time.
func (s *Server) credentialExpiries() map[string]time.Time {
	expiries := map[string]time.Time{}
	for name, store := range s.certificates() {
		expiries["listener "+name] = store.Validity(time.Now()).Until
	}
	for name, v := range s.mirrorValidities() {
		if !v.Until.IsZero() {
			expiries["mirror "+name] = v.Until
		}
	}
	return expiries
}
