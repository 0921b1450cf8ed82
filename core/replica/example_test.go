package replica_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// A record is committed only once every in-sync replica has flushed it.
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

// A deposed leader truncates the record that its successor lacks, and then copies the successor's.
func Example_truncation() {
	p := newPartition(3)
	deposed, successor := p.brokers[0], p.brokers[1]
	p.write(deposed, "a")
	p.fetch(successor)
	p.write(deposed, "b")
	p.elect(successor)
	p.write(successor, "c")
	for range 3 {
		fmt.Println(deposed.log)
		p.fetch(deposed)
	}

	// Output:
	// [{0 a} {0 b}]
	// [{0 a}]
	// [{0 a} {1 c}]
}

// partition connects replicas with direct calls. All of them learn of a new leader immediately and stay in the ISR.
type partition struct {
	brokers  []*broker
	assigned event.Assignment // the committed metadata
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

// broker is a minimal host for a replica: a log and its flushed offset.
type broker struct {
	*replica.Replica
	id          event.NodeID
	incarnation int64 // incremented on each start
	log         []entry
	flushed     int64
}

type entry struct {
	epoch int32 // leader epoch
	value string
}

func (b *broker) start() {
	b.incarnation++
	b.log = b.log[:b.flushed] // a power loss drops unflushed records
	b.Replica = replica.New(replica.Config{Self: b.id, Lag: event.Second}, brokerLog{b}, 0)
}

func (b *broker) flush() {
	b.flushed = int64(len(b.log))
	b.OnFlushed()
}

// elect makes b the leader of a new epoch.
func (p *partition) elect(b *broker) {
	p.assigned.Leader, p.assigned.LeaderBrokerEpoch = b.id, b.incarnation
	p.assigned.LeaderEpoch++
	p.assigned.PartitionEpoch++
	for _, b := range p.brokers {
		b.Assign(0, p.assigned, b.incarnation)
	}
}

func (p *partition) leader() *broker { return p.brokers[p.assigned.Leader] }

func (p *partition) write(leader *broker, value string) {
	leader.log = append(leader.log, entry{leader.Epoch(), value})
	leader.OnAppended(0)
}

// fetch runs one fetch round trip for b, which also reports its flushed offset. If b goes offline, it returns why.
func (p *partition) fetch(b *broker) (reason string) {
	req, follows := b.NextFetch()
	if !follows {
		return ""
	}
	leader := p.leader()
	resp := leader.OnFollowerFetch(req)
	var entries []entry
	var batches []record.Batch
	if resp.Code == event.CodeNone && !resp.Diverging {
		entries = leader.log[req.Offset:]
	}
	for i, e := range entries {
		batch := record.NewBuilder()
		batch.BaseOffset, batch.LeaderEpoch = req.Offset+int64(i), e.epoch
		batch.Add(0, nil, []byte(e.value))
		batches = append(batches, batch.Build())
	}
	switch decision := b.OnFetchResponse(0, resp, batches); decision.Action {
	case replica.Append:
		b.log = append(b.log, entries...)
		b.UpdateHighWatermark(decision.HighWatermark)
	case replica.Truncate:
		b.log = b.log[:decision.To]
		b.flushed = min(b.flushed, decision.To)
	case replica.Stop:
		return decision.Reason
	}
	return ""
}

// brokerLog implements replica.Log.
type brokerLog struct{ *broker }

func (b brokerLog) Start() int64     { return 0 }
func (b brokerLog) End() int64       { return int64(len(b.log)) }
func (b brokerLog) Flushed() int64   { return b.flushed }
func (b brokerLog) LastEpoch() int32 { epoch, _ := b.EndOffsetFor(1 << 30); return epoch }

func (b brokerLog) EndOffsetFor(epoch int32) (int32, int64) {
	for i := len(b.log) - 1; i >= 0; i-- {
		if b.log[i].epoch <= epoch {
			return b.log[i].epoch, int64(i) + 1
		}
	}
	return -1, -1
}
