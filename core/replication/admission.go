package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// admission makes a leader append at the pace at which it commits (docs/internals/design/replication.md#pacing-writes).
// Each batch counts against the window of every other member of its ISR until that member has flushed it, so a follower
// that stops holds back only its own partitions. The batch also counts against the leader's window, which bounds the
// sum over many followers.
type admission struct {
	leader    *receiver
	followers []*receiver // one for each broker that is in the ISR of a led partition
	changes   uint64      // see AdmissionChanges
}

// receiver is a broker for whose flushes this shard's commits wait.
type receiver struct {
	*flow.Window
	node       event.NodeID
	partitions int        // the number that count against the window
	transit    event.Time // see event.ReplicaFetch
}

// uncommitted is the part that one led partition has in the windows.
type uncommitted struct {
	replica *replica.Replica // to which shares belongs, in leader epoch epoch
	epoch   int32
	shares  []share // the leader's is first; empty unless the ISR has a follower

	// Below the minimum ISR, nothing commits until a follower has caught up. Writes that do not wait for a commit then
	// get half of the rate at which the followers copy.
	copiers int   // followers that advanced at the last ISR check, if the ISR is too small
	toCopy  int64 // bytes that they must get before the next append
}

// share is the bytes of one partition in one window. They lie between offset from and the log end.
type share struct {
	*receiver
	from  int64
	bytes int64
}

const (
	// maxTargetDelay limits the time for which appended records wait under overload, however long Config.Lag is.
	maxTargetDelay = 500 * event.Millisecond
	// slowCommit is the time, besides two round trips, from which a commit counts as delayed.
	slowCommit = 150 * event.Millisecond
)

func newReceiver(cfg *Config, node event.NodeID) *receiver {
	target := min(max(cfg.Lag/8, event.Millisecond), maxTargetDelay)
	return &receiver{Window: flow.NewWindow(cfg.FlowUnit, target), node: node}
}

// follower returns the receiver of a broker, or nil.
func (a *admission) follower(node event.NodeID) *receiver {
	for _, r := range a.followers {
		if r.node == node {
			return r
		}
	}
	return nil
}

// update makes the shares of p agree with its role and its ISR.
func (a *admission) update(cfg *Config, p *Partition) {
	u, isr := &p.uncommitted, p.replica.Assignment().ISR
	if p.set == nil || p.replica.Role() != replica.Leader || len(isr) < 2 {
		isr = nil
	}
	continues := u.replica == p.replica && u.epoch == p.replica.Epoch()
	old := u.shares
	*u = uncommitted{replica: p.replica, epoch: p.replica.Epoch()}
	if isr != nil {
		u.shares = append(make([]share, 0, len(isr)), share{receiver: a.leader})
	}
	for _, node := range isr {
		if node == cfg.Node {
			continue
		}
		if a.follower(node) == nil {
			a.followers = append(a.followers, newReceiver(cfg, node))
		}
		u.shares = append(u.shares, share{receiver: a.follower(node)})
	}
	for _, x := range u.shares {
		x.partitions++
	}

	for _, x := range old {
		x.partitions--
		i := slices.IndexFunc(u.shares, func(y share) bool { return y.receiver == x.receiver })
		if i >= 0 && continues {
			u.shares[i] = x
		} else {
			x.Discard(x.bytes)
		}
		if x.partitions == 0 {
			a.followers = slices.DeleteFunc(a.followers, func(r *receiver) bool { return r == x.receiver })
		}
	}
	a.changes++
}

// onAppended adds a batch at offset base to the windows.
func (u *uncommitted) onAppended(now event.Time, base, bytes int64) {
	u.toCopy += 2 * bytes * int64(u.copiers)
	for i := range u.shares {
		x := &u.shares[i]
		if x.bytes == 0 {
			x.from = base
		}
		x.bytes += bytes
		x.Add(now, bytes)
	}
}

// onFlushed releases what the replicas of p have flushed.
func (a *admission) onFlushed(now event.Time, p *Partition) {
	shares, log := p.uncommitted.shares, p.Log()
	if len(shares) == 0 {
		return
	}
	fastest := int64(0)
	for i := 1; i < len(shares); i++ {
		flushed := p.replica.FollowerFlushed(shares[i].node)
		fastest = max(fastest, flushed)
		a.release(now, &shares[i], flushed, log.End())
	}
	if len(shares) == 2 { // An only follower that stops would fill the window of all partitions.
		fastest = log.End()
	}
	a.release(now, &shares[0], min(log.Flushed(), fastest), log.End())
}

// release removes the bytes below offset flushed from x. It takes all records to be equally large, which saves a list
// of the batches, and is exact whenever the receiver catches up.
func (a *admission) release(now event.Time, x *share, flushed, end int64) {
	if x.bytes == 0 || flushed <= x.from {
		return
	}
	bytes := flow.MulDiv(x.bytes, flushed-x.from, end-x.from)
	x.from = flushed
	x.bytes -= bytes
	x.Release(now, bytes)
	a.changes++
}

// onSent records that the records of p below offset end, with the given bytes, are on their way to a follower.
func (a *admission) onSent(p *Partition, bytes, end int64) {
	if u := &p.uncommitted; u.toCopy > 0 {
		u.toCopy = max(u.toCopy-bytes, 0)
		if end == p.Log().End() {
			u.toCopy = 0
		}
		a.changes++
	}
}

// setCopiers sets the number of followers for which the writes to p wait although they are outside its ISR.
func (a *admission) setCopiers(p *Partition, n int) {
	u := &p.uncommitted
	u.copiers = n
	if n == 0 && u.toCopy > 0 {
		u.toCopy = 0
		a.changes++
	}
}

// onFetch takes a follower's measurements of the network.
func (a *admission) onFetch(now event.Time, m *event.ReplicaFetch) {
	longest := event.Time(0)
	for _, r := range a.followers {
		if r.node == m.Node && !m.CatchUp {
			r.ObserveRoundTrip(now, m.RoundTrip)
			r.transit = m.Transit
		}
		longest = max(longest, r.LatestRoundTrip())
	}
	a.leader.ObserveRoundTrip(now, longest)
}

// isCongested reports whether a commit is delayed by a follower whose responses wait in the network.
func (a *admission) isCongested(now event.Time) bool {
	return slices.ContainsFunc(a.followers, func(r *receiver) bool {
		return r.Age(now) > slowCommit+2*r.RoundTrip() && r.transit > slowCommit/8
	})
}

// HasRoom reports whether the owner should append a client's batch of the given size to p now. Otherwise it waits
// until AdmissionChanges grows. overtakes is set if a batch for another partition has waited for longer.
func (s *Set) HasRoom(p *Partition, bytes int, overtakes bool) bool {
	if mutant.Enabled(mutant.WritesUnpaced) {
		return true
	}
	// A leader that is cut off cannot remove a follower that has stopped, so no room may ever be made.
	if s.cfg.FlowUnit == 0 || s.isr.cutOff {
		return true
	}
	u := &p.uncommitted
	for i := range u.shares {
		if !u.shares[i].HasRoom(int64(bytes), overtakes) {
			return false
		}
	}
	return u.toCopy < 8*s.cfg.FlowUnit
}

// AdmissionChanges returns a count that grows whenever HasRoom may have become true for any partition.
func (s *Set) AdmissionChanges() uint64 { return s.admission.changes }

// TakeFollowerWork returns what each follower has flushed since the previous call. It omits those that had no work.
func (s *Set) TakeFollowerWork() (all []event.FollowerWork) {
	for _, r := range s.admission.followers {
		work := r.TakeWork(s.now)
		work.Node = r.node
		if work.Bytes > 0 || r.InFlight() > 0 {
			all = append(all, work)
		}
	}
	return all
}
