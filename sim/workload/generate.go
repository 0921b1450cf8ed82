package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operation names, the values of fault.Op.Do.
const (
	DoProduce     = "produce"
	DoFetch       = "fetch"
	DoListOffsets = "list-offsets"
	DoCreateTopic = "create-topic"
	DoDeleteTopic = "delete-topic"
	// DoDeleteRecords advances a log start offset. A Percent above 100 requests an offset that is out of range.
	DoDeleteRecords    = "delete-records"
	DoCreatePartitions = "create-partitions"
	DoAlterConfig      = "alter-config"
	DoDescribeConfig   = "describe-config"
	DoChangeVoters     = "change-voters"
)

// Size is the amount of work in a run.
type Size struct {
	Produce int // batches over all producers
	Fetch   int // polls over all consumers
}

// DefaultSize is large enough to wrap a small journal, and small enough for dozens of runs per second.
var DefaultSize = Size{Produce: 260, Fetch: 160}

// ClusterSize is smaller, because inter-broker traffic makes cluster runs more expensive.
var ClusterSize = Size{Produce: 100, Fetch: 60}

// Generate returns the operations of all clients in h. Each client has its own random stream.
func Generate(h *fault.Header, size Size) []fault.Op {
	producers, consumers := 0, 0
	for i := range h.Clients {
		switch h.Clients[i].Role {
		case fault.Producer:
			producers++
		case fault.Consumer:
			consumers++
		}
	}
	var ops []fault.Op
	for id := range h.Clients {
		g := &generator{Seq: fault.NewRand(h.Seed, fault.StreamWorkload, uint64(id)).Seq(), h: h, client: id}
		g.pause = g.LogBetween(1, 2000)
		g.span = fault.NewRand(h.Seed, fault.StreamMultiPartition, uint64(id)).Seq()
		switch h.Clients[id].Role {
		case fault.Producer:
			ops = g.addProduces(ops, size.Produce/producers)
		case fault.Consumer:
			ops = g.addFetches(ops, size.Fetch/consumers)
		case fault.Transactor:
			ops = g.addTransactions(ops)
		default:
			ops = g.addAdminOps(ops)
		}
	}
	if h.Cleaner != nil {
		spreadForCompaction(h, ops)
	}
	if h.Replicated() {
		drawReplication(h, ops)
		ops = addReassignments(h, ops)
	}
	if h.BrokerCount() > 1 {
		ops = addAutoCreates(h, ops)
	}
	return ops
}

// drawReplication picks a replication factor for each create-topic operation. It uses its own random stream.
func drawReplication(h *fault.Header, ops []fault.Op) {
	s := fault.NewRand(h.Seed, fault.StreamReplication, 1).Seq()
	for i := range ops {
		if ops[i].Do == DoCreateTopic {
			ops[i].Replicas = int16(s.Between(1, min(5, h.BrokerCount())))
		}
	}
}

// generator generates the operations of one client.
type generator struct {
	*fault.Seq
	h      *fault.Header
	client int
	pause  int        // maximum pause between operations, in microseconds
	span   *fault.Seq // decides how many partitions a request spans
}

// drawOp returns an operation on a random partition.
func (g *generator) drawOp(do string) fault.Op {
	from, to := g.h.TopicsOf(g.h.Clients[g.client].Role)
	t := from + g.Below(to-from)
	return fault.Op{
		Client: g.client, Do: do, Topic: t, Partition: int32(g.Below(int(g.h.Topics[t].MaxPartitions()))),
		Pause: event.Time(g.Below(g.pause+1)) * event.Microsecond,
	}
}

// Approximate limits on the value bytes in a batch, without and with direct writes. Both fit in the smallest journal
// frame.
const (
	maxBatchBytes       = 8192
	maxDirectBatchBytes = 14 << 10
)

func (g *generator) addProduces(ops []fault.Op, n int) []fault.Op {
	large := fault.Pick(g.Seq, 64, 512, 2048)
	preferred, affinity := g.drawOp(DoProduce), g.Below(4)
	retained := g.h.Store.RetainsOften()
	if retained { // a range needs several blocks of one partition between two checkpoints
		affinity = 3
	}
	for range n {
		op := g.drawOp(DoProduce)
		if g.Below(4) < affinity {
			op.Topic, op.Partition = preferred.Topic, preferred.Partition
		}
		op.Acks = fault.Pick[int16](g.Seq, -1, -1, -1, -1, -1, -1, 1, 0)
		op.Records = g.LogBetween(1, 8)
		op.Bytes = min(g.LogBetween(8, large), maxBatchBytes/op.Records)
		if g.h.Store.DirectBytes > 0 && g.OneIn(3) || retained && !g.OneIn(5) {
			op.Records = g.Between(1, 3)
			op.Bytes = g.Between(maxBatchBytes/4, maxDirectBatchBytes) / op.Records
		}
		if g.span.OneIn(4) {
			op.Extra = g.span.Between(1, 4)
		}
		if g.OneIn(50) {
			op.Pause += event.Time(g.LogBetween(1, 50)) * event.Millisecond
		}
		ops = append(ops, op)
	}
	return ops
}

func (g *generator) addFetches(ops []fault.Op, n int) []fault.Op {
	for range n {
		op := g.drawOp(DoFetch)
		if g.span.OneIn(2) {
			op.Extra = g.span.Between(1, 8)
			op.MaxBytes = int32(fault.Pick(g.span, 0, 1, 1000, 10_000, 30_000))
		}
		if g.OneIn(12) {
			op.Do = DoListOffsets
			op.Timestamp = fault.Pick(g.Seq, event.TimestampLatest, event.TimestampLatest, event.TimestampEarliest,
				event.TimestampMax, g.h.WallMs+10*int64(len(ops)%n)) // later operations look up later timestamps
		}
		ops = append(ops, op)
	}
	return ops
}

// addAdminOps creates a few unused topics, deletes records, deletes and grows the topics marked for it, and changes
// configs.
func (g *generator) addAdminOps(ops []fault.Op) []fault.Op {
	for range g.Below(3) {
		op := g.drawOp(DoCreateTopic)
		op.Partition = int32(g.Between(1, 3))
		op.Pause = event.Time(g.LogBetween(1, 100)) * event.Millisecond
		ops = append(ops, op)
	}
	ops = g.addSharedTopicOps(g.addDeleteRecords(ops))
	for t := range g.h.Topics {
		if g.h.Topics[t].ToDelete {
			ops = append(ops, g.withPause(fault.Op{Do: DoDeleteTopic, Topic: t}))
		}
	}
	for t := range g.h.Topics {
		if g.h.Topics[t].GrowsTo > 0 {
			ops = append(ops, g.withPause(fault.Op{Do: DoCreatePartitions, Topic: t, Partition: g.h.Topics[t].GrowsTo}))
		}
	}
	for range g.Below(8) {
		op := g.drawAlterConfig()
		ops = append(ops, op)
		if g.OneIn(2) {
			ops = append(ops, g.withPause(fault.Op{Do: DoDescribeConfig, Topic: op.Topic}))
		}
	}
	return ops
}

// addSharedTopicOps makes the admins of a cluster race to create and delete the same topics.
func (g *generator) addSharedTopicOps(ops []fault.Op) []fault.Op {
	if g.h.BrokerCount() == 1 {
		return ops
	}
	for range g.Between(4, 20) {
		op := g.withPause(fault.Op{
			Do: fault.Pick(g.Seq, DoCreateTopic, DoDeleteTopic), Partition: int32(g.Between(1, 3)),
		})
		op.Key = fault.SharedPrefix + fault.Pick(g.Seq, "0", "1")
		ops = append(ops, op)
		if g.h.VoterChanges && g.OneIn(2) {
			change := fault.Op{Do: DoChangeVoters, Partition: int32(g.Below(g.h.NodeCount()))}
			if g.OneIn(2) {
				change.Value = quorumLeader
			}
			ops = append(ops, g.withPause(change))
		}
	}
	return ops
}

// withPause assigns op to this client and gives it a random pause.
func (g *generator) withPause(op fault.Op) fault.Op {
	op.Client, op.Pause = g.client, event.Time(g.LogBetween(1, 200))*event.Millisecond
	return op
}

// alterable lists the configs that admins change, with limits that only some batches satisfy. An empty value deletes
// the config. broker is the key of the cluster-wide default.
var alterable = []struct {
	key, broker string
	values      []string
}{
	{"max.message.bytes", "message.max.bytes", []string{"", "700", "5000", "12000"}},
	{"segment.bytes", "log.segment.bytes", []string{"", "4096", "9000", "100000"}},
	{"min.insync.replicas", "min.insync.replicas", []string{"", "1", "2", "3"}},
	{"message.timestamp.type", "log.message.timestamp.type", []string{"", "CreateTime", "LogAppendTime"}},
	{"message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms", []string{"", "1000", "3600000"}},
	{"message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms", []string{"", "1000", "3600000"}},
	{"flush.ms", "log.flush.interval.ms", []string{"", "1", "77"}},
}

// drawAlterConfig returns a change to a topic config or a cluster-wide default.
func (g *generator) drawAlterConfig() fault.Op {
	c := &alterable[g.Below(len(alterable))]
	op := g.withPause(fault.Op{Do: DoAlterConfig, Topic: -1, Key: c.broker, Value: fault.Pick(g.Seq, c.values...)})
	if g.h.BadDisk != nil && c.key == "min.insync.replicas" {
		op.Value = max(op.Value, "2") // the bad disk must never hold the only copy
	}
	if t := g.Below(len(g.h.Topics)); !g.h.Topics[t].ToDelete && !g.OneIn(3) {
		op.Topic, op.Key = t, c.key
	}
	return op
}

// addDeleteRecords adds delete-records operations to half of all runs. It uses its own random stream.
func (g *generator) addDeleteRecords(ops []fault.Op) []fault.Op {
	own := &generator{
		Seq: fault.NewRand(g.h.Seed, fault.StreamRetention, 1).Seq(), h: g.h, client: g.client,
		pause: g.pause,
	}
	if own.OneIn(2) {
		return ops
	}
	for range own.LogBetween(1, 16) {
		op := own.drawOp(DoDeleteRecords)
		op.Percent = fault.Pick(own.Seq, 10, 50, 90, 100, 100, 120)
		op.Pause = event.Time(own.LogBetween(1, 60)) * event.Millisecond
		ops = append(ops, op)
	}
	return ops
}

// PaceProduces makes the producers of most runs work in bursts, so that they are still writing when later faults fire.
func PaceProduces(p *fault.Plan) {
	const burst = 6 // the mean number of operations between two pauses
	s := fault.KnobProducePace.Rand(p.Header.Seed).Seq()
	longest := fault.Pick(s, 0, 100, 400, 1000)
	if p.Header.NodeCount() == 1 {
		longest /= 4 // A single broker recovers sooner, and its producers have more operations.
	}
	for i := range p.Ops {
		if op := &p.Ops[i]; (op.Do == DoProduce || op.Do == DoFetch) && s.OneIn(burst) {
			op.Pause = max(op.Pause, event.Time(s.Below(longest+1))*event.Millisecond)
		}
	}
}
