// Package smalldisk is the scenario in which a broker fills its disk with its own writes, and must behave as
// docs/operating/disks.md says (full-disk, docs/internals/design/simulator.md#what-a-seed-contains). The faults of a
// plan instead take the space suddenly.
package smalldisk

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// The sizes have about the proportions of the server's. Only a checkpoint or the end of a segment writes a
// batch to that segment.
const (
	journalBytes = 1 << 20
	reserveBytes = 128 << 10
	writeRate    = 4 << 20
)

// Scenario restarts the only broker with those sizes, and takes it through the stages.
type Scenario struct {
	scenario.Base
	stage    stage
	since    event.Time // when the stage began or last advanced
	room     scenario.Room
	capacity int64 // of the disk, in bytes; 0 until it is limited
	reportAt event.Time
	canaries []*workload.Canary // of the stage

	load      *load.Load
	producers *load.Producers
	written   int64      // bytes in the log that they write
	wakeAt    event.Time // of the load
}

type stage uint8

const (
	notStarted stage = iota
	resizing
	creating // the topic
	joining  // A first commit and a transaction, which stays open, create the internal topics.
	filling
	full
	restarting
	serving
	deleting
	resuming
	over
)

// awaited says what each stage with a limited disk waits for.
var awaited = map[stage]string{
	filling: "takes or rejects writes", restarting: "starts", serving: "serves reads and coordinators",
	deleting: "deletes records", resuming: "takes writes after the deletion of those that filled it",
}

// Configure implements scenario.Scenario.
func (sc *Scenario) Configure(c *scenario.BrokerConfig) {
	c.SetGroupCoordinator()
	c.Set("transaction.state.log.num.partitions", "2")
	sc.room = c.Room()
	if sc.stage == notStarted {
		return
	}
	c.Metadata.DiskReserve = reserveBytes
	for i := range c.Shards {
		s := &c.Shards[i]
		s.DiskReserve, s.WriteBehind = reserveBytes, journalBytes
		s.CheckpointAge, s.CheckpointAt = fault.SmallDiskCheckpointAge, 75
		s.MaxChunks = max(s.MaxChunks, int(journalBytes/s.ChunkSize))
		if !c.Header.SmallDisk.Direct {
			// The journal then holds more than the released reserves of all stores have room for.
			s.DirectBytes, s.Retain = 0, store.RetainConfig{}
			s.MaxChunks = max(s.MaxChunks, int(2*journalBytes/s.ChunkSize))
			s.WriteBehind = 2 * journalBytes
		}
	}
}

// Pending moves to the next stage each time the clients have finished and the broker serves.
func (sc *Scenario) Pending(r *scenario.Run) string {
	switch {
	case sc.stage == over:
		return ""
	case !r.CanAct() || r.Status(0).Stopping:
	case r.SkipsForLoss(property.FullDisk), sc.stage == notStarted && !sc.room.Fits(r.Image(0), 3, 5):
		sc.stage = over
	case sc.stage == notStarted:
		sc.enter(r, resizing)
		r.Restart(0, event.Millisecond)
	case sc.stage == resizing:
		sc.enter(r, creating, workload.CanaryTopicSetup)
	case sc.stage == creating:
		sc.enter(r, joining, workload.CanaryCommit, workload.CanaryBegin)
	default:
		sc.limitDisk(r)
	}
	return "the disk has not been filled"
}

// enter begins a stage, with a canary for each of ops.
func (sc *Scenario) enter(r *scenario.Run, next stage, ops ...workload.CanaryOp) {
	sc.stage, sc.since, sc.canaries = next, r.Now(), nil
	r.RestartLimits()
	for _, op := range ops {
		k := &workload.Canary{Op: op, Key: "small-disk", Partitions: []int32{0}}
		k.SegmentBytes = r.Header().SmallDisk.Segment
		if op == workload.CanaryTransaction { // It only gets a producer ID, for which the open one must be aborted.
			k.Partitions = nil
		}
		sc.canaries = append(sc.canaries, k)
		r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), k))
	}
}

func (sc *Scenario) limitDisk(r *scenario.Run) {
	x := r.Header().SmallDisk
	r.Enter(cluster.PhaseLiveness)
	sc.capacity = r.Disk(0).Used() + x.Free
	r.Inject(&fault.Fault{Do: fault.DoFull, BytesLeft: x.Free, For: 10 * cluster.SettleTime}, cluster.On(0))
	sc.enter(r, filling)
	sc.load = load.New(r.Cluster)
	sc.producers = sc.load.Produce(load.Writes{
		Topic: workload.CanaryTopic, Rate: writeRate, Record: x.Batch, Batch: x.Batch, Buffer: 16 * x.Batch,
		NotIdempotent: true,
	})
	sc.Step(r)
}

// Step implements scenario.Scenario.
func (sc *Scenario) Step(r *scenario.Run) {
	if sc.capacity == 0 || sc.stage == over && r.Phase() != cluster.PhaseHeal {
		return
	}
	sc.reportSpace(r)
	switch {
	case sc.stage == over:
	case r.Now() > sc.since+cluster.StallTime:
		r.Failf(property.FullDisk, "after %d s, a broker whose writes have filled its disk no longer %s%s",
			cluster.StallTime/event.Second, awaited[sc.stage], sc.describeCanaries())
	case sc.stage == filling:
		sc.fill(r)
	case sc.stage == full && r.Now() >= sc.since+r.Header().SmallDisk.CrashAfter:
		sc.enter(r, restarting)
		sc.enlargeForNewShards(r)
		r.Inject(&fault.Fault{Do: fault.DoKill, For: event.Millisecond, Seed: r.Event()}, cluster.On(0))
	case sc.stage == full || !r.Status(0).Ready || !r.ClientsDone():
	case sc.stage == restarting:
		r.Hit("world/started-on-a-full-disk")
		sc.enter(r, serving, workload.CanaryFetch, workload.CanaryCommit, workload.CanaryTransaction)
	case sc.stage == serving:
		sc.enter(r, deleting, workload.CanaryTrim)
	case sc.stage == deleting:
		sc.enter(r, resuming, workload.CanaryProduce)
	default:
		r.Count(property.FullDisk)
		sc.stage = over
		sc.capacity *= 1000
		r.Heal()
	}
}

// enlargeForNewShards gives the disk the least space that each shard needs which the next start adds: two journal
// chunks and a quarter of its reserve.
func (sc *Scenario) enlargeForNewShards(r *scenario.Run) {
	h := r.Header()
	added := h.WorkersOf(r.Status(0).Incarnation+1) - r.Shards(0)
	if added <= 0 {
		return
	}
	sc.capacity += int64(added) * (2*h.Store.ChunkSize + reserveBytes/4)
	free := sc.capacity - r.Disk(0).Used()
	r.Inject(&fault.Fault{Do: fault.DoFull, BytesLeft: free, For: 10 * cluster.SettleTime}, cluster.On(0))
}

// describeCanaries describes what the unfinished canaries of the stage have last met.
func (sc *Scenario) describeCanaries() (text string) {
	for _, k := range sc.canaries {
		if k.Successes == 0 {
			text += "; " + string(k.Op) + ": " + k.Problem
		}
	}
	return text
}

// reportSpace tells the broker its free space, as the server does.
func (sc *Scenario) reportSpace(r *scenario.Run) {
	s := r.Status(0)
	if r.Now() < sc.reportAt || !s.Listening || !s.Ready {
		return
	}
	sc.reportAt = r.Now() + event.LoadInterval
	r.Schedule(sc.reportAt, nil)
	dir := event.DirSpace{Size: sc.capacity, Free: sc.capacity - r.Disk(0).Used()}
	dir.Shards = fault.UpTo(s.Workers)
	r.ReportSpace(0, dir)
}

// fill writes until a batch is rejected.
func (sc *Scenario) fill(r *scenario.Run) {
	if sc.load.Next() > r.Now() {
		return
	}
	sc.load.Step()
	if bytes := r.LogBytes(0, r.Image(0).TopicNamed(workload.CanaryTopic).TP(0)); bytes > sc.written {
		sc.written, sc.since = bytes, r.Now()
	}
	if sc.producers.Rejected() == 0 {
		if next := sc.load.Next(); next < sc.wakeAt || sc.wakeAt <= r.Now() {
			sc.wakeAt = next
			r.Schedule(next, nil)
		}
		return
	}
	sc.producers.Stop()
	sc.enter(r, full)
}
