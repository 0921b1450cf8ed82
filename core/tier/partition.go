package tier

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/producer"
)

// Replica is the local replica that leads a Partition. Its effects go to the buffer of the current step.
type Replica interface {
	// Prepare restarts the log if it is Diverged, and reports whether it is ready for the other methods.
	Prepare(out *event.Buf) bool
	// Local describes the log as it is now.
	Local() Local
	// Read calls then, now or later, with up to bytes of the batches in [from, to), but at least one, and with their
	// aborted transactions. The batches are valid during the call. They are nil if the read failed.
	Read(from, to, bytes int64, then func(batches [][]byte, aborted producer.Aborted), out *event.Buf)
	// Trim advances the local log start offset. It returns false if the caller must try again.
	Trim(start int64, out *event.Buf) bool
	// OnRemoteData reports that a Probe may have a different result.
	OnRemoteData()
}

// Local is the state of a leader's log.
type Local struct {
	Log          *log.Log
	Start        int64 // the local log start offset, once all trims are durable
	Committed    int64 // records below it are committed and flushed
	Stable       int64 // the last stable offset, at most Committed
	DeleteBefore int64 // the highest offset of a waiting DeleteRecords request, or 0
	DamageEnd    int64 // end of the first damaged range, or 0
}

// Partition is tiered storage for one partition during one leader epoch.
type Partition struct {
	m       *Manager
	replica Replica
	tp      event.TP
	epoch   int32
	closed  bool

	name       string
	limits     event.TopicLimits
	partitions int32
	configs    []event.ConfigEntry
	state      event.TierState
	proposal   *proposal

	manifest      *Manifest  // the one that state names; nil unless it is loaded
	summary       *summary   // of that manifest; nil until it has been loaded once
	manifestBytes int64      // p's part of cache.manifests
	awaited       bool       // a reader has asked for the manifest, and has had no result yet
	readUntil     event.Time // until then it stays loaded for its readers
	reloadAt      event.Time // after a failed load
	sequence      int64      // last ObjectID.Sequence used

	busy       bool    // a task is running: an upload, a page of a sweep, or the load of the manifest
	backingOff bool    // a task has failed since the last pass
	tookActive bool    // an upload has included the active segment since the last pass
	uploaded   *upload // finished, and waiting to become the proposal
	sweep      sweep
	readers    readers

	due, waiting, polled bool   // listed in the Manager's field of that name
	taskProblem          string // why the last upload, or load of the manifest, failed
	reported             contribution
}

// contribution is a partition's part of the Manager's gauges.
type contribution struct {
	remote, pending int64
	problem         string
}

// Lead starts tiered storage for a partition that replica leads. previous is its closed Partition of the preceding
// leader epoch, or nil.
func (m *Manager) Lead(a *event.Assignment, replica Replica, previous *Partition) *Partition {
	p := &Partition{m: m, replica: replica, tp: a.TP, epoch: a.LeaderEpoch, state: a.Tier.State}
	if p.state.Manifest == (event.ObjectRef{}) {
		p.setManifest(&Manifest{Start: -1})
	} else if previous != nil && previous.state.Manifest == p.state.Manifest {
		p.manifest, p.summary = previous.manifest, previous.summary
		p.countManifests()
	}
	m.partitions = slices.Insert(m.partitions, m.position(p.tp), p)
	p.Assign(a)
	return p
}

// Epoch returns the leader epoch of p.
func (p *Partition) Epoch() int32 { return p.epoch }

// Close ends p, because its replica no longer leads. Requests in flight complete without further effects.
func (p *Partition) Close() {
	m := p.m
	p.closed = true
	i := m.position(p.tp)
	m.partitions = slices.Delete(m.partitions, i, i+1)
	p.endProposal()
	p.notifyReaders()
	p.countManifests()
	p.report(contribution{})
}

// Assign applies a later assignment of the same leader epoch.
func (p *Partition) Assign(a *event.Assignment) {
	p.name, p.limits, p.partitions, p.configs = a.Name, a.Limits, a.Tier.Partitions, restoreConfigs(a)
	old, proposed := p.state, p.proposal
	p.state = a.Tier.State
	if p.state.Version != old.Version {
		p.endProposal()
	}
	if p.state.Manifest != old.Manifest {
		next := (*Manifest)(nil)
		if !p.state.Active {
			next = &Manifest{Start: -1}
		} else if proposed != nil && proposed.state.Manifest == p.state.Manifest {
			next = proposed.manifest
		}
		p.sweep.onReplaced(p, old.Manifest, next)
		p.setManifest(next)
	}
	p.Wake()
}

// restoreConfigs returns the configs for a manifest: the topic's overrides, and the retention that it inherits. Without
// that, a cluster with shorter defaults would delete the history as soon as it restored the topic.
func restoreConfigs(a *event.Assignment) []event.ConfigEntry {
	configs := slices.Clip(a.Tier.Configs)
	inherit := func(key string, limit int64) {
		if !a.Limits.Deleted || limit < 0 {
			limit = -1
		}
		if !slices.ContainsFunc(configs, func(c event.ConfigEntry) bool { return c.Key == key }) {
			configs = append(configs, event.ConfigEntry{Key: key, Value: strconv.FormatInt(limit, 10)})
		}
	}
	inherit("retention.bytes", a.Limits.RetentionBytes)
	inherit("retention.ms", a.Limits.RetentionMs)
	return configs
}

// Wake makes the next Run plan p.
func (p *Partition) Wake() {
	if !p.due && !p.closed {
		p.due, p.m.due = true, append(p.m.due, p)
	}
}

// poll makes p try again after pollInterval.
func (p *Partition) poll() {
	if m := p.m; !p.polled && !p.closed {
		if len(m.polled) == 0 {
			m.nextPoll = m.now + pollInterval
		}
		p.polled, m.polled = true, append(m.polled, p)
	}
}

// plan takes the next step: it proposes a state, trims the local log and, if it is p's turn, starts a task.
func (p *Partition) plan(turn bool) {
	if p.closed {
		return
	}
	if !p.replica.Prepare(p.m.out) {
		p.poll()
		return
	}
	local := p.replica.Local()
	if p.proposal == nil {
		p.proposeNext(&local)
	}
	if start := min(p.localStart(&local), local.Committed); start > local.Start && !p.replica.Trim(start, p.m.out) {
		p.poll()
	}
	if task := p.nextTask(&local); task != nil && turn && p.m.tasks < maxTasks {
		p.beginTask()
		task()
	} else if task != nil && !p.waiting {
		p.waiting, p.m.waiting = true, append(p.m.waiting, p)
	}
	p.report(contribution{p.remoteBytes(), p.pendingBytes(&local), p.problem(&local)})
}

func (p *Partition) proposeNext(local *Local) {
	next := p.state
	switch {
	case !next.Active && p.limits.Tier.Enabled:
		p.propose(event.TierState{
			Active: true, Start: local.Start, End: local.Start, LastEpoch: -1, Activated: local.Log.End(),
		}, nil)
		return
	case !next.Active:
		return
	case !p.limits.Tier.Enabled && !p.busy:
		p.m.out.Hit("tier/disabled")
		p.uploaded = nil
		p.sweep.restart()
		p.propose(event.TierState{}, nil)
		return
	}
	var manifest *Manifest
	if u := p.uploaded; u != nil {
		p.uploaded, manifest = nil, u.manifest
		next.Manifest, next.End, next.LastEpoch = u.ref, max(next.End, manifest.End()), manifest.LastEpoch()
	}
	next.Start = max(next.Start, LogStart(&p.state, local.Start), local.DeleteBefore, p.retentionStart(local))
	next.End = max(next.End, next.Start)
	if next != p.state {
		p.propose(next, manifest)
	}
}

// localStart returns where the local log should start.
func (p *Partition) localStart(local *Local) int64 {
	switch {
	case p.state.Active:
	case p.limits.Tier.Enabled || p.proposal != nil:
		return 0
	default:
		return local.DeleteBefore // accepted while tiering was on
	}
	start, end := p.state.Start, p.state.End
	if mutant.Enabled(mutant.TierTrimsUncommitted) {
		if p.proposal != nil {
			end = p.proposal.state.End
		}
	}
	// Local records are the only good copy if the store is no longer the one that they were uploaded to.
	if !p.m.owned || p.summary == nil || !p.limits.Tier.Enabled {
		return start
	}
	expired, _ := local.Log.RetentionStart(p.localRetention(), min(end, local.Committed), p.m.wall)
	if local.DamageEnd <= end {
		expired = max(expired, local.DamageEnd)
	}
	if expired > max(end, local.Start) {
		invariant.Violated("TS-2: local retention of %s reaches offset %d, but uploads end at %d", p.tp, expired, end)
	}
	return max(start, expired)
}

func (p *Partition) localRetention() log.Retention {
	return log.Retention{Bytes: p.limits.Tier.LocalBytes, Ms: p.limits.Tier.LocalMs}
}

// retentionStart returns the log start offset that retention.bytes and retention.ms require. They apply to remote
// and local records together.
func (p *Partition) retentionStart(local *Local) int64 {
	start, limits := p.state.Start, log.Retention{Bytes: p.limits.RetentionBytes, Ms: p.limits.RetentionMs}
	if !p.limits.Deleted || limits.Bytes < 0 && limits.Ms < 0 || p.summary == nil && start < p.state.End ||
		p.hasGap(local) {
		return start
	}
	if start < p.state.End {
		excess := int64(-1)
		if limits.Bytes >= 0 {
			excess = p.remoteBytes() + local.Log.BytesBetween(p.state.End, local.Log.End()) - limits.Bytes
		}
		if mutant.Enabled(mutant.TierCountsTwice) {
			if limits.Bytes >= 0 {
				excess += local.Log.BytesBetween(local.Start, p.state.End)
			}
		}
		segments := cmp.Or(p.manifest, &p.summary.Manifest).Segments
		for i := range segments {
			s := &segments[i]
			if s.End > start && s.Size > excess && !s.expired(limits.Ms, p.m.wall) {
				return start
			}
			start, excess = max(start, s.End), excess-s.Size
		}
		if p.manifest == nil { // the new start makes the manifest stale, and so has it loaded
			return start
		}
	}
	expired, _ := local.Log.RetentionStart(limits, local.Committed, p.m.wall)
	return max(start, expired)
}

// expired reports whether s is older than ms. If its timestamps are missing or in the future, it ages from its upload.
func (s *Segment) expired(ms, wall int64) bool {
	since := s.MaxTimestamp
	if since < 0 || since > wall {
		since = s.Uploaded
	}
	return ms >= 0 && wall-since > ms
}

// nextTask returns the task that p should run, or nil. Uploads and sweeps never overlap each other or a proposal, so
// a sweep knows the fate of every object that this leader has written (TS-3).
func (p *Partition) nextTask(local *Local) func() {
	switch {
	case p.busy || p.backingOff:
		return nil
	case p.summary == nil:
		return p.loadManifest
	}
	undecided := p.proposal != nil || p.uploaded != nil
	if mutant.Enabled(mutant.TierSweepsUndecided) {
		if undecided && p.m.owned && p.manifest != nil && p.state.Version > 0 && !p.sweep.ranLast {
			return p.sweepPage
		}
	}
	if undecided || !p.m.owned || p.state.Version == 0 || p.hasGap(local) {
		return nil
	}
	end := p.uploadEnd(local)
	uploadDue := p.state.Active && p.limits.Tier.Enabled && (end > p.state.End || p.manifestIsStale())
	if !uploadDue {
		p.taskProblem = "" // whatever failed is no longer needed
	}
	// Once per pass is enough for the active segment. Otherwise each write to it could add a segment to the manifest.
	active := local.Log.Active().Base
	if p.tookActive && end > active {
		end = active
		uploadDue = uploadDue && (end > p.state.End || p.manifestIsStale())
	}
	// An unreadable manifest is replaced before its objects are deleted, or a restore would find them missing.
	sweepDue := p.sweep.isDue(p.m.now) && (p.summary.Start >= 0 || p.state.Manifest == event.ObjectRef{})
	switch {
	case p.manifest == nil && (uploadDue || sweepDue):
		return p.loadManifest
	case sweepDue && (!uploadDue || !p.sweep.ranLast):
		return p.sweepPage
	case uploadDue:
		return func() {
			p.tookActive, p.sweep.ranLast = p.tookActive || end > max(active, p.state.End), false
			p.beginUpload(end)
		}
	}
	return nil
}

// manifestIsStale reports whether a restore would now bring back deleted records or old configuration.
func (p *Partition) manifestIsStale() bool {
	return p.summary.Start != p.state.Start || p.summary.Topic != p.name || p.summary.Partitions != p.partitions ||
		!slices.Equal(p.summary.Configs, p.configs)
}

func (p *Partition) beginTask() { p.busy, p.sweep.running, p.m.tasks = true, false, p.m.tasks+1 }

// endTask ends the running task. problem is why it failed, or "". Sweeps and uploads alternate, so each keeps its own
// problem, which the success of the other does not hide.
func (p *Partition) endTask(problem string) {
	if p.sweep.running {
		p.sweep.problem = problem
	} else {
		p.taskProblem = problem
	}
	p.busy, p.backingOff, p.m.tasks = false, problem != "", p.m.tasks-1
	if p.backingOff {
		p.m.retrySoon()
	}
	p.Wake()
}

// hasGap reports whether records between the remote and the local log are unaccounted for. The store may
// still hold them, so nothing is deleted until an operator decides.
func (p *Partition) hasGap(local *Local) bool {
	return p.state.Active && local.Start > p.state.End && LogStart(&p.state, local.Start) < local.Start
}

func (p *Partition) problem(local *Local) string {
	if p.hasGap(local) {
		return fmt.Sprintf("offsets [%d, %d) are neither local nor in the committed manifest, as after a loss of "+
			"metadata: restore the topic under another name, or give up the older records with DeleteRecords",
			p.state.End, local.Start)
	}
	return cmp.Or(p.readers.problem(p), p.taskProblem, p.sweep.problem)
}

func (p *Partition) report(c contribution) {
	s, old := &p.m.stats, p.reported
	s.RemoteBytes, s.PendingBytes = s.RemoteBytes+c.remote-old.remote, s.PendingBytes+c.pending-old.pending
	if old.problem != "" {
		s.Problems--
	}
	if c.problem != "" {
		s.Problems, s.LastProblem = s.Problems+1, fmt.Sprintf("%s-%d: %s", p.name, p.tp.Partition, c.problem)
	}
	p.reported = c
}

// Status describes p for operators.
func (p *Partition) Status() *event.TierStatus {
	local := p.replica.Local()
	s := &event.TierStatus{
		State: p.state, LogStart: LogStart(&p.state, local.Log.Start()), LocalStart: local.Log.Start(),
		HighWatermark: local.Committed, RemoteBytes: p.remoteBytes(), PendingBytes: p.pendingBytes(&local),
		Problem: cmp.Or(p.m.StoreProblem(), p.problem(&local)),
	}
	if p.summary == nil {
		s.RemoteBytes = -1
	}
	return s
}
