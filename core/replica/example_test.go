package replica_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// A record is committed when every replica in sync has it on its disk, and not when it has it in memory.
func Example() {
	p := newPartition(3)
	leader := p.brokers[0]
	p.write(leader, "a")
	for _, b := range p.brokers {
		p.fetch(b)
	}
	fmt.Println("everywhere in memory:", leader.HighWatermark())
	for _, b := range p.brokers {
		b.flush()
		p.fetch(b)
	}
	fmt.Println("and on every disk:", leader.HighWatermark())

	// Output:
	// everywhere in memory: 0
	// and on every disk: 1
}

// partition is what connects replicas: here it is a few function calls. Everybody hears of a new leader at once, and all stay in sync.
type partition struct {
	brokers  []*broker
	assigned event.Assignment // what the metadata says
}

func newPartition(brokers int) *partition {
	p := &partition{assigned: event.Assignment{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1}}
	p.assigned.Limits.MinInsyncReplicas = 2
	for id := range event.NodeID(brokers) {
		p.brokers = append(p.brokers, &broker{id: id})
		p.assigned.Replicas, p.assigned.ISR = append(p.assigned.Replicas, id), append(p.assigned.ISR, id)
	}
	for _, b := range p.brokers {
		b.start()
	}
	p.elect(p.brokers[0])
	return p
}

// broker is the least that a replica needs: a log, and how much of it is on the disk.
type broker struct {
	*replica.Replica
	id      event.NodeID
	life    int64 // a new one with each start
	log     []entry
	flushed int64
}

type entry struct {
	epoch int32 // of the leader that took it
	value string
}

func (b *broker) start() {
	b.life++
	b.log = b.log[:b.flushed] // a power cut takes the rest
	b.Replica = replica.New(replica.Config{Self: b.id, Lag: event.Second}, books{b}, 0)
}

func (b *broker) flush() {
	b.flushed = int64(len(b.log))
	b.OnFlushed()
}

// elect has a broker lead from now on.
func (p *partition) elect(b *broker) {
	p.assigned.Leader, p.assigned.LeaderBrokerEpoch = b.id, b.life
	p.assigned.LeaderEpoch++
	p.assigned.PartitionEpoch++
	for _, b := range p.brokers {
		b.Assign(0, p.assigned, b.life)
	}
}

func (p *partition) leader() *broker { return p.brokers[p.assigned.Leader] }

func (p *partition) write(leader *broker, value string) {
	leader.log = append(leader.log, entry{leader.Epoch(), value})
	leader.OnAppended(0)
}

// fetch has a follower ask the leader for what it lacks. What it has flushed goes with the question. It returns why the follower gave up, if it did.
func (p *partition) fetch(b *broker) (reason string) {
	question, follows := b.NextFetch()
	if !follows {
		return ""
	}
	leader := p.leader()
	answer := leader.OnFollowerFetch(question)
	var news []entry
	var batches []record.Batch
	if answer.Code == event.CodeNone && !answer.Diverging {
		news = leader.log[question.Offset:]
	}
	for i, e := range news {
		batch := record.NewBuilder()
		batch.BaseOffset, batch.LeaderEpoch = question.Offset+int64(i), e.epoch
		batch.Add(0, nil, []byte(e.value))
		batches = append(batches, batch.Build())
	}
	switch order := b.OnFetchResponse(0, answer, batches); order.Action {
	case replica.Append:
		b.log = append(b.log, news...)
		b.Learn(order.HighWatermark)
	case replica.Truncate:
		b.log = b.log[:order.To]
		b.flushed = min(b.flushed, order.To)
	case replica.Stop:
		return order.Reason
	}
	return ""
}

// books are what a replica asks of its log.
type books struct{ *broker }

func (b books) Start() int64     { return 0 }
func (b books) End() int64       { return int64(len(b.log)) }
func (b books) Flushed() int64   { return b.flushed }
func (b books) LastEpoch() int32 { epoch, _ := b.EndOffsetFor(1 << 30); return epoch }

func (b books) EndOffsetFor(epoch int32) (int32, int64) {
	for i := len(b.log) - 1; i >= 0; i-- {
		if b.log[i].epoch <= epoch {
			return b.log[i].epoch, int64(i) + 1
		}
	}
	return -1, -1
}
