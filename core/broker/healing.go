package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/heal"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// loadReporter is every broker's part of self-healing. It collects the load of the shards for the next heartbeat, and
// measures the outages of the other brokers in case this one becomes the active controller.
type loadReporter struct {
	measured event.LoadReport  // from the shards, since the last DiskSpace
	awaited  int               // responses from the shards
	ready    *event.LoadReport // for the next heartbeat
	readyAt  event.Time        // when the free space in ready was measured
	outages  heal.Outages
}

// reportedPartitions is about the number of partitions that a broker measures for one report.
const reportedPartitions = 4096

// onDiskSpace completes a load report, and begins the next.
func (mm *metadataManager) onDiskSpace(m *event.DiskSpace, out *event.Buf) {
	if mm.phase != serving || mm.readOnly || mm.shutdownDeadline != 0 || mm.image.Broker(mm.node) == nil {
		return
	}
	l := &mm.load
	report, stores := new(l.measured), mm.directories()[1:]
	l.measured = event.LoadReport{}
	if l.awaited == 0 {
		l.awaited = mm.shards
		for i := range mm.shards {
			out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{},
				&event.MeasureLoad{Limit: reportedPartitions / mm.shards})
		}
	}
	if mm.standalone() { // its shards measure their traffic only for DescribeLogDirs
		return
	}
	for _, d := range m.Dirs {
		disk := event.DiskLoad{Free: max(0, min(d.Free, d.Size)), Size: d.Size}
		for _, shard := range d.Shards {
			disk.Stores = append(disk.Stores, stores[shard])
		}
		if d.Size > 0 {
			report.Disks = append(report.Disks, disk)
		}
	}
	l.outages.Observe(mm.now, mm.image, mm.freshness.intervals < staleAfter)
	if _, leads := mm.log.Leads(); leads {
		mm.report(mm.image.Broker(mm.node), report)
		mm.active.healing.due = true
		l.ready = nil
	} else {
		l.ready = report
		l.readyAt = mm.now
	}
}

func (l *loadReporter) onShardLoad(store event.UUID, m *event.ShardLoad) {
	l.awaited--
	l.measured.Flush = max(l.measured.Flush, m.Flush)
	l.measured.Partitions = append(l.measured.Partitions, m.Partitions...)
	l.measured.Diverged = l.measured.Diverged || m.Diverged
	if m.Hung > 0 {
		l.measured.Hung = append(l.measured.Hung, event.HungStore{Store: store, For: m.Hung})
	}
}

// takeReport returns the report that has not been sent yet, or nil. It drops one whose successor is overdue, because
// the controller dates a report by its arrival.
func (l *loadReporter) takeReport(now event.Time) *event.LoadReport {
	report := l.ready
	l.ready = nil
	if now-l.readyAt > 2*event.LoadInterval {
		return nil
	}
	return report
}

// healing is the active controller's part of self-healing.
type healing struct {
	healer  *heal.Healer // nil until the first load report
	due     bool
	pass    *heal.Pass      // the one in progress, or nil
	reports []delayedReport // those that have arrived during a pass, oldest first
}

type delayedReport struct {
	at     event.Time
	broker *metadata.Broker
	load   *event.LoadReport
}

// delayedReportsPerBroker bounds healing.reports. A pass that outlasts so many reports is followed by a long pause, in
// which the brokers report again.
const delayedReportsPerBroker = 4

// report passes the load of broker b to the Healer, as soon as no pass is using that.
func (mm *metadataManager) report(b *metadata.Broker, load *event.LoadReport) {
	h := &mm.active.healing
	if h.healer == nil {
		h.healer = heal.New(mm.active.controller, mm.now)
	}
	switch {
	case h.pass == nil && len(h.reports) == 0:
		h.healer.Report(mm.now, b, load)
	case len(h.reports) < delayedReportsPerBroker*mm.image.BrokerCount():
		h.reports = append(h.reports, delayedReport{mm.now, b, load})
	}
}

// passOnReport gives the Healer one of the delayed reports, if it can take one.
func (mm *metadataManager) passOnReport() {
	h := &mm.active.healing
	if h.pass != nil || len(h.reports) == 0 {
		return
	}
	r := h.reports[0]
	h.reports = slices.Delete(h.reports, 0, 1)
	h.healer.Report(r.at, r.broker, r.load)
	mm.moreWork = mm.moreWork || len(h.reports) > 0
}

// heal begins a pass of the Healer on the committed image, if one is due, or continues one. The pass adds records to
// the round, or replaces that with a voter change. heal reports whether it must be called again.
func (mm *metadataManager) heal(out *event.Buf) bool {
	d, h := &mm.active, &mm.active.healing
	if h.pass == nil {
		return mm.beginHealing(out)
	}
	pass := h.pass
	end := func(_ []metadata.Record, out *event.Buf) bool {
		pass.End(out)
		h.pass = nil
		mm.moreWork = mm.moreWork || len(h.reports) > 0
		return true
	}
	pass.ChangeVoters(out)
	if mm.log.End() > d.round.end {
		end(pass.Plan(out), out)
		d.round = round{open: true, voterChange: true, end: mm.log.End()}
		return false
	}
	plan := func(_ *metadata.Image, notes *event.Buf) []metadata.Record { return pass.Plan(notes) }
	mm.decide(decision{decide: plan, accept: end}, out)
	return false
}

func (mm *metadataManager) beginHealing(out *event.Buf) bool {
	d, h := &mm.active, &mm.active.healing
	if !h.due {
		return false
	}
	h.due = false
	h.pass = h.healer.Begin(heal.Input{
		Now: mm.now, WallMs: mm.wall, Image: mm.image, Settings: mm.settings.At(mm.image, mm.node),
		Outages: new(mm.load.outages), Quorum: healedQuorum{mm},
		Isolated: slices.Concat(d.links.Demoted, d.links.Stuck),
		Links: controller.Links{
			Broken: d.links.Broken, Demoted: slices.Concat(mm.recentlyDemoted(), d.links.Stuck),
		},
	})
	if h.pass == nil {
		return false
	}
	mm.compute(&d.task, mm.image.PartitionCount(), h.pass.Survey, func(*event.Buf) {}, out)
	return true
}

// healedQuorum implements heal.Quorum.
type healedQuorum struct{ mm *metadataManager }

func (q healedQuorum) Members() (members []heal.Member) {
	recent := max(q.mm.now-q.mm.times.fetch, 0)
	for _, r := range q.mm.log.Replicas() {
		members = append(members, heal.Member{
			ID: r.ID, IsVoter: r.IsVoter, CaughtUp: r.LastCaughtUp >= recent, LastFetch: r.LastFetch, End: r.End,
		})
	}
	return members
}

func (q healedQuorum) Rejoining() []event.NodeID { return q.mm.log.RejoiningVoters() }

func (q healedQuorum) Change(id event.VoterID, add bool, out *event.Buf) (refusal string) {
	var change event.Body = &event.RemoveVoter{Voter: id}
	if add {
		change = &event.AddVoter{Voter: event.Voter{VoterID: id}}
	}
	return q.mm.changeVoters(change, out).Reason
}
