package replica

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// rec is a record with a unique value.
type rec struct {
	epoch int32
	value int
}

// memLog is a naive log: a slice of records and its copy as of the last flush.
type memLog struct {
	start   int64
	recs    []rec
	flushed int64
	disk    []rec
	hwDisk  int64
	reset   bool // since the last flush
}

func (b *memLog) Start() int64   { return b.start }
func (b *memLog) End() int64     { return b.start + int64(len(b.recs)) }
func (b *memLog) Flushed() int64 { return b.flushed }

func (b *memLog) LastEpoch() int32 {
	if len(b.recs) == 0 {
		return -1
	}
	return b.recs[len(b.recs)-1].epoch
}

// EndOffsetFor scans for the last record whose epoch is at most epoch.
func (b *memLog) EndOffsetFor(epoch int32) (int32, int64) {
	for i, r := range slices.Backward(b.recs) {
		if r.epoch <= epoch {
			return r.epoch, b.start + int64(i) + 1
		}
	}
	return -1, -1
}

func (b *memLog) truncate(to int64) {
	b.recs = b.recs[:to-b.start]
	b.flushed = min(b.flushed, to)
}

func (b *memLog) flush(hw int64) {
	b.disk, b.flushed, b.hwDisk = slices.Clone(b.recs), b.End(), hw
	b.reset = false
}

// losePower undoes unflushed appends, truncations and resets.
func (b *memLog) losePower() {
	b.recs = slices.Clone(b.disk)
	b.flushed = b.End()
	b.reset = false
}

// durablePartOf returns the committed records that the log has both in memory and on disk. A record is committed if it
// is in history, or below the high watermark on disk.
func (b *memLog) durablePartOf(history []rec) []rec {
	durable := commonPrefix(b.recs, b.disk)
	belowHW := min(int(b.hwDisk), len(durable))
	return slices.Clone(durable[:max(belowHW, len(commonPrefix(durable, history)))])
}

func (b *memLog) String() string {
	var s strings.Builder
	for i := 0; i < len(b.recs); {
		j := i
		for j < len(b.recs) && b.recs[j].epoch == b.recs[i].epoch {
			j++
		}
		fmt.Fprintf(&s, " e%d:[%d,%d)", b.recs[i].epoch, b.start+int64(i), b.start+int64(j))
		i = j
	}
	if s.Len() == 0 {
		return " empty"
	}
	return s.String()
}

// node is one broker with its replica.
type node struct {
	id          event.NodeID
	up          bool
	brokerEpoch int64
	log         *memLog
	r           *Replica
	stopped     bool // by R-7
}

// packet is a message in flight: an assignment, a fetch, an ISR proposal, or a response.
type packet struct {
	from, to         event.NodeID // 0 is the controller
	fetch            *FetchState
	response         *FetchResponse
	batches          []record.Batch
	values           []int
	assign           *event.Assignment
	brokerEpoch      int64 // the proposer's broker epoch
	proposal         *event.ISRProposal
	proposalResponse *ProposalResponse
}

// world holds the replicas of one partition, a fake controller that commits instantly, and the packets in flight.
type world struct {
	now             event.Time
	nodes           []*node
	a               event.Assignment
	elr             []event.NodeID // always empty with the fake controller
	packets         []packet
	value           int
	lastBrokerEpoch int64
	decide          func(packet) string // handles ISR proposals
	committed       []rec
	lastHW          map[event.NodeID]int64
	uncleanEpoch    int32 // leader epoch of the last unclean election
	uncleanWinner   *node // nil once its log has replaced the committed history
	beforeUnclean   []rec // the committed history before that election
}

func newWorld(nodes, minISR int) *world {
	w := &world{now: event.Second, lastHW: map[event.NodeID]int64{}}
	w.a = event.Assignment{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1}
	w.a.Limits.MinInsyncReplicas = int32(minISR)
	w.decide = w.onProposal
	for i := 1; i <= nodes; i++ {
		id := event.NodeID(i)
		w.a.Replicas, w.a.ISR = append(w.a.Replicas, id), append(w.a.ISR, id)
		w.nodes = append(w.nodes, &node{id: id, log: &memLog{}})
		w.start(id)
	}
	return w
}

func (w *world) node(id event.NodeID) *node { return w.nodes[id-1] }

// start brings a node up under a new registration, which bumps the epoch of the partition if the node led it (REPL16).
func (w *world) start(id event.NodeID) {
	n := w.node(id)
	w.lastBrokerEpoch++
	n.up, n.brokerEpoch, n.stopped = true, w.lastBrokerEpoch, false
	n.r = New(Config{Self: id, Lag: 2 * event.Second}, n.log, n.log.hwDisk)
	w.lastHW[id] = 0
	if w.a.Leader == id {
		w.commit(func(a *event.Assignment) { a.Leader, a.LeaderEpoch = id, a.LeaderEpoch+1 })
	} else {
		w.publish(id)
	}
}

// crash simulates a power loss.
func (w *world) crash(id event.NodeID) {
	n := w.node(id)
	n.up = false
	n.log.losePower()
}

// commit changes the assignment and publishes it to everyone.
func (w *world) commit(change func(a *event.Assignment)) {
	w.a = cloneAssignment(w.a)
	w.a.PartitionEpoch++
	change(&w.a)
	if w.a.Leader > 0 {
		if before := w.a.LeaderBrokerEpoch; before != w.node(w.a.Leader).brokerEpoch {
			w.a.LeaderBrokerEpoch = w.node(w.a.Leader).brokerEpoch
		}
	}
	for _, n := range w.nodes {
		w.publish(n.id)
	}
}

func (w *world) publish(id event.NodeID) {
	a := w.a
	w.packets = append(w.packets, packet{to: id, assign: &a})
}

// elect makes a member of the ISR the leader of a new epoch.
func (w *world) elect(id event.NodeID) {
	w.commit(func(a *event.Assignment) { a.Leader, a.LeaderEpoch = id, a.LeaderEpoch+1 })
}

// fence takes a node out of the ISR, if it is not the last one.
func (w *world) fence(id event.NodeID) {
	if !slices.Contains(w.a.ISR, id) || len(w.a.ISR) == 1 {
		return
	}
	w.commit(func(a *event.Assignment) {
		a.ISR = slices.DeleteFunc(a.ISR, func(m event.NodeID) bool { return m == id })
		if a.Leader == id {
			a.Leader, a.LeaderEpoch = -1, a.LeaderEpoch+1
		}
	})
}

// append adds n records at a node that believes it leads.
func (w *world) append(id event.NodeID, n int) {
	nd := w.node(id)
	epoch, start, due := nd.r.EpochStart()
	if due && start != nd.log.End() {
		panic("epoch start is not the log end")
	}
	for range n {
		w.value++
		nd.log.recs = append(nd.log.recs, rec{epoch, w.value})
	}
	nd.r.OnAppended(w.now)
}

func (w *world) flush(id event.NodeID) {
	n := w.node(id)
	n.log.flush(n.r.HighWatermark())
	n.r.OnFlushed()
}

// fetch sends a fetch from a follower to its leader. As in core/replication, it sends none until a reset is durable.
func (w *world) fetch(id event.NodeID) bool {
	n := w.node(id)
	if n.log.reset {
		return false
	}
	f, ok := n.r.NextFetch()
	if ok {
		w.packets = append(w.packets, packet{from: id, to: n.r.Assignment().Leader, fetch: &f})
	}
	return ok
}

// round runs two fetch-and-flush round trips for a follower, ahead of all packets in flight.
func (w *world) round(id event.NodeID) {
	inFlight := w.packets
	w.packets = nil
	for range 2 {
		w.fetch(id)
		for len(w.packets) > 0 {
			p := w.packets[0]
			w.packets = w.packets[1:]
			w.deliver(p)
		}
		w.flush(id)
	}
	w.packets = inFlight
}

// propose lets a leader send the ISR change that is due, or the one in flight again.
func (w *world) propose(id event.NodeID) (event.ISRProposal, bool) {
	n := w.node(id)
	n.r.SetResetPending(n.log.reset)
	p, ok := n.r.PendingProposal()
	if !ok {
		p, ok = n.r.ProposeISRChange(w.now)
	}
	if ok {
		w.packets = append(w.packets, packet{from: id, brokerEpoch: n.brokerEpoch, proposal: &p})
	}
	return p, ok
}

// deliver processes one packet and describes the result. As in core/replication, which has a fetcher per leader, only
// responses from the current leader reach the replica.
func (w *world) deliver(p packet) string {
	if p.proposal != nil {
		return w.decide(p)
	}
	n := w.node(p.to)
	if !n.up {
		return "down"
	}
	switch {
	case p.response != nil && n.r.Assignment().Leader != p.from:
		return "from another leader"
	case p.assign != nil:
		if !n.r.Assign(w.now, *p.assign, n.brokerEpoch) {
			return "nothing new"
		}
		return n.r.Role().String()
	case p.fetch != nil:
		resp := n.r.OnFollowerFetch(*p.fetch)
		out := packet{from: p.to, to: p.from, response: &resp}
		if resp.Code == event.CodeNone && !resp.Diverging {
			for i := p.fetch.Offset; i < n.log.End() && i < p.fetch.Offset+3; i++ {
				r := n.log.recs[i-n.log.start]
				out.batches = append(out.batches, oneRecord(i, r.epoch))
				out.values = append(out.values, r.value)
			}
		}
		w.packets = append(w.packets, out)
		return formatResponse(resp, len(out.batches))
	case p.response != nil:
		return w.onFetchResponse(n, p)
	case p.proposalResponse != nil:
		n.r.OnProposalResponse(w.now, *p.proposalResponse)
		return fmt.Sprintf("isr %v", n.r.Assignment().ISR)
	}
	return ""
}

func (w *world) onFetchResponse(n *node, p packet) string {
	o := n.r.OnFetchResponse(w.now, *p.response, p.batches)
	switch o.Action {
	case Append:
		for i, b := range p.batches {
			n.log.recs = append(n.log.recs, rec{b.LeaderEpoch(), p.values[i]})
		}
		n.r.UpdateHighWatermark(o.HighWatermark)
		if n.r.MayDiscardCommitted() {
			w.lastHW[n.id] = min(w.lastHW[n.id], n.r.HighWatermark())
		}
		return fmt.Sprintf("append %d", len(p.batches))
	case Truncate:
		n.log.truncate(o.To)
		return fmt.Sprintf("truncate to %d", o.To)
	case Reset:
		n.log.start, n.log.recs, n.log.flushed = o.To, nil, o.To
		n.log.reset = true
		a := *n.r.Assignment()
		n.r = New(n.r.cfg, n.log, o.To)
		n.r.Assign(w.now, a, n.brokerEpoch)
		w.lastHW[n.id] = 0
		return fmt.Sprintf("reset to %d", o.To)
	case Stop:
		n.stopped = true
		return "stop: " + o.Reason
	}
	return "drop: " + o.Reason
}

// onProposal is the fake controller. It accepts a proposal with current epochs whose new members are running under
// the given broker epochs.
func (w *world) onProposal(p packet) string {
	v := ProposalResponse{LeaderEpoch: p.proposal.LeaderEpoch, PartitionEpoch: p.proposal.PartitionEpoch}
	var isr []event.NodeID
	for _, m := range p.proposal.ISR {
		isr = append(isr, m.Node)
		if n := w.node(m.Node); !slices.Contains(w.a.ISR, m.Node) && (!n.up || n.brokerEpoch != m.BrokerEpoch) {
			v.Code = event.CodeIneligibleReplica
		}
	}
	switch {
	case p.proposal.LeaderEpoch != w.a.LeaderEpoch || p.from != w.a.Leader:
		v.Code = event.CodeFencedLeaderEpoch
	case p.proposal.PartitionEpoch != w.a.PartitionEpoch:
		v.Code = event.CodeInvalidUpdateVersion
	}
	switch v.Code {
	case event.CodeIneligibleReplica: // bump the partition epoch to invalidate duplicates
		w.commit(func(*event.Assignment) {})
	case event.CodeNone:
		w.commit(func(a *event.Assignment) { a.ISR = isr })
	}
	w.packets = append(w.packets, packet{to: p.from, proposalResponse: &v})
	return fmt.Sprintf("proposal %v code %d", isr, v.Code)
}

// oneRecord is a batch of one record at offset.
func oneRecord(offset int64, epoch int32) record.Batch {
	b := record.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = offset, epoch
	b.Add(0, nil, nil)
	return b.Build()
}

func formatResponse(a FetchResponse, n int) string {
	switch {
	case a.Code != event.CodeNone:
		return fmt.Sprintf("error %d", a.Code)
	case a.Diverging:
		return fmt.Sprintf("diverging (%d, %d)", a.DivergingEpoch, a.DivergingEnd)
	}
	return fmt.Sprintf("%d records, hw %d", n, a.HighWatermark)
}

// recordCommitted adds the records below each leader's high watermark to the committed history.
//
// An unclean election replaces that history with what the winner has when it learns of the election. Until then, the
// winner follows an earlier leader, so its log can grow or be reset. While it is alone in the ISR, a power loss can
// also undo such a reset.
func (w *world) recordCommitted() {
	if n := w.uncleanWinner; n != nil {
		w.committed = n.log.durablePartOf(w.beforeUnclean)
		mayUndo := n.log.reset && slices.Equal(w.a.ISR, []event.NodeID{n.id})
		if n.r.Epoch() >= w.uncleanEpoch && !mayUndo {
			w.uncleanWinner = nil
		}
	}
	for _, n := range w.nodes {
		for o := int64(len(w.committed)); n.up && n.r.Role() == Leader && n.r.Epoch() >= w.uncleanEpoch &&
			o < n.r.HighWatermark(); o++ {
			w.committed = append(w.committed, n.log.recs[o])
		}
	}
}

// checkInvariants returns the first invariant violation, if any.
func (w *world) checkInvariants() error {
	w.recordCommitted()
	for _, n := range w.nodes {
		if n.stopped {
			return fmt.Errorf("node %d stopped itself: %s", n.id, n.r.Reason())
		}
		if hw := n.r.HighWatermark(); n.up {
			if hw < w.lastHW[n.id] {
				return fmt.Errorf("high watermark of %d fell from %d to %d", n.id, w.lastHW[n.id], hw)
			}
			w.lastHW[n.id] = hw
			if !w.mayHoldDiscarded(n) &&
				(hw > int64(len(w.committed)) || !slices.Equal(n.log.recs[:hw], w.committed[:hw])) {
				return fmt.Errorf("node %d has%s with high watermark %d, but the committed log is %v",
					n.id, n.log, hw, w.committed)
			}
		}
		if n.up && n.r.Role() == Leader && n.r.Epoch() == w.a.LeaderEpoch && !hasPrefix(n.log.recs, w.committed) {
			return fmt.Errorf("leader %d of epoch %d lacks committed records", n.id, n.r.Epoch())
		}
		if slices.Contains(w.a.ISR, n.id) && !hasPrefix(n.log.disk, w.committed) {
			return fmt.Errorf("ISR member %d lacks committed records on disk", n.id)
		}
		if slices.Contains(w.elr, n.id) && !hasPrefix(n.log.disk, w.committed) {
			return fmt.Errorf("ELR member %d lacks committed records on disk", n.id)
		}
		if end, code := n.r.LatestOffset(); code == event.CodeNone && n.up && n.r.Role() == Leader &&
			n.r.Epoch() == w.a.LeaderEpoch &&
			end < int64(len(w.committed)) {
			return fmt.Errorf("leader %d reports latest offset %d, but the committed log is %v", n.id, end, w.committed)
		}
	}
	for i, n := range w.nodes {
		for _, m := range w.nodes[:i] {
			if err := checkLogMatching(n, m); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayHoldDiscarded reports whether n may still have committed records that an unclean election discarded, because it
// has not seen that election or has not rejoined the ISR.
func (w *world) mayHoldDiscarded(n *node) bool {
	return n.r.Epoch() < w.uncleanEpoch || w.a.Recovering && !slices.Contains(w.a.ISR, n.id)
}

func hasPrefix(recs, committed []rec) bool {
	return len(recs) >= len(committed) && slices.Equal(recs[:len(committed)], committed)
}

func commonPrefix(a, b []rec) []rec {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// checkLogMatching checks that logs with the same epoch at an offset are identical up to that offset.
func checkLogMatching(n, m *node) error {
	short := min(len(n.log.recs), len(m.log.recs))
	for o := short - 1; o >= 0; o-- {
		if n.log.recs[o].epoch != m.log.recs[o].epoch {
			continue
		}
		if !slices.Equal(n.log.recs[:o+1], m.log.recs[:o+1]) {
			return fmt.Errorf("logs of %d and %d have the same epoch at offset %d, but different prefixes",
				n.id, m.id, o)
		}
		return nil
	}
	return nil
}
