package active_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// newConfig returns the configuration of broker 1 of three.
func newConfig() active.Config {
	settings, err := metadata.NewSettings(nil, 1<<20)
	if err != nil {
		panic(err)
	}
	return active.Config{
		Decisions: controller.Config{
			Node: 1, Voters: 3, Settings: settings, Rand: rand.New(1), MaxBytes: 64 << 10, MaxPartitions: 100,
			MaxTopics: 10,
		},
		ErrorRand:         rand.New(2),
		ChangesPerStep:    100,
		HeartbeatInterval: 500 * event.Millisecond,
		SessionTimeout:    1500 * event.Millisecond,
		FetchTimeout:      event.Second,
	}
}

// voterID identifies broker n with the given disk. Its first disk is 0.
func voterID(n event.NodeID, disk byte) event.VoterID {
	return event.VoterID{Node: n, Directory: event.UUID{0xd, byte(n), disk}}
}

// registration returns the request of a new process of broker n, which has one shard and has applied im.
func registration(im *metadata.Image, n event.NodeID, disk byte) *event.RegisterBroker {
	req := &event.RegisterBroker{
		Broker: n, Endpoints: []event.Endpoint{{Host: "h", Port: 1}},
		Directories: []event.UUID{voterID(n, disk).Directory, {0xe, byte(n), disk}},
	}
	if b := im.Broker(n); b != nil {
		req.Previous = b.Epoch
	}
	req.Incarnation = event.UUID{byte(n), disk, byte(req.Previous)}
	return req
}

// createTopic returns a request for a topic with one partition.
func createTopic(name string, replicas ...event.NodeID) *event.CreateTopics {
	return &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: name, Partitions: -1, Replicas: -1, Assignment: []event.PartitionAssignment{{Replicas: replicas}},
	}}}
}

// memoryLog implements active.Quorum for broker 1. The test decides when that leads, and when its records commit.
type memoryLog struct {
	leader    event.Leader
	full      bool
	image     *metadata.Image // the committed records
	appended  *metadata.Image // all records
	epochs    []int32         // the epoch of each record
	replicas  []quorum.Replica
	rejoining []event.NodeID
	logf      func(format string, args ...any)
}

// newMemoryLog returns the log of three registered voters without a leader. Topic "a" has one partition on the brokers
// 2, 3 and 1, and broker 2 leads it.
func newMemoryLog() *memoryLog {
	l := &memoryLog{leader: event.Leader{Node: event.NoNode}, logf: func(string, ...any) {}}
	decider, im := controller.New(newConfig().Decisions), metadata.New(event.UUID{1})
	for n := event.NodeID(1); n <= 3; n++ {
		records, _ := decider.Register(im, registration(im, n, 0))
		im = controller.Draft(im, records)
		l.replicas = append(l.replicas, quorum.Replica{ID: voterID(n, 0), IsVoter: true})
	}
	records, _ := decider.CreateTopics(im, createTopic("a", 2, 3, 1))
	l.appended = controller.Draft(im, records)
	l.epochs = make([]int32, l.appended.Offset()+1)
	l.commit()
	return l
}

// elect drops the uncommitted records, and lets broker n append the first record of a new epoch.
func (l *memoryLog) elect(n event.NodeID) {
	l.leader = event.Leader{Node: n, Epoch: l.leader.Epoch + 1}
	l.appended = l.image
	l.epochs = l.epochs[:l.HighWatermark()]
	l.appendRecord(&metadata.NoOpRecord{})
}

// commit makes the image include the whole log.
func (l *memoryLog) commit() { l.image = l.appended }

func (l *memoryLog) appendRecord(r metadata.Record) {
	edit := l.appended.Edit()
	if err := edit.Apply(l.End(), l.leader.Epoch, r); err != nil {
		panic(err)
	}
	l.appended = edit.Image()
	l.epochs = append(l.epochs, l.leader.Epoch)
}

func (l *memoryLog) Append(b record.Batch, _ *event.Buf) bool {
	if l.full {
		return false
	}
	err := record.Walk(b.Records(), b.Count(), func(r *record.Record) error {
		decoded, err := metadata.Decode(r.Value)
		if err != nil {
			return err
		}
		l.appendRecord(decoded)
		l.logf("append %d: %s", l.End()-1, describeRecord(l.appended, decoded))
		return nil
	})
	if err != nil {
		panic(err)
	}
	return true
}

// describeRecord describes the last record of im, by its result if it changes a partition or a broker.
func describeRecord(im *metadata.Image, r metadata.Record) string {
	switch r := r.(type) {
	case *metadata.PartitionChangeRecord:
		t := im.StoredTopic(r.Topic)
		if p := t.Partition(0); p.Handover.Pending {
			return fmt.Sprintf("%s-0 has leader %d, which hands over to %d", t.Name, p.Leader, p.Handover.To)
		}
		if r.AwaitISR {
			return fmt.Sprintf("%s-0 awaits its ISR %v", t.Name, t.Partition(0).ISR)
		}
		return fmt.Sprintf("%s-0 has leader %d and ISR %v", t.Name, t.Partition(0).Leader, t.Partition(0).ISR)
	case *metadata.BrokerRegistrationChangeRecord:
		b := im.Broker(r.Broker)
		return fmt.Sprintf("broker %d: fenced %t, shutting down %t, offline shards %d",
			b.Node, b.Fenced, b.InControlledShutdown, len(b.Offline))
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", r), "*metadata.")
}

func (l *memoryLog) Leads() (int32, bool)            { return l.leader.Epoch, l.leader.Node == 1 }
func (l *memoryLog) Leader() event.Leader            { return l.leader }
func (l *memoryLog) End() int64                      { return int64(len(l.epochs)) }
func (l *memoryLog) HighWatermark() int64            { return l.image.Offset() + 1 }
func (l *memoryLog) RejoiningVoters() []event.NodeID { return l.rejoining }
func (l *memoryLog) Address(n event.NodeID) string   { return fmt.Sprint("h:", n) }

func (l *memoryLog) Committed(epoch int32, end int64) bool {
	return end <= l.HighWatermark() && l.epochs[end-1] == epoch
}

func (l *memoryLog) Replicas() []quorum.Replica {
	var voters, observers []quorum.Replica
	for _, r := range l.replicas {
		if r.IsVoter {
			voters = append(voters, r)
		} else {
			observers = append(observers, r)
		}
	}
	return append(voters, observers...)
}

func (l *memoryLog) Voters() (voters []event.Voter) {
	for _, r := range l.replicas {
		if r.IsVoter {
			voters = append(voters, event.Voter{VoterID: r.ID})
		}
	}
	return voters
}

func (l *memoryLog) AddVoter(v event.Voter, _ *event.Buf) (event.Code, string) {
	l.logf("append %d: add voter %d with disk %d at %s", l.End(), v.Node, v.Directory[2], v.Address)
	l.replica(v.VoterID).IsVoter = true
	l.rejoining = nil
	l.appendRecord(&metadata.NoOpRecord{})
	return event.CodeNone, ""
}

func (l *memoryLog) RemoveVoter(id event.VoterID, rejoining bool, _ *event.Buf) (event.Code, string) {
	l.logf("append %d: remove voter %d with disk %d", l.End(), id.Node, id.Directory[2])
	l.replica(id).IsVoter = false
	if rejoining {
		l.rejoining = []event.NodeID{id.Node}
	}
	l.appendRecord(&metadata.NoOpRecord{})
	return event.CodeNone, ""
}

// replica returns the progress of id, which becomes an observer if it is unknown.
func (l *memoryLog) replica(id event.VoterID) *quorum.Replica {
	i := slices.IndexFunc(l.replicas, func(r quorum.Replica) bool { return r.ID == id })
	if i < 0 {
		i = len(l.replicas)
		l.replicas = append(l.replicas, quorum.Replica{ID: id})
	}
	return &l.replicas[i]
}

// recorder implements active.Owner by describing each call. A ping's sequence number is the ID of its broker.
type recorder struct{ lines []string }

func (r *recorder) logf(format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func (r *recorder) Respond(q active.Request, reply event.ControllerReply, offset int64, _ *event.Buf) {
	var result any
	switch reply := reply.(type) {
	case *event.CreateTopicsReply:
		result = reply.Topics[0].Code
	case *event.AlterPartitionReply:
		result = reply.Codes[0]
	case *event.ElectLeadersReply:
		result = reply.Partitions[0].Code
	case *event.AlterPartitionReassignmentsReply:
		result = reply.Partitions[0].Code
	case *event.RegisterBrokerReply:
		result = reply.Code
	case *event.AdminReply:
		result = reply.Code
	case *event.DescribeQuorumReply:
		result = fmt.Sprintf("%d voters, broken links %v", len(reply.Voters), reply.BrokenLinks)
	}
	r.logf("respond to request %d at offset %d: %v", q.ID.Seq, offset, result)
}

func (r *recorder) Ping(n event.NodeID, announce bool, _ *event.Buf) uint64 {
	if announce {
		r.logf("announce the leader to %d", n)
	}
	r.logf("ping %d", n)
	return uint64(n)
}

func (r *recorder) Reject(q active.Request, _ *event.Buf) { r.logf("reject request %d", q.ID.Seq) }
func (r *recorder) OnReset()                              { r.logf("reset") }
func (r *recorder) RequestTick()                          {}
