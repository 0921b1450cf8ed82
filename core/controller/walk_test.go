package controller

import (
	"slices"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"pgregory.net/rapid"
)

// walk is a cluster whose brokers come, go and lose their disks, together with what each of them really has of each partition.
type walk struct {
	*rapid.T
	c  *Controller
	im *metadata.Image
	// files are the settings that the brokers were started with: not the same ones.
	files map[event.NodeID]*metadata.Settings
	next  byte // for incarnations and directories
	data  map[event.TP]*data
	gone  event.NodeID // who lost his directory, or was forgotten, in this step; 0 for nobody
}

// data counts commits of a partition, and how many of them each replica has; a lost directory has -1.
type data struct {
	committed int
	has       map[event.NodeID]int
}

const walkers = 4

func newWalk(t *rapid.T) *walk {
	w := &walk{T: t, c: controller(), im: metadata.New(event.UUID{1}), files: map[event.NodeID]*metadata.Settings{}, data: map[event.TP]*data{}}
	for n := event.NodeID(1); n <= walkers; n++ {
		w.files[n] = settings(event.ConfigEntry{Key: "min.insync.replicas", Value: strconv.Itoa(rapid.IntRange(1, 3).Draw(t, "in its file"))})
		w.register(n, true, false)
	}
	w.c.cfg.Settings = w.files[1]
	records, reply := w.c.CreateTopics(w.im, &event.CreateTopics{Topics: []event.CreateTopic{
		{Name: "three", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{1, 2, 3}, []event.NodeID{3, 4, 1})},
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

// commit applies records as another broker reads them.
func (w *walk) commit(records []metadata.Record) {
	read := make([]metadata.Record, len(records))
	for i, r := range records {
		var err error
		if read[i], err = metadata.Decode(metadata.Append(nil, r)); err != nil {
			w.Fatal(err)
		}
	}
	w.im = Draft(w.im, read)
}

// cut commits the first batches of a decision: then another controller takes over.
func (w *walk) cut(records []metadata.Record) bool {
	n := len(records)
	if rapid.IntRange(0, 3).Draw(w.T, "taken over") == 0 {
		n = rapid.IntRange(0, n).Draw(w.T, "behind record")
	}
	w.commit(records[:n])
	return n < len(records)
}

// register starts a broker again, on its directory or on a new one.
func (w *walk) register(n event.NodeID, wiped, interrupted bool) {
	w.next++
	r := &event.RegisterBroker{Broker: n, Incarnation: event.UUID{w.next}, Directories: []event.UUID{{0xd, w.next}}, Previous: heard(w.im, n)}
	if old := w.im.Broker(n); old != nil && !wiped {
		r.Directories = old.Directories
	}
	for again := true; again; {
		records, reply := w.c.Register(w.im, r)
		if reply.Code != event.CodeNone {
			w.Fatalf("broker %d: %+v", n, reply)
		}
		again = interrupted && w.cut(records)
		if !interrupted {
			w.commit(records)
		}
	}
	if records, _ := w.c.Register(w.im, r); len(records) != 0 {
		w.Fatalf("registered again, broker %d gets %d records", n, len(records))
	}
}

func (w *walk) node(of string, may func(*metadata.Broker) bool) event.NodeID {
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

// step does one thing.
func (w *walk) step() {
	switch rapid.IntRange(0, 14).Draw(w.T, "step") {
	case 0, 1:
		if n := w.node("fenced", up); n != 0 {
			w.cut(w.c.Fence(w.im, n, true))
		}
	case 2, 3:
		if n := w.node("unfenced", fenced); n != 0 {
			w.cut(w.c.Fence(w.im, n, false))
		}
	case 4:
		if n := w.node("restarted", func(*metadata.Broker) bool { return true }); n != 0 {
			w.register(n, false, true)
		}
	case 5:
		w.wipe()
	case 6:
		w.configure()
	case 7, 8, 9:
		w.move()
	case 10:
		if n := w.node("dismissed", up); n != 0 {
			w.cut(w.c.Dismiss(w.im, n))
		}
	case 11:
		records, _ := w.c.ElectLeaders(w.im, &event.ElectLeaders{All: true})
		w.commit(append(records, w.c.Arrivals(Draft(w.im, records))...))
	case 12:
		w.resign()
	default:
		w.lead()
	}
}

// resign has a replica lose a part of what it had, and say so.
func (w *walk) resign() {
	tp := event.TP{Topic: w.im.TopicNamed("three").ID, Partition: int32(rapid.IntRange(0, 1).Draw(w.T, "harmed"))}
	_, p := w.im.Partition(tp)
	n := rapid.SampledFrom(p.Replicas).Draw(w.T, "where")
	q := event.ISRProposal{TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, m := range except(p.ISR, []event.NodeID{n}) {
		q.ISR = append(q.ISR, event.ISRMember{Node: m, BrokerEpoch: -1})
	}
	b := w.im.Broker(n)
	if !up(b) || p.Leader == metadata.NoLeader {
		return
	}
	records, reply := w.c.AlterPartition(w.im, &event.AlterPartition{Broker: n, Epoch: b.Epoch, Partitions: []event.ISRProposal{q}})
	if w.commit(records); reply.Codes[0] == event.CodeNone {
		w.data[tp].has[n] = -1
	}
}

// move sends a partition to any brokers, or gives its move up.
func (w *walk) move() {
	r := event.Reassignment{PartitionNamed: rapid.SampledFrom([]event.PartitionNamed{
		{Name: "three"}, {Name: "three", Partition: 1}, {Name: "two"}, {Name: "one"},
	}).Draw(w.T, "moved")}
	if r.Cancel = rapid.IntRange(0, 3).Draw(w.T, "given up") == 0; !r.Cancel {
		r.Replicas = rapid.Permutation([]event.NodeID{1, 2, 3, 4}).Draw(w.T, "to")[:rapid.IntRange(1, walkers).Draw(w.T, "replicas")]
	}
	was := w.im.TopicNamed(r.Name).Partition(r.Partition)
	records, reply := w.c.AlterPartitionReassignments(w.im, &event.AlterPartitionReassignments{Partitions: []event.Reassignment{r}})
	w.commit(records)
	if r.Cancel {
		r.Replicas = home(was)
	}
	p := w.im.TopicNamed(r.Name).Partition(r.Partition)
	switch decided := reply.Partitions[0]; {
	case decided.Code != event.CodeNone:
		if len(records) > 0 || decided.Reason == "" {
			w.Fatalf("%+v is refused with %+v and %d records", r, decided, len(records))
		}
	case !slices.Equal(except(p.Replicas, p.Removing), r.Replicas):
		w.Fatalf("%+v makes %+v of %+v", r, *p, *was)
	}
}

// rest has everybody come back and catch up.
func (w *walk) rest() {
	for n := event.NodeID(1); n <= walkers; n++ {
		w.register(n, false, false)
	}
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			if up(w.im.Broker(p.Leader)) {
				w.propose(event.TP{Topic: topic.ID, Partition: p.Number}, p, true)
			}
		}
	}
}

// wipe takes a broker's directory away: it comes back without, or is forgotten and perhaps comes back then.
func (w *walk) wipe() {
	n := w.node("wiped", fenced)
	if n == 0 {
		return
	}
	if rapid.Bool().Draw(w.T, "forgotten") {
		records, reply := w.c.UnregisterBroker(w.im, &event.UnregisterBroker{Broker: n})
		if reply.Code != event.CodeNone {
			return
		}
		w.commit(records)
	}
	for _, d := range w.data {
		d.has[n] = -1
	}
	w.gone = n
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

// lead has the leaders commit something, if they may, and one of them propose another in-sync set.
func (w *walk) lead() {
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			tp := event.TP{Topic: topic.ID, Partition: p.Number}
			if !up(w.im.Broker(p.Leader)) || !rapid.Bool().Draw(w.T, "leads") {
				continue
			}
			d := w.data[tp]
			if len(p.ISR) >= w.m(tp, p.Leader) {
				d.committed++
				for _, n := range p.ISR {
					d.has[n] = d.committed
				}
			}
			w.propose(tp, p, false)
		}
	}
}

// propose has a leader propose any set of replicas that are up, or all of them, each of which has caught up with it.
func (w *walk) propose(tp event.TP, p *metadata.Partition, all bool) {
	q := event.ISRProposal{TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, n := range p.Replicas {
		if b := w.im.Broker(n); up(b) && (n == p.Leader || all || rapid.Bool().Draw(w.T, "in sync")) {
			q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: b.Epoch})
			w.data[tp].has[n] = w.data[tp].has[p.Leader]
		}
	}
	req := &event.AlterPartition{Broker: p.Leader, Epoch: w.im.Broker(p.Leader).Epoch, Partitions: []event.ISRProposal{q}}
	records, reply := w.c.AlterPartition(w.im, req)
	if reply.Code != event.CodeNone || reply.Codes[0] != event.CodeNone {
		w.Fatalf("%+v is answered with %+v; the partition is %+v", req, reply, p)
	}
	w.commit(records)
}

// m is how many replicas n wants in sync before it commits anything, if it leads: as the log has it, and its file.
func (w *walk) m(tp event.TP, n event.NodeID) int {
	a, _ := w.im.Assignment(tp, w.files[n].At(w.im, n))
	return min(int(a.Limits.MinInsyncReplicas), len(a.Replicas))
}

// check compares every partition with how it was, and with what the replicas really have.
func (w *walk) check(old *metadata.Image) {
	for topic := range w.im.Topics() {
		for p := range topic.Partitions() {
			tp := event.TP{Topic: topic.ID, Partition: p.Number}
			_, was := old.Partition(tp)
			d, holders := w.data[tp], slices.Concat(p.ISR, p.ELR)
			fail := func(reason string) {
				w.Helper()
				w.Fatalf("%s-%d %s:\n%+v\nwas %+v\n%+v", topic.Name, p.Number, reason, *p, *was, *d)
			}
			for _, n := range except(was.Replicas, p.Replicas) {
				d.has[n] = -1 // it has deleted what it had
			}
			if lost := except(slices.Concat(was.ISR, was.ELR), slices.Concat(p.Replicas, []event.NodeID{w.gone})); len(lost) > 0 && len(p.ISR) < w.im.MinISR().Of(topic, p) {
				fail("was taken from those that have it, and too few others are in sync")
			}
			if len(except(home(was), p.Replicas)) > 0 && len(except(p.Replicas, p.ISR)) > 0 {
				fail("has left brokers before all others were in sync")
			}
			for _, n := range holders {
				if d.has[n] != d.committed {
					fail("may be led by one who lacks records")
				}
				if len(p.ELR) > 0 && len(p.ISR) >= w.m(tp, n) {
					fail("has eligible leaders, and would commit without them")
				}
			}
			someone := slices.ContainsFunc(holders, func(n event.NodeID) bool { return up(w.im.Broker(n)) })
			if leads := up(w.im.Broker(p.Leader)); leads != someone {
				fail("has a leader who is not up, or none although one could lead")
			}
			if p.Leader != metadata.NoLeader && !slices.Contains(p.ISR, p.Leader) {
				fail("is led by one who is not in sync")
			}
			if others := without(slices.Concat(was.ISR, was.ELR), w.gone); len(p.ISR) == 0 && len(others) > 0 {
				fail("is given up")
			}
			if p.LeaderEpoch < was.LeaderEpoch || p.PartitionEpoch < was.PartitionEpoch || p.Leader != was.Leader && p.LeaderEpoch == was.LeaderEpoch {
				fail("has an epoch of before")
			}
			if b := w.im.Broker(p.Leader); up(b) && p.LeaderBrokerEpoch != b.Epoch {
				fail("is led in an epoch of an earlier registration")
			}
		}
	}
}

// C-7, C-8, C-9, C-10, C-12: whoever may lead has everything that was ever committed, whatever happens to brokers, disks, controllers and
// configurations, and wherever partitions are moved. And each move ends.
func TestWalk_NobodyLeadsWhoLacksWhatIsCommitted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWalk(t)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			old := w.im
			w.gone = 0
			w.step()
			w.check(old)
		}
		old := w.im
		w.gone = 0
		w.rest()
		w.check(old)
		for topic := range w.im.Topics() {
			for p := range topic.Partitions() {
				if p.Reassigned() && p.Leader != metadata.NoLeader {
					t.Fatalf("everybody is there, and %s-%d is still on its way: %+v", topic.Name, p.Number, *p)
				}
			}
		}
	})
}
