package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// The timing of a canary.
const (
	WriteInterval  = 700 * event.Millisecond
	retryBackoff   = 200 * event.Millisecond
	RequestTimeout = 2 * event.Second
)

// maxEntries limits the lines that one canary adds to a timeline before its result.
const maxEntries = 40

// canary is a client that keeps writing to one partition. Before each request it learns the leader from the newest
// metadata of any broker.
type canary struct {
	t      *trial
	class  analysis.Class // for which it stands
	name   string         // of the partition in the file
	topic  string
	tp     event.TP
	acks   string
	writer writer

	observed  analysis.Class // as in Effect
	ends      map[int]int64  // by node: the end of its log when it was last running
	destroyed int            // how many acknowledged writes were only on the disks that the failure has destroyed

	request  kmsg.Request // nil between attempts
	exchange *cluster.Exchange
	to       int
	sentAt   event.Time
	nextAt   event.Time
	writes   int64

	acked        []write
	ackedAt      event.Time // when the last acknowledged write was sent
	waitingSince event.Time // when the first attempt since then was sent; 0 if none was
	stall        event.Time
	lasting      bool // The stall did not end while the failure lasted.
	lastError    string

	state    string // its leader and in-sync replicas, as last noted
	unclean  bool   // It has had an unclean election.
	timeline []Entry
}

func (t *trial) addCanary(target *Target, topic *metadata.Topic, number int32, acks string) {
	t.canaries = append(t.canaries, &canary{
		t: t, class: target.Class, name: target.Name, topic: topic.Name, tp: topic.TP(number), acks: acks,
		writer: newWriter(topic, number, acks), ends: map[int]int64{},
	})
}

func (p *canary) partition() *metadata.Partition {
	_, partition := p.t.image.StoredPartition(p.tp)
	return partition
}

// begin is called when the failure begins, which the next write then meets.
func (p *canary) begin() {
	partition := p.partition()
	var nodes, minISRs []int
	for _, node := range partition.Replicas {
		held, ok := p.t.cluster.Replica(node, p.tp)
		if !ok {
			p.t.unknown = fmt.Sprintf("%s has no replica of %s", analysis.NameNodes(p.t.file, int(node)), p.name)
			return
		}
		nodes = append(nodes, int(node))
		minISRs = append(minISRs, min(int(held.Replica.Assignment().Limits.MinInsyncReplicas), len(partition.Replicas)))
	}
	p.observed = p.class
	p.observed.Replicas, p.observed.Struck = len(nodes), p.t.c.Struck(nodes)
	p.observed.MinISRLow, p.observed.MinISRHigh = slices.Min(minISRs), slices.Max(minISRs)
	p.observed.Unflushed = false // The simulated brokers flush, whatever the origin of the file.
	if p.acks == clusterfile.AcksAll {
		p.observed.Acks = p.acks
	}
	p.nextAt, p.state = p.t.cluster.Now(), p.describe()
	p.resetStall()
	p.notef("%s has replicas %v, needs %d in sync, and has %s", p.name, p.ids(partition.Replicas), minISRs[0],
		p.state)
}

func (p *canary) resetStall() {
	p.stall = 0
	if p.waitingSince != 0 {
		p.waitingSince = p.t.cluster.Now()
	}
}

// waited returns for how long the present write has been failing.
func (p *canary) waited() event.Time {
	if p.waitingSince == 0 {
		return 0
	}
	return p.t.cluster.Now() - p.waitingSince
}

// poll handles the end of the attempt in progress, or begins the next.
func (p *canary) poll() {
	cl := p.t.cluster
	if p.request == nil {
		if cl.Now() >= p.nextAt {
			p.send()
		}
		return
	}
	done, expired := p.exchange.Done(), cl.Now() >= p.sentAt+RequestTimeout
	switch resp := p.exchange.Response(); {
	case resp != nil:
		p.onResponse(resp)
	case expired:
		p.retry("no response from " + analysis.NameNodes(p.t.file, p.to))
	case done && !p.t.silent[p.to]:
		p.retry("no connection to " + analysis.NameNodes(p.t.file, p.to))
	default:
		return
	}
	p.exchange.Close()
	p.request = nil
}

func (p *canary) send() {
	cl, leader := p.t.cluster, p.partition().Leader
	p.waitingSince = cmp.Or(p.waitingSince, cl.Now())
	if leader == metadata.NoLeader {
		p.retry("the partition has no leader")
		return
	}
	p.writes++
	p.request = p.writer.request(p.writes, cl.WallMs())
	p.to, p.sentAt = int(leader), cl.Now()
	p.exchange = cl.Begin(p.to, "canary", p.request)
}

func (p *canary) onResponse(resp kmsg.Response) {
	w, code := p.writer.parse(p.writes, resp)
	if code != event.CodeNone {
		p.retry(fmt.Sprintf("%s from %s", code, analysis.NameNodes(p.t.file, p.to)))
		return
	}
	if held, ok := p.t.cluster.Replica(event.NodeID(p.to), p.tp); ok && metadata.IsCoordinatorTopic(p.topic) {
		w.offset = held.Replica.HighWatermark() - 1 // A coordinator does not tell the offset.
	}
	if p.lastError != "" || p.waited() > WriteInterval {
		p.notef("a write succeeds after %s", Seconds(time.Duration(p.waited())))
	}
	p.acked, p.ackedAt = append(p.acked, w), p.sentAt
	p.stall = max(p.stall, p.waited())
	p.waitingSince, p.lastError, p.nextAt = 0, "", p.t.cluster.Now()+WriteInterval
}

func (p *canary) retry(reason string) {
	if reason != p.lastError {
		p.notef("a write fails: %s", reason)
	}
	p.lastError, p.nextAt = reason, p.t.cluster.Now()+retryBackoff
}

// Seconds formats a stall.
func Seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func (p *canary) notef(format string, args ...any) {
	if p.t.began != 0 && len(p.timeline) < maxEntries {
		p.timeline = append(p.timeline, p.t.entry(format, args...))
	}
}

// ids returns the file's IDs of nodes.
func (p *canary) ids(nodes []event.NodeID) (ids []int32) {
	for _, node := range nodes {
		ids = append(ids, p.t.file.Nodes[node].ID)
	}
	return ids
}

func (p *canary) describe() string {
	partition := p.partition()
	if partition.Leader == metadata.NoLeader {
		return "no leader"
	}
	return fmt.Sprintf("leader %d with %v in sync", p.t.file.Nodes[partition.Leader].ID, p.ids(partition.ISR))
}

// observe notes a change of the partition's metadata.
func (p *canary) observe() {
	state := p.describe()
	if !p.unclean && p.partition().UncleanEpoch > 0 {
		p.unclean = true
		p.notef("%s has %s after an unclean election", p.name, state)
	} else if state != p.state {
		p.notef("%s has %s", p.name, state)
	}
	p.state = state
}

// collect ends the canaries, and returns what they have observed.
func (t *trial) collect() (effects []Effect) {
	for _, p := range t.canaries {
		p.stall = max(p.stall, p.waited())
		if p.request != nil {
			p.exchange.Close()
		}
	}
	for _, p := range t.canaries {
		e := Effect{
			Class: p.class, Observed: p.observed, Partition: p.name, Acked: len(p.acked),
			Lost: max(p.destroyed, p.countLost()),
		}
		if t.c.Lagging == nil { // Otherwise the stall includes the time for which the other replicas were down.
			e.Stall, e.Lasting = time.Duration(p.stall), p.lasting || p.partition().Leader == metadata.NoLeader
		}
		if e.Lost > 0 {
			p.timeline = append(p.timeline,
				t.entry("%d of %d writes acknowledged with acks=%s are gone", e.Lost, e.Acked, p.acks))
		}
		e.Timeline = slices.Concat(t.timeline, p.timeline)
		slices.SortStableFunc(e.Timeline, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
		effects = append(effects, e)
	}
	if t.c.Lagging == nil {
		effects = append(effects, t.collectQuorum())
	}
	return effects
}

// noteEnds records where the logs of the running replicas end.
func (p *canary) noteEnds() {
	for _, node := range p.partition().Replicas {
		if held, ok := p.t.cluster.Replica(node, p.tp); ok {
			p.ends[int(node)] = held.Log.End()
		}
	}
}

// noteDestroyed counts the acknowledged writes that no replica has besides those that the failure strikes.
func (p *canary) noteDestroyed() {
	p.noteEnds()
	end := int64(0)
	for _, node := range p.partition().Replicas {
		if !p.t.strikes(node, p.tp.Topic, p.partition()) {
			end = max(end, p.ends[int(node)])
		}
	}
	p.destroyed = countWrites(p.acked, func(w write) bool { return w.offset >= end })
	if p.destroyed > 0 {
		p.notef("no remaining disk has %d of the acknowledged writes", p.destroyed)
	}
}

// readAttempts limits the final reads of a canary. A new leader or coordinator rejects them for a moment.
const readAttempts = 100

// countLost returns how many acknowledged writes the leader does not return. Without a leader that can serve them, it
// counts those that no running replica has.
func (p *canary) countLost() (lost int) {
	cl := p.t.cluster
	if p.t.halted { // Only noteDestroyed can tell.
		return 0
	}
	if p.partition().Leader == metadata.NoLeader {
		end := int64(0)
		for _, node := range p.partition().Replicas {
			if held, ok := cl.Replica(node, p.tp); ok {
				end = max(end, held.Log.End())
			}
		}
		return countWrites(p.acked, func(w write) bool { return w.offset >= end })
	}
	for range readAttempts {
		if !p.t.isRunning() {
			return 0
		}
		if leader := p.partition().Leader; leader != metadata.NoLeader {
			call := func(req kmsg.Request) kmsg.Response { return cl.Request(int(leader), req) }
			if isLost := p.writer.readBack(call); isLost != nil {
				return countWrites(p.acked, isLost)
			}
		}
		cl.AdvanceTo(cl.Now() + retryBackoff)
		p.t.observe()
	}
	p.t.unknown = p.name + " could not be read after the repair"
	return 0
}

func countWrites(writes []write, match func(write) bool) (n int) {
	for _, w := range writes {
		if match(w) {
			n++
		}
	}
	return n
}
