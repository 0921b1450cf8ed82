package controller

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/seeds"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// walk is a cluster under random failures, with a model of the data that each replica really has.
type walk struct {
	*rapid.T
	c  *Controller
	im *metadata.Image
	// staticSettings deliberately differ between brokers.
	staticSettings map[event.NodeID]*metadata.Settings
	next           byte // for incarnations and directories
	data           map[event.TP]*data
	wiped          event.NodeID // the broker that lost its directory in this step, or 0
}

// data counts a partition's commits and how many of them each replica has; -1 means that its data is lost.
type data struct {
	committed int
	has       map[event.NodeID]int
}

const walkBrokers = 4

func newWalk(t *rapid.T) *walk {
	w := &walk{
		T: t, c: controller(), im: metadata.New(event.UUID{1}), staticSettings: map[event.NodeID]*metadata.Settings{},
		data: map[event.TP]*data{},
	}
	for n := event.NodeID(1); n <= walkBrokers; n++ {
		w.staticSettings[n] = settings(event.ConfigEntry{
			Key: "min.insync.replicas", Value: strconv.Itoa(rapid.IntRange(1, 3).Draw(t, "static min ISR")),
		})
		w.register(n, true, false)
	}
	w.c.cfg.Settings = w.staticSettings[1]
	records, reply := w.c.CreateTopics(w.im, &event.CreateTopics{Topics: []event.CreateTopic{
		{
			Name: "three", Partitions: -1, Replicas: -1,
			Assignment: assignment([]event.NodeID{1, 2, 3}, []event.NodeID{3, 4, 1}),
		},
		{Name: "two", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{1, 2})},
		{Name: "one", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{4})},
	}})
	for _, r := range reply.Topics {
		if r.Code != event.CodeNone {
			t.Fatalf("%+v", r)
		}
	}
	w.commit(records)
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			w.data[event.TP{Topic: topic.ID, Partition: p.Number}] = &data{has: map[event.NodeID]int{}}
		}
	}
	return w
}

// commit encodes, decodes and applies records.
func (w *walk) commit(records []metadata.Record) {
	read := make([]metadata.Record, len(records))
	for i, r := range records {
		var err error
		read[i], err = metadata.Decode(metadata.Append(nil, r))
		if err != nil {
			w.Fatal(err)
		}
	}
	w.im = Draft(w.im, read)
}

// commitPrefix sometimes commits only a prefix of records, as in a controller failover, and reports whether it did.
func (w *walk) commitPrefix(records []metadata.Record) bool {
	n := len(records)
	if rapid.IntRange(0, 3).Draw(w.T, "failover") == 0 {
		n = rapid.IntRange(0, n).Draw(w.T, "after record")
	}
	w.commit(records[:n])
	return n < len(records)
}

// register restarts a broker, with a new directory if wiped.
func (w *walk) register(n event.NodeID, wiped, interrupted bool) {
	w.next++
	r := &event.RegisterBroker{
		Broker: n, Incarnation: event.UUID{w.next}, Directories: []event.UUID{{0xd, w.next}},
		Previous: lastBrokerEpoch(w.im, n),
	}
	if old := w.im.Broker(n); old != nil && !wiped {
		r.Directories = old.Directories
	}
	for again := true; again; {
		records, reply := w.c.Register(w.im, r)
		if reply.Code != event.CodeNone {
			w.Fatalf("broker %d: %+v", n, reply)
		}
		again = interrupted && w.commitPrefix(records)
		if !interrupted {
			w.commit(records)
		}
	}
	if records, _ := w.c.Register(w.im, r); len(records) != 0 {
		w.Fatalf("repeated registration of broker %d: got %d records, want 0", n, len(records))
	}
}

func (w *walk) drawBroker(of string, may func(*metadata.Broker) bool) event.NodeID {
	var nodes []event.NodeID
	for b := range w.im.Brokers() {
		if may(b) {
			nodes = append(nodes, b.Node)
		}
	}
	if len(nodes) == 0 {
		return 0
	}
	return rapid.SampledFrom(nodes).Draw(w.T, of)
}

func fenced(b *metadata.Broker) bool { return b.Fenced }

// step executes one random step.
func (w *walk) step() {
	switch rapid.IntRange(0, 14).Draw(w.T, "step") {
	case 0, 1:
		if n := w.drawBroker("fenced", (*metadata.Broker).IsActive); n != 0 {
			w.commitPrefix(w.c.Fence(w.im, n, true))
		}
	case 2, 3:
		if n := w.drawBroker("unfenced", fenced); n != 0 {
			w.commitPrefix(w.c.Fence(w.im, n, false))
		}
	case 4:
		if n := w.drawBroker("restarted", func(*metadata.Broker) bool { return true }); n != 0 {
			w.register(n, false, true)
		}
	case 5:
		w.wipe()
	case 6:
		w.configure()
	case 7, 8, 9:
		w.reassign()
	case 10:
		if n := w.drawBroker("shutting down", (*metadata.Broker).IsActive); n != 0 {
			w.commitPrefix(w.c.BeginControlledShutdown(w.im, n))
		}
	case 11:
		records, _ := w.c.ElectLeaders(w.im, &event.ElectLeaders{All: true})
		w.commit(append(records, w.c.CompleteReassignments(Draft(w.im, records))...))
	case 12:
		w.leaveISR()
	default:
		w.runLeaders()
	}
}

// leaveISR makes a replica report data loss and leave the ISR.
func (w *walk) leaveISR() {
	tp := event.TP{Topic: w.im.TopicNamed("three").ID, Partition: int32(rapid.IntRange(0, 1).Draw(w.T, "damaged"))}
	_, p := w.im.Partition(tp)
	n := rapid.SampledFrom(p.Replicas).Draw(w.T, "where")
	q := event.ISRProposal{TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, m := range except(p.ISR, []event.NodeID{n}) {
		q.ISR = append(q.ISR, event.ISRMember{Node: m, BrokerEpoch: -1})
	}
	b := w.im.Broker(n)
	if !b.IsActive() || p.Leader == metadata.NoLeader {
		return
	}
	records, reply := w.c.AlterPartition(w.im, &event.AlterPartition{
		Broker: n, Epoch: b.Epoch, Partitions: []event.ISRProposal{q},
	})
	w.commit(records)
	if reply.Codes[0] == event.CodeNone {
		w.data[tp].has[n] = -1
	}
}

// reassign starts or cancels a random reassignment.
func (w *walk) reassign() {
	r := event.Reassignment{PartitionNamed: rapid.SampledFrom([]event.PartitionNamed{
		{Name: "three"}, {Name: "three", Partition: 1}, {Name: "two"}, {Name: "one"},
	}).Draw(w.T, "moved")}
	r.Cancel = rapid.IntRange(0, 3).Draw(w.T, "cancel") == 0
	if !r.Cancel {
		r.Replicas = rapid.Permutation([]event.NodeID{1, 2, 3, 4}).Draw(w.T,
			"to")[:rapid.IntRange(1, walkBrokers).Draw(w.T, "replicas")]
	}
	old := w.im.TopicNamed(r.Name).Partition(r.Partition)
	records, reply := w.c.AlterPartitionReassignments(w.im, &event.AlterPartitionReassignments{
		Partitions: []event.Reassignment{r},
	})
	w.commit(records)
	if rapid.Bool().Draw(w.T, "verified") {
		w.commit(verifyRemovals(w.im))
	}
	if r.Cancel {
		r.Replicas = originalReplicas(old)
	}
	p := w.im.TopicNamed(r.Name).Partition(r.Partition)
	switch decided := reply.Partitions[0]; {
	case decided.Code != event.CodeNone:
		if len(records) > 0 || decided.Reason == "" {
			w.Fatalf("%+v was rejected with %+v and %d records, want a reason and no records", r, decided, len(records))
		}
	case !slices.Equal(except(p.Replicas, p.Removing), r.Replicas):
		w.Fatalf("%+v produced %+v from %+v", r, *p, *old)
	}
}

// recoverAll restarts every broker and lets all replicas catch up.
func (w *walk) recoverAll() {
	for n := event.NodeID(1); n <= walkBrokers; n++ {
		w.register(n, false, false)
	}
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			if w.im.Broker(p.Leader).IsActive() {
				w.propose(event.TP{Topic: topic.ID, Partition: p.Number}, p, true)
			}
		}
	}
}

// wipe restarts a fenced broker with an empty directory, sometimes unregistering it first.
func (w *walk) wipe() {
	n := w.drawBroker("wiped", fenced)
	if n == 0 {
		return
	}
	if rapid.Bool().Draw(w.T, "unregistered") {
		records, reply := w.c.UnregisterBroker(w.im, &event.UnregisterBroker{Broker: n})
		if reply.Code != event.CodeNone {
			return
		}
		w.commit(records)
	}
	for _, d := range w.data {
		d.has[n] = -1
	}
	w.wiped = n
	w.register(n, true, true)
}

func (w *walk) configure() {
	r := rapid.SampledFrom([]event.ConfigAlteration{
		{Type: event.ResourceTopic, Name: "three"}, {Type: event.ResourceTopic, Name: "two"},
		{Type: event.ResourceBroker}, {Type: event.ResourceBroker, Name: "2"},
	}).Draw(w.T, "resource")
	r.Ops = []event.ConfigOp{unset("min.insync.replicas")}
	if n := rapid.IntRange(0, 3).Draw(w.T, "m"); n > 0 {
		r.Ops = []event.ConfigOp{set("min.insync.replicas", strconv.Itoa(n))}
	}
	records, _ := w.c.AlterConfigs(w.im, &event.AlterConfigs{Resources: []event.ConfigAlteration{r}})
	w.commit(records)
}

// runLeaders lets random leaders commit, if their ISR is large enough, and propose a new ISR.
func (w *walk) runLeaders() {
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			tp := event.TP{Topic: topic.ID, Partition: p.Number}
			if !w.im.Broker(p.Leader).IsActive() || !rapid.Bool().Draw(w.T, "leads") {
				continue
			}
			d := w.data[tp]
			if len(p.ISR) >= w.minISR(tp, p.Leader) {
				d.committed++
				for _, n := range p.ISR {
					d.has[n] = d.committed
				}
			}
			w.propose(tp, p, false)
		}
	}
}

// propose catches up some or all active replicas and proposes them as the ISR.
func (w *walk) propose(tp event.TP, p *metadata.Partition, all bool) {
	q := event.ISRProposal{TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, n := range p.Replicas {
		if b := w.im.Broker(n); b.IsActive() && (n == p.Leader || all || rapid.Bool().Draw(w.T, "in sync")) {
			q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: b.Epoch})
			w.data[tp].has[n] = w.data[tp].has[p.Leader]
		}
	}
	req := &event.AlterPartition{
		Broker: p.Leader, Epoch: w.im.Broker(p.Leader).Epoch, Partitions: []event.ISRProposal{q},
	}
	records, reply := w.c.AlterPartition(w.im, req)
	if reply.Code != event.CodeNone || reply.Codes[0] != event.CodeNone {
		w.Fatalf("%+v: got %+v, want success; partition %+v", req, reply, p)
	}
	w.commit(records)
}

// minISR returns the value that n would use as leader, from dynamic and static configuration.
func (w *walk) minISR(tp event.TP, n event.NodeID) int {
	a, _ := w.im.Assignment(tp, w.staticSettings[n].At(w.im, n))
	return min(int(a.Limits.MinInsyncReplicas), len(a.Replicas))
}

// check validates every partition against its previous state and the data model.
func (w *walk) check(old *metadata.Image) {
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			tp := event.TP{Topic: topic.ID, Partition: p.Number}
			_, old := old.Partition(tp)
			d, holders := w.data[tp], slices.Concat(p.ISR, p.ELR)
			fail := func(reason string) {
				w.Helper()
				w.Fatalf("%s-%d %s:\n%+v\nwas %+v\n%+v", topic.Name, p.Number, reason, *p, *old, *d)
			}
			for _, n := range except(old.Replicas, p.Replicas) {
				d.has[n] = -1 // a removed replica deletes its data
			}
			lost := except(slices.Concat(old.ISR, old.ELR), slices.Concat(p.Replicas, []event.NodeID{w.wiped}))
			if len(lost) > 0 && len(p.ISR) < w.im.MinISR().Of(topic, p) {
				fail("lost an electable replica while below min ISR")
			}
			removed, copied := except(originalReplicas(old), p.Replicas), intersect(old.Adding, p.ISR)
			if len(removed) > len(copied) && len(except(p.Replicas, p.ISR)) > 0 {
				fail("lost an original replica without a new one in sync, while a remaining one is out of sync")
			}
			for _, n := range holders {
				if d.has[n] != d.committed {
					fail("has an electable replica that lacks committed records")
				}
				if len(p.ELR) > 0 && len(p.ISR) >= w.minISR(tp, n) {
					fail("has an ELR but can commit without it")
				}
			}
			anyActive := slices.ContainsFunc(holders, func(n event.NodeID) bool { return w.im.Broker(n).IsActive() })
			if leads := w.im.Broker(p.Leader).IsActive(); leads != anyActive {
				fail("must have an active leader exactly when an electable replica is active")
			}
			if p.Leader != metadata.NoLeader && !slices.Contains(p.ISR, p.Leader) {
				fail("has a leader outside the ISR")
			}
			if others := without(slices.Concat(old.ISR, old.ELR), w.wiped); len(p.ISR) == 0 && len(others) > 0 {
				fail("has an empty ISR although a complete replica exists")
			}
			if p.LeaderEpoch < old.LeaderEpoch || p.PartitionEpoch < old.PartitionEpoch ||
				p.Leader != old.Leader && p.LeaderEpoch == old.LeaderEpoch {
				fail("has a stale epoch")
			}
			if b := w.im.Broker(p.Leader); b.IsActive() && p.LeaderBrokerEpoch != b.Epoch {
				fail("has a leader epoch granted to an earlier incarnation")
			}
		}
	}
}

// C-7, C-8, C-9, C-10, C-12: every electable replica has all committed records under broker, disk and controller
// failures, config changes and reassignments. Every reassignment eventually completes.
func TestRandomWalk_LeadersHaveAllCommittedRecords(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		w := newWalk(t)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			old := w.im
			w.wiped = 0
			w.step()
			w.check(old)
		}
		old := w.im
		w.wiped = 0
		w.recoverAll()
		w.check(old)
		for _, next := range []func(*metadata.Image) []metadata.Record{
			confirmHandovers, verifyRemovals, confirmHandovers, verifyRemovals,
		} {
			old = w.im
			w.commit(next(w.im))
			w.check(old)
		}
		for topic := range w.im.Topics() {
			for p := range topic.Partitions() {
				if p.IsReassigning() && p.Leader != metadata.NoLeader {
					t.Fatalf("all brokers are active, but %s-%d is still being reassigned: %+v",
						topic.Name, p.Number, *p)
				}
			}
		}
	})
}
