package fault

import (
	"github.com/highwater-log/highwater/core/event"
)

// This file draws the profile Dense (docs/internals/design/simulator.md#what-a-seed-contains): one plain topic, clients
// that never run out of work, and a few kinds of fault that repeat until the run ends. One partition thus sees many
// elections with unreplicated records.

// DenseHorizon is how long the faults and the operations of a dense run would last. Most runs reach
// Header.FaultEvents sooner.
const DenseHorizon = 70 * event.Second

// DenseLoad is how the producers of a dense run write.
type DenseLoad uint8

// The loads.
const (
	SingleWrite   DenseLoad = iota // One write is in flight, so no later one repairs an omitted step.
	SteadyWrites                   // Two producers write, with acks=all and acks=1.
	DistantBroker                  // One broker is farther away than two writes are apart.
)

// DenseWork is what the clients of a dense run must do, besides its Header.VoterChanges.
type DenseWork struct {
	Load          DenseLoad
	ChangesMinISR bool
}

// NewDensePlan returns a plan of the profile Dense without clients and operations, and the work that they must do.
func NewDensePlan(seed uint64) (*Plan, DenseWork) {
	s := KnobDense.Rand(seed).Seq()
	h := newDenseHeader(seed, s)
	work := DenseWork{Load: Pick(s, SingleWrite, SingleWrite, SteadyWrites, SteadyWrites, SteadyWrites, DistantBroker)}
	g := &generator{Seq: s, spec: &familySpec{family: Repeated}, nodes: h.Nodes}
	faults := denseFaults{generator: g, partitions: int(h.Topics[0].Partitions), gapMs: Pick(s, 1500, 1500, 2500)}
	switch s.Below(4) {
	case 0:
		h.VoterChanges = true
	case 1:
		work.ChangesMinISR = true
	case 2:
		faults.wipes = true
	case 3:
		faults.rollbacks = h.Topics[0].MinInsync > 1 // Otherwise one disk may have the only copy.
	}
	if work.Load == DistantBroker {
		h.Capacity = &Capacity{Delays: make([]event.Time, h.Nodes)}
		h.Capacity.Delays[s.Below(h.Nodes)] = faults.millis(30, 60)
		h.PeerNet.Min = min(h.PeerNet.Min, event.Millisecond)
		h.PeerNet.Tail = min(h.PeerNet.Tail, event.Millisecond)
		faults.gapMs = 5000
	}
	faults.addAll()
	return &Plan{Header: h, Faults: g.faults}, work
}

// newDenseHeader keeps the disks, delays and stores that other clusters draw, and leaves out all features.
func newDenseHeader(seed uint64, s *Seq) Header {
	drawn := NewHeader(seed, Profile{Cluster: true, Nodes: Pick(s, 3, 3, 3, 3, 3, 4, 5), LargeJournal: true})
	// Each pair is a replication factor and min.insync.replicas.
	replication := Pick(s, [][2]int{{3, 2}, {3, 2}, {3, 2}, {3, 1}, {3, 3}, {2, 2}, {2, 1}}...)
	h := Header{
		Format: Format, Seed: seed, Profile: Dense, Label: LabelSurvive, Nodes: drawn.Nodes, Turn: drawn.Turn,
		WallMs: drawn.WallMs, Disk: drawn.Disk, Net: drawn.Net, PeerNet: drawn.PeerNet, Store: drawn.Store,
		SnapshotPiece: drawn.SnapshotPiece, ChangesPerStep: drawn.ChangesPerStep, LazyWatermarks: drawn.LazyWatermarks,
		FaultEvents: 60_000, DropsLateOps: true, PowerCutsOneIn: 4, NoFinalRestart: true,
		Topics: []Topic{{
			Name: "alpha", Partitions: Pick[int32](s, 1, 1, 2), Segment: Pick(s, 4096, 65536),
			Replicas: int16(replication[0]), MinInsync: int32(replication[1]),
		}},
	}
	h.Store.ScrubPeriod = 0
	h.Net.Split, h.Net.Buffer = 0, 64<<10
	h.PeerNet.Split, h.PeerNet.Buffer = 0, 64<<10
	return h
}

// denseFaults generates the faults of a dense run. Most last longer than the timers that they provoke.
type denseFaults struct {
	*generator
	partitions int
	gapMs      int // the mean time between two faults
	wipes      bool
	rollbacks  bool
	at         event.Time // when the next fault may fire
}

func (d *denseFaults) addAll() {
	var chosen []func()
	for range d.Between(2, 4) {
		chosen = append(chosen, Pick(d.Seq,
			d.loseLeader, d.loseLeader, d.cutOffLeader, d.cutOffControllers, d.cutOffControllers, d.cutOffFollower,
			d.crashReplica, d.crashReplica, d.pause, d.slowDown, d.crashAll, d.stop, d.interruptChange))
	}
	if d.OneIn(4) {
		chosen = append(chosen, d.outlastLeader)
	}
	for d.at = 1500 * event.Millisecond; d.at < DenseHorizon; d.at += d.millis(0, 2*d.gapMs) {
		if d.rollbacks && !d.OneIn(3) {
			d.rollBack()
			continue
		}
		Pick(d.Seq, chosen...)()
		if d.wipes && d.OneIn(4) {
			crash := d.crash(d.onReplica(), d.logMillis(10, 2000))
			atBoot := Trigger{SameNode: true, Point: AtBoot, Nth: 1, After: crash.ID}
			d.add(Fault{Do: DoWipe, Seed: d.Next(), On: atBoot})
		}
	}
}

// loseLeader lets a partition's leader take records that no follower gets, and then crashes it.
func (d *denseFaults) loseLeader() {
	id := d.addCutOff(d.millis(100, 1500), d.onRole(RoleLeader, AtProduce))
	d.crash(Trigger{SameNode: true, Point: AtEvent, Nth: d.Between(8, 60), After: id}, d.millis(1200, 3500))
}

func (d *denseFaults) cutOffLeader() {
	d.addCutOff(d.millis(1500, 4000), d.onRole(RoleLeader, AtProduce))
}

// outlastLeader cuts off or pauses a partition's leader until long after it has been replaced.
func (d *denseFaults) outlastLeader() {
	lasts, on := d.millis(5000, 7000), d.onRole(RoleLeader, AtProduce)
	if d.OneIn(2) {
		d.addCutOff(lasts, on)
	} else {
		d.add(Fault{Do: DoPause, For: lasts, On: on})
	}
}

// rollBack restores a replica's disk from a snapshot. Meanwhile its broker may have restarted, and another may have
// fallen behind. The broker fails alone, or together with all others.
func (d *denseFaults) rollBack() {
	snapshot := d.add(Fault{Do: DoSnapshot, On: d.onReplica()}).ID
	later := func(least, most int) Trigger {
		d.at += d.millis(least, most)
		return Trigger{SameNode: true, Point: AtEvent, Nth: 1, After: snapshot, NotBefore: d.at}
	}
	if d.OneIn(3) {
		d.crash(later(10, 300), d.logMillis(10, 300))
		d.at += event.Second
	}
	all := d.OneIn(2)
	if all && d.OneIn(2) {
		d.add(Fault{Do: DoPause, For: 6 * event.Second, On: d.onRole(RoleFollower, AtEvent)})
		d.at += 2500 * event.Millisecond
	}
	crash := d.crash(later(100, 1500), d.logMillis(10, 400))
	crash.All = all
	d.add(Fault{Do: DoRollBack, On: Trigger{SameNode: true, Point: AtBoot, Nth: 1, After: crash.ID}})
	d.at += 2 * event.Second
}

// cutOffControllers cuts off the leader of the metadata quorum at a write, and then its successor, which may crash.
func (d *denseFaults) cutOffControllers() {
	d.addCutOff(d.millis(1000, 3000), Trigger{Leads: true, Point: AtSubmit, Op: DurableWrite, Nth: 1, NotBefore: d.at})
	id := d.addCutOff(d.millis(1000, 3000), d.onProbe("metalog/elected"))
	if d.OneIn(2) {
		d.crash(Trigger{SameNode: true, Point: AtEvent, Nth: d.Between(8, 30), After: id}, d.logMillis(10, 2000))
	}
}

func (d *denseFaults) cutOffFollower() {
	d.add(Fault{
		Do: DoPartition, Isolate: true, KeepController: true, OneWay: d.OneIn(3), For: d.millis(1000, 5000),
		On: d.onRole(RoleFollower, AtEvent),
	})
}

func (d *denseFaults) crashReplica() { d.crash(d.onReplica(), d.logMillis(1, 4000)) }

func (d *denseFaults) crashAll() { d.crash(d.onReplica(), d.logMillis(10, 1000)).All = true }

func (d *denseFaults) pause() { d.add(Fault{Do: DoPause, For: d.millis(500, 4000), On: d.onReplica()}) }

func (d *denseFaults) stop() { d.add(Fault{Do: DoStop, For: d.logMillis(10, 3000), On: d.onReplica()}) }

func (d *denseFaults) slowDown() {
	d.add(Fault{Do: DoSlow, Factor: d.LogBetween(30, 3000), For: d.millis(500, 8000), On: d.onReplica()})
}

// interruptChange crashes or cuts off a broker that has just truncated a log or proposed an ISR.
func (d *denseFaults) interruptChange() {
	on := d.onProbe(Pick(d.Seq, "shard/replica-truncated shard/replica-reset metalog/truncated", "shard/isr-proposed"))
	if d.OneIn(2) {
		d.crash(on, d.logMillis(1, 2000))
	} else {
		d.addCutOff(d.millis(500, 3000), on)
	}
}

func (d *denseFaults) crash(on Trigger, downtime event.Time) *Fault {
	f := d.addCrash(Pick(d.Seq, DoKill, DoPowerLoss))
	f.On, f.For = on, downtime
	return f
}

func (d *denseFaults) onRole(role string, point Point) Trigger {
	return Trigger{
		Role: role, Partition: int32(d.Below(d.partitions)), Point: point, Nth: d.Between(1, 3), NotBefore: d.at,
	}
}

func (d *denseFaults) onReplica() Trigger {
	return d.onRole(Pick(d.Seq, RoleLeader, RoleFollower), Pick(d.Seq, AtEvent, AtSubmitted, AtPeerRequest))
}

func (d *denseFaults) onProbe(names string) Trigger {
	return Trigger{Point: AtDelivered, Probe: names, Nth: 1, NotBefore: d.at}
}

func (d *denseFaults) millis(least, most int) event.Time {
	return event.Time(d.Between(least, most)) * event.Millisecond
}

func (d *denseFaults) logMillis(least, most int) event.Time {
	return event.Time(d.LogBetween(least, most)) * event.Millisecond
}
