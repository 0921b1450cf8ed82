package heal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

const (
	diskSize = 1000 << 20
	timeout  = 10 // seconds
)

// cluster is a controller with brokers whose replicas copy only when a test says so. Each partition has 10 MiB.
type cluster struct {
	t        testing.TB
	c        *controller.Controller
	settings *metadata.Settings
	im       *metadata.Image
	healer   *Healer
	outages  Outages
	now      event.Time
	voters   []event.NodeID
	other    map[event.NodeID]int64 // percent of the disk that other files use
	flush    map[event.NodeID]event.Time
	written  int64 // bytes per second to each partition
	log      []string

	amend  func(b *metadata.Broker, report *event.LoadReport) // if not nil, changes each report
	stuck  event.NodeID                                       // a broker whose metadata log does not advance
	silent event.NodeID                                       // a broker that sends no reports
	ends   map[event.NodeID]int64                             // of the logs that hang, but still count as caught up
}

// newCluster registers a broker for each letter in racks, from ID 1, and creates the topic "t".
func newCluster(t testing.TB, racks string, replicas ...[]event.NodeID) *cluster {
	settings, err := metadata.NewSettings(
		[]event.ConfigEntry{{Key: metadata.ReplacementTimeout, Value: fmt.Sprint(timeout * 1000)}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	x := &cluster{
		t: t, settings: settings, im: metadata.New(event.UUID{1}), now: event.Second,
		other: map[event.NodeID]int64{}, flush: map[event.NodeID]event.Time{},
		c: controller.New(controller.Config{
			Settings: settings, Rand: rand.New(1), MaxBytes: 1 << 20, MaxPartitions: 1000, MaxTopics: 10,
		}),
	}
	x.failOver()
	for i, rack := range racks {
		id := byte(i + 1)
		records, _ := x.c.Register(x.im, &event.RegisterBroker{
			Broker: event.NodeID(id), Incarnation: event.UUID{id}, Rack: string(rack),
			Directories: []event.UUID{{1, id}, {2, id}}, Endpoints: []event.Endpoint{{Host: "h", Port: 1}},
			Features: []event.Feature{{Name: event.LevelFeature, Max: int16(event.BaseLevel)}},
			Layout:   &event.Layout{Dirs: []event.LogDir{{Path: "/data", Shards: []int{0}}}},
		})
		x.apply(records...)
	}
	topic := event.CreateTopic{Name: "t", Partitions: -1, Replicas: -1}
	for i, r := range replicas {
		topic.Assignment = append(topic.Assignment, event.PartitionAssignment{Partition: int32(i), Replicas: r})
	}
	records, _ := x.c.CreateTopics(x.im, &event.CreateTopics{Topics: []event.CreateTopic{topic}})
	x.apply(records...)
	return x
}

func on(ids ...event.NodeID) []event.NodeID { return ids }

func (x *cluster) apply(records ...metadata.Record) { x.im = controller.Draft(x.im, records) }
func (x *cluster) failOver()                        { x.healer = New(x.c, x.now) }
func (x *cluster) fence(n event.NodeID, yes bool)   { x.apply(x.c.Fence(x.im, n, yes)...) }

func (x *cluster) set(broker, key, value string) {
	x.apply(&metadata.ConfigRecord{Type: event.ResourceBroker, Name: broker, Key: key, Value: value})
}

func (x *cluster) reassign(r event.Reassignment) {
	r.Name = "t"
	records, _ := x.c.AlterPartitionReassignments(x.im,
		&event.AlterPartitionReassignments{Partitions: []event.Reassignment{r}})
	x.apply(records...)
}

func (x *cluster) Members() (members []Member) {
	for b := range x.im.Brokers() {
		id := event.VoterID{Node: b.Node, Directory: b.Directories[0]}
		m := Member{ID: id, IsVoter: slices.Contains(x.voters, b.Node)}
		if !b.Fenced && b.Node != x.stuck {
			m.CaughtUp, m.End = true, x.im.Offset()+1
		}
		if end, hangs := x.ends[b.Node]; hangs {
			m.End = end
		}
		members = append(members, m)
	}
	return members
}

func (x *cluster) Rejoining() []event.NodeID { return nil }

func (x *cluster) Change(id event.VoterID, add bool, _ *event.Buf) string {
	x.voters = except(x.voters, on(id.Node))
	if add {
		x.voters = append(x.voters, id.Node)
	}
	return ""
}

// noFlush is the flush latency of a broker that is idle.
const noFlush event.Time = -1

// run lets every running broker report, and the controller decide, once per second.
func (x *cluster) run(seconds int) {
	const size = 10 << 20
	for range seconds {
		x.now += event.Second
		for b := range x.im.Brokers() {
			disk := event.DiskLoad{Stores: b.Directories[1:], Size: diskSize}
			disk.Free = diskSize / 100 * (100 - x.other[b.Node])
			report := &event.LoadReport{Flush: max(x.flush[b.Node], event.Millisecond)}
			if x.flush[b.Node] == noFlush {
				report.Flush = 0
			}
			t := x.im.TopicNamed("t")
			for p := range t.Partitions() {
				if slices.Contains(p.Replicas, b.Node) && !slices.Contains(p.Adding, b.Node) {
					disk.Free -= size
				}
				if p.Leader == b.Node {
					report.Partitions = append(report.Partitions, event.PartitionLoad{
						TP: t.TP(p.Number), Bytes: size, Traffic: event.Traffic{WriteRate: x.written},
					})
				}
			}
			report.Disks = append(report.Disks, disk)
			if x.amend != nil {
				x.amend(b, report)
			}
			if !b.Fenced && b.Node != x.silent {
				x.healer.Report(x.now, b, report)
			}
		}
		x.outages.Observe(x.now, x.im, true)
		var out event.Buf
		x.apply(runPass(x.healer, Input{
			Now: x.now, WallMs: int64(x.now / event.Millisecond), Image: x.im, Settings: x.settings.At(x.im, 1),
			Outages: &x.outages, Quorum: x,
		}, &out)...)
		for _, a := range out.Audits() {
			x.log = append(x.log, a.Request)
		}
	}
}

func runPass(h *Healer, in Input, out *event.Buf) []metadata.Record {
	v := h.Begin(in)
	if v == nil {
		return nil
	}
	v.Survey(out)
	v.ChangeVoters(out)
	records := v.Plan(out)
	v.End(out)
	return records
}

// catchUp brings every running replica into its ISR.
func (x *cluster) catchUp() {
	t := x.im.TopicNamed("t")
	for p := range t.Partitions() {
		q := event.ISRProposal{TP: t.TP(p.Number), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		for _, n := range p.Replicas {
			if b := x.im.Broker(n); b != nil && !b.Fenced {
				q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: b.Epoch})
			}
		}
		records, _ := x.c.AlterPartition(x.im, &event.AlterPartition{
			Broker: p.Leader, Epoch: p.LeaderBrokerEpoch, Partitions: []event.ISRProposal{q},
		})
		x.apply(records...)
		q.PartitionEpoch++
		q.Kind = event.ProposeHandover // The controller rejects it unless the leader is to be removed.
		records, _ = x.c.AlterPartition(x.im, &event.AlterPartition{
			Broker: p.Leader, Epoch: p.LeaderBrokerEpoch, Partitions: []event.ISRProposal{q},
		})
		x.apply(records...)
	}
}

// expect compares the target replicas, with + after a partition that the controller is moving, and the kinds of the
// pause and the waits.
func (x *cluster) expect(replicas, notes string) {
	x.t.Helper()
	var got, kinds []string
	for p := range x.im.TopicNamed("t").Partitions() {
		got = append(got, fmt.Sprint(controller.TargetReplicas(p))+map[bool]string{true: "+"}[p.IsHealing()])
	}
	status := x.healer.Status()
	for _, n := range append([]event.HealingNote{status.Paused}, status.Waits...) {
		kinds = append(kinds, n.Kind)
	}
	if strings.Join(got, "") != replicas || strings.TrimSpace(strings.Join(kinds, " ")) != notes {
		x.t.Fatalf("got %s and %+v, want %s and %q", strings.Join(got, ""), status, replicas, notes)
	}
}

func (x *cluster) logged(request string) (n int) {
	return len(x.log) - len(except(x.log, []string{request}))
}

// The operator learns of a missing spare broker while there is still time to add one.
func TestLostBroker_WarnsOfMissingSpareBeforeTheTimeout(t *testing.T) {
	for racks, want := range map[string]bool{"abc": true, "abcc": false} {
		x := newCluster(t, racks, on(1, 2, 3))
		x.fence(3, true)
		x.run(2)
		x.expect("[1 2 3]", WaitOutage)
		if detail := x.healer.Status().Waits[0].Detail; strings.Contains(detail, "spare broker is missing") != want {
			t.Errorf("%d brokers: got %q", len(racks), detail)
		}
	}
}

func TestLostBroker(t *testing.T) {
	x := newCluster(t, "abcac", on(1, 2, 3), on(3, 2, 4))
	x.fence(3, true)
	x.run(timeout - 2)
	x.failOver() // which does not restart the timeout
	x.run(2)
	x.expect("[1 2 3][3 2 4]", WaitOutage)
	x.run(1)
	x.expect("[1 2 5]+[5 2 4]+", "")
	if s := x.healer.Status(); s.Moves != 2 || s.MoveBytes != 20<<20 || s.Actions[0].Count != 2 {
		t.Errorf("got %+v", s)
	}
	if rates := x.im.ThrottleRates(x.settings, 5, 1); rates != (event.ThrottleRates{Follower: 100 << 20}) {
		t.Errorf("the target has the throttles %+v", rates)
	}
	x.failOver()
	x.run(1)
	x.catchUp()
	x.run(3)
	x.expect("[1 2 5][5 2 4]", WaitUnregister)
	if rates := x.im.ThrottleRates(x.settings, 5, 1); rates != (event.ThrottleRates{}) || x.im.HealingMoves() != 0 {
		t.Errorf("the throttles %+v are left", rates)
	}
	if x.logged("self-healing: "+ActionFinish) != 2 || x.logged("self-healing waits: "+WaitUnregister) != 1 {
		t.Errorf("logged %q", x.log)
	}
}

func TestLostBroker_Waits(t *testing.T) {
	for name, c := range map[string]struct {
		before func(x *cluster)
		notes  string
		undo   func(x *cluster)
	}{
		"disabled": {
			func(x *cluster) { x.set("", metadata.HealingEnable, "false") }, "disabled paused",
			func(x *cluster) { x.set("", metadata.HealingEnable, "true") },
		},
		"maintenance": {
			func(x *cluster) { x.set("", metadata.HealingPausedUntil, "40000") }, "maintenance paused",
			func(x *cluster) { x.run(10) },
		},
		"upgrade": {
			func(x *cluster) {
				b := x.im.Broker(4)
				x.apply(&metadata.RegisterBrokerRecord{
					Broker: 4, Epoch: b.Epoch + 1, Endpoints: b.Endpoints, Rack: b.Rack, Directories: b.Directories,
					Layout:   b.Layout,
					Features: []event.Feature{{Name: event.LevelFeature, Max: int16(event.TestLevel)}},
				})
			}, "upgrade paused",
			func(x *cluster) { x.apply(metadata.LevelRecord(event.TestLevel)) },
		},
		"two brokers": {
			func(x *cluster) { x.fence(2, true) }, "too-many-down paused paused",
			func(x *cluster) {
				x.fence(2, false)
				x.run(timeout) // broker 3 may be starting too
				x.expect("[1 2 3]", WaitOutage)
			},
		},
		"no spare": {
			func(x *cluster) { x.fence(4, true) }, "no-spare-broker broker-empty",
			func(x *cluster) { x.fence(4, false) },
		},
		"cordoned": {
			func(x *cluster) { x.set("4", metadata.CordonedDirs, "*") }, "no-spare-broker",
			func(x *cluster) { x.set("4", metadata.CordonedDirs, "") },
		},
		"no space": {func(x *cluster) { x.other[4] = 85 }, "no-space", func(x *cluster) { x.other[4] = 84 }},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaaa", on(1, 2, 3))
			c.before(x)
			x.fence(3, true)
			x.run(3 * timeout)
			x.expect("[1 2 3]", c.notes)
			c.undo(x)
			x.run(1)
			x.expect("[1 2 4]+", "")
		})
	}
}

// endMassLoss returns a cluster in which brokers 2 and 3 were down for long. Broker 2 has returned, and the controller
// has changed the given number of seconds later. The timeout has almost passed since the return.
func endMassLoss(t *testing.T, failOverAfter int) *cluster {
	x := newCluster(t, "aaaa", on(1, 2, 3))
	x.fence(2, true)
	x.fence(3, true)
	x.run(3 * timeout)
	x.fence(2, false)
	x.run(failOverAfter)
	x.failOver()
	in := Input{Now: x.now, Image: x.im, Settings: x.settings.At(x.im, 1), Outages: &x.outages, Quorum: x}
	x.apply(runPass(x.healer, in, new(event.Buf))...) // It may precede the observation of the return.
	x.run(timeout - failOverAfter - 1)
	return x
}

func TestMassLoss_TimeoutStartsOverUnderANewController(t *testing.T) {
	for failOverAfter := range 3 {
		x := endMassLoss(t, failOverAfter)
		x.expect("[1 2 3]", WaitOutage)
		x.run(2 + failOverAfter)
		x.expect("[1 2 4]+", "")
	}
}

func TestLostBroker_CountsCopiesAgainstSpace(t *testing.T) {
	x := newCluster(t, "aaa", slices.Repeat([][]event.NodeID{on(1, 2)}, 3)...)
	x.other[3] = 83
	x.fence(2, true)
	x.run(2 * timeout)
	x.expect("[1 3]+[1 3]+[1 2]", WaitNoSpace)
	x.other[3] = 90
	x.run(1)
	x.expect("[1 2][1 2][1 2]", "no-space nothing-to-move")
}

func TestLostBroker_RestartOfAnotherDelaysNothing(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2, 3))
	x.fence(3, true)
	x.run(timeout - 1)
	x.fence(2, true)
	x.run(timeout / 2)
	x.fence(2, false)
	x.run(1)
	x.expect("[1 2 4]+", "")
}

// The throttle is 100 MiB/s.
func TestLostBroker_CopiesOutrunProducers(t *testing.T) {
	for name, c := range map[string]struct {
		second          []event.NodeID
		written         int64
		replicas, notes string
	}{
		"quiet":      {on(1, 2, 3), 20 << 20, "[1 2 4]+[1 2 4]+", ""},
		"one target": {on(2, 1, 3), 60 << 20, "[1 2 4]+[2 1 3]", WaitQueued},
		"one leader": {on(1, 4, 3), 60 << 20, "[1 2 4]+[1 4 3]", WaitQueued},
		"too busy":   {on(1, 2, 3), 100 << 20, "[1 2 4]+[1 2 3]", "move-stalled queued"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaaa", on(1, 2, 3), c.second)
			x.written = c.written
			x.fence(3, true)
			x.run(timeout + 2)
			x.expect(c.replicas, c.notes)
			for range 2 {
				x.catchUp()
				x.run(1)
			}
			if x.logged("self-healing: "+ActionFinish) != 2 {
				t.Errorf("logged %q", x.log)
			}
		})
	}
}

func TestFlappingBroker(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2, 3))
	for range 10 {
		x.fence(3, true)
		x.run(timeout - 1)
		x.fence(3, false)
		x.run(1)
	}
	x.expect("[1 2 3]", "")
}

func TestMoveInProgress(t *testing.T) {
	start := func(t *testing.T) *cluster {
		x := newCluster(t, "aaaaaaa", on(1, 2, 3))
		x.fence(3, true)
		x.run(timeout + 1)
		x.expect("[1 2 4]+", "")
		return x
	}
	t.Run("the broker returns", func(t *testing.T) {
		x := start(t)
		x.fence(3, false)
		x.run(2)
		x.catchUp()
		x.run(3 * timeout)
		x.expect("[1 2 4]", "")
	})
	t.Run("the target is lost", func(t *testing.T) {
		x := start(t)
		x.fence(4, true)
		x.run(timeout + 2)
		x.expect("[1 2 5]+", WaitUnregister)
	})
	t.Run("another replica is lost", func(t *testing.T) {
		x := start(t)
		x.set("", metadata.HealingLostPercent, "50")
		x.fence(2, true)
		x.catchUp()
		x.run(timeout)
		x.expect("[1 2 4]+", "replica-out-of-sync broker-down")
		x.run(1)
		x.catchUp()
		x.run(1)
		x.expect("[1 5 4]", "broker-empty broker-empty")
	})
	t.Run("the incomplete copy is the last", func(t *testing.T) {
		x := start(t)
		for _, n := range on(4, 2, 1) {
			x.fence(n, true)
		}
		x.run(2 * timeout)
		x.expect("[1 2 4]+", "too-many-down no-leader paused paused paused paused")
	})
	t.Run("the copy stalls", func(t *testing.T) {
		x := start(t)
		x.run(2 * timeout)
		x.expect("[1 2 4]+", WaitStalled)
	})
	t.Run("an operator cancels", func(t *testing.T) {
		x := start(t)
		x.reassign(event.Reassignment{Cancel: true})
		x.run(timeout)
		x.expect("[1 2 3]", WaitOperator)
		x.run(1)
		x.expect("[1 2 4]+", "")
	})
	t.Run("an operator redirects", func(t *testing.T) {
		x := start(t)
		x.reassign(event.Reassignment{Replicas: on(1, 3, 6)})
		x.run(3 * timeout)
		x.expect("[1 3 6]", WaitOperator)
	})
}

func TestLostVoter(t *testing.T) {
	x := newCluster(t, "abcac", on(1, 2))
	x.voters = on(1, 2, 3)
	x.fence(3, true)
	x.run(timeout + 1)
	x.failOver()
	x.run(timeout)
	if !slices.Equal(x.voters, on(1, 2, 5)) {
		t.Errorf("the voters are %v", x.voters)
	}
	x.fence(4, true)
	x.fence(5, true)
	x.run(2 * timeout)
	x.expect("[1 2]", "no-spare-voter broker-empty broker-empty broker-empty")
}

// With four voters of which one is lost and one hangs, the quorum could not commit the removal of either.
func TestLostVoter_SpareHangsWhileIdle(t *testing.T) {
	x := newCluster(t, "aaaaa", on(1, 2))
	x.voters = on(1, 2, 3)
	x.fence(3, true)
	x.run(timeout - 1)
	x.ends = map[event.NodeID]int64{4: x.im.Offset() + 1}
	x.run(3)
	x.expectVoters(1, 2, 3)
	x.stuck = 4
	x.run(3)
	x.expectVoters(1, 2, 5)
}

func TestLostBrokers_FinishedCopyCountsOnce(t *testing.T) {
	x := newCluster(t, "aaaaa", on(1, 2, 3), on(1, 2, 5))
	x.set("", metadata.HealingLostPercent, "100")
	x.other[4], x.other[5] = 83, 84 // They have room for two more replicas, and for none.
	x.fence(3, true)
	x.run(timeout + 1)
	x.fence(2, true)
	x.catchUp()
	x.other[4]++ // The first copy is complete, but its move waits for broker 2.
	x.run(timeout + 1)
	x.expect("[1 2 4]+[1 4 5]+", "replica-out-of-sync no-space")
}

func TestFillingDisk(t *testing.T) {
	x := newCluster(t, "abab", slices.Repeat([][]event.NodeID{on(1, 2)}, 8)...)
	x.other[1], x.other[3] = 81, 77
	x.run(timeout)
	x.expect(strings.Repeat("[1 2]", 8), "")
	x.other[1] = 82 // 90% with its replicas; broker 4 has room, but is in the rack of broker 2
	x.run(1)
	x.expect(strings.Repeat("[3 2]+", 3)+strings.Repeat("[1 2]", 5), WaitNoSpace)
	x.other[3] = 50
	for range 3 * timeout {
		x.catchUp()
		x.run(1)
	}
	x.expect(strings.Repeat("[3 2]", 5)+strings.Repeat("[1 2]", 3), "")
}

// The brokers of a development cluster share one file system.
func TestFillingDisk_AllBrokers(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.other = map[event.NodeID]int64{1: 91, 2: 91, 3: 91}
	x.run(3 * timeout)
	x.expect("[1 2 3]", "no-space no-space no-space")
	if len(x.log) != 3 {
		t.Errorf("logged %q", x.log)
	}
}

func TestSlowDisk_CatchingUp(t *testing.T) {
	for name, begin := range map[string]func(x *cluster){
		"a new replica": func(x *cluster) { x.reassign(event.Reassignment{Replicas: on(1, 2, 4)}) },
		"a restart": func(x *cluster) {
			x.set("", metadata.ReplacementTimeout, "900000")
			x.fence(4, true)
			x.fence(4, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaaa", on(1, 2, 3), on(1, 2, 4))
			begin(x)
			x.flush[4] = 200 * event.Millisecond
			x.run(60)
			x.catchUp()
			x.run(10)
			if x.im.Broker(4).Slow {
				t.Fatal("the broker is demoted for catching up")
			}
			x.run(10)
			if !x.im.Broker(4).Slow {
				t.Fatal("the broker is still slow, but not demoted")
			}
			x.set("", metadata.HealingSlowFlush, "0")
			x.run(1)
			if x.im.Broker(4).Slow {
				t.Error("demotion is disabled, but the broker is not restored")
			}
		})
	}
}

// A slow disk makes its broker lag. That must not pass for catching up, however recently the broker has started.
func TestSlowDisk_LagsAfterBeingInSync(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.set("", metadata.ReplacementTimeout, "900000")
	x.run(1)
	x.flush[3] = 200 * event.Millisecond
	x.fence(3, true) // This takes it out of the ISR, and keeps its registration.
	x.fence(3, false)
	x.run(20)
	if p := x.im.TopicNamed("t").Partition(0); slices.Contains(p.ISR, 3) || !x.im.Broker(3).Slow {
		t.Errorf("got the ISR %v and slow=%t, want broker 3 lagging and demoted", p.ISR, x.im.Broker(3).Slow)
	}
}

func TestSlowDisk_IdlePeers(t *testing.T) {
	for name, c := range map[string]struct {
		last event.Time // the last flush of the idle brokers
		idle []event.NodeID
	}{
		"their last flush hung": {10 * event.Second, on(4, 5)},
		"all others are idle":   {event.Millisecond, on(2, 3, 4, 5)},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaaaa", on(1, 2, 3))
			for _, latency := range []event.Time{c.last, noFlush} {
				for _, n := range c.idle {
					x.flush[n] = latency
				}
				x.run(1)
			}
			x.flush[1] = 200 * event.Millisecond
			x.run(30)
			if !x.im.Broker(1).Slow {
				t.Error("the slow broker is not demoted")
			}
		})
	}
}

func TestMaintenance_IsOffForAClockBefore1970(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	runPass(x.healer, Input{
		Now: x.now, WallMs: -1000, Image: x.im, Settings: x.settings, Outages: &x.outages, Quorum: x,
	}, &event.Buf{})
	if pause := x.healer.Status().Paused; pause.Kind != "" {
		t.Errorf("self-healing is paused: %+v", pause)
	}
}

func TestSlowDisk(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	slowFor := func() (seconds int) {
		for ; x.im.Broker(1).Slow; seconds++ {
			x.run(1)
		}
		return seconds
	}
	x.flush = map[event.NodeID]event.Time{1: 200 * event.Millisecond, 2: 30 * event.Millisecond}
	x.run(60)
	x.expect("[1 2 3]", "")
	x.flush[2] = 0
	x.run(20)
	x.expect("[1 2 3]", event.WaitSlowDisk)
	x.apply(x.c.Rebalance(x.im, x.im, controller.Links{}, 10)...)
	if p := x.im.TopicNamed("t").Partition(0); p.Leader != 2 {
		t.Fatalf("got %+v", p)
	}
	x.flush[1] = 0
	first := slowFor()
	x.flush[1] = 200 * event.Millisecond
	x.run(20)
	x.flush[1] = 0
	if second := slowFor(); first != 60 || second != 120 {
		t.Errorf("the broker stayed demoted for %d s and then for %d s", first, second)
	}
}

func TestBalance(t *testing.T) {
	x := newCluster(t, "aaaa", slices.Repeat([][]event.NodeID{on(1, 2)}, 40)...)
	x.run(320)
	x.expect(strings.Repeat("[1 2]", 40), "")
	x.set("", metadata.AutoBalanceEnable, "true")
	x.set("", metadata.AutoBalanceInterval, "10000")
	for range 100 {
		x.run(1)
		x.catchUp()
	}
	actions, replicas, leaders := x.healer.Actions(), map[event.NodeID]int{}, map[event.NodeID]int{}
	for p := range x.im.TopicNamed("t").Partitions() {
		leaders[p.Replicas[0]]++
		for _, n := range p.Replicas {
			replicas[n]++
		}
	}
	for _, n := range on(1, 2, 3, 4) {
		if replicas[n] < 16 || replicas[n] > 24 || leaders[n] < 8 || leaders[n] > 12 {
			t.Errorf("broker %d has %d replicas and %d leaders", n, replicas[n], leaders[n])
		}
	}
	x.run(100)
	if x.healer.Actions() != actions {
		t.Error("a balanced cluster keeps moving")
	}
}

// BenchmarkRun times a pass over 100,000 partitions on 30 brokers, which must stay far below a broker's session.
func BenchmarkRun(b *testing.B) {
	x := newCluster(b, strings.Repeat("abc", 10), on(1, 2, 3))
	x.c = controller.New(controller.Config{
		Settings: x.settings, Rand: rand.New(2), MaxBytes: 1 << 30, MaxPartitions: 1 << 20, MaxTopics: 10,
	})
	records, _ := x.c.CreateTopics(x.im,
		&event.CreateTopics{Topics: []event.CreateTopic{{Name: "large", Partitions: 100_000, Replicas: 3}}})
	x.apply(records...)
	in := Input{Now: x.now, Image: x.im, Settings: x.settings, Outages: &x.outages, Quorum: x}
	for _, fullDisks := range []event.NodeID{0, 1, 29, 30} {
		b.Run(fmt.Sprint(fullDisks, " full disks"), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				h, large := New(x.c, 0), x.im.TopicNamed("large")
				for broker := range x.im.Brokers() {
					disk := event.DiskLoad{Stores: broker.Directories[1:], Size: 100e9, Free: 50e9}
					if broker.Node <= fullDisks {
						disk.Free = 9e9
					}
					h.Report(x.now, broker, &event.LoadReport{Disks: []event.DiskLoad{disk}})
				}
				for p := range large.Partitions() {
					h.loads[large.TP(p.Number)] = event.PartitionLoad{Bytes: 8e6}
				}
				b.StartTimer()
				runPass(h, in, &event.Buf{})
			}
		})
	}
}
