package workload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

// The clients of an aged run, in the order of its header.
const (
	agedAdmin = iota
	agedProducer
	agedConsumer
	agedTopicJob
	agedGroupJob
	agedTxnJob
)

// The topics that jobs use throughout a run.
const (
	jobKeysTopic    = "keys"
	jobTrimmedTopic = "trimmed"
	jobBulkTopic    = "bulk"
	jobErasedTopic  = "bulk-erased"
	jobTxnTopic     = "transacted"
)

// AddBursts adds the operations of an aged run to p. All bursts have the same size, so that the state of the brokers
// can be compared between days.
func AddBursts(p *fault.Plan) {
	b := &burst{Seq: fault.NewRand(p.Header.Seed, fault.StreamWorkload, 109<<32).Seq(), plan: p}
	b.addSetup()
	for n := range fault.AgedBursts {
		b.number, b.at = n, event.Time(n)*fault.AgedBurstInterval
		b.addPlainClients()
		b.addTopicJobs()
		b.addCoordinatedJobs()
	}
}

// burst adds the operations that begin at one time.
type burst struct {
	*fault.Seq
	plan   *fault.Plan
	number int
	at     event.Time
}

func (b *burst) add(client int, op fault.Op) {
	op.Client, op.NotBefore, op.Pause = client, b.at, event.Time(b.LogBetween(1, 100))*event.Millisecond
	b.plan.Ops = append(b.plan.Ops, op)
}

func (b *burst) addSetup() {
	const small = "segment.bytes=4096"
	b.add(agedAdmin, fault.Op{Do: DoDescribeConfig, Key: "retention.ms"})
	restore := func(client int, topic, configs string) {
		end := fault.Pick[int64](b.Seq, 1<<31, 1<<32) - int64(b.Between(1, 150))
		b.add(client, fault.Op{Do: DoRestoreTopic, Key: topic, Value: configs, Offset: end})
	}
	restore(agedTxnJob, jobTxnTopic, small)
	restore(agedTopicJob, jobKeysTopic, small+" cleanup.policy=compact")
	restore(agedTopicJob, jobTrimmedTopic, "")
	b.add(agedTopicJob, fault.Op{Do: DoCreateTopic, Key: fault.ArchiveTopic, Value: small + " retention.ms=-1"})
	b.add(agedTopicJob, fault.Op{Do: DoProduce, Key: fault.ArchiveTopic, Records: 3, Bytes: 3000})
}

func (b *burst) addPlainClients() {
	for n := range int32(12) {
		produce := fault.Op{Do: DoProduce, Partition: n % 2, Acks: -1, Records: 4, Bytes: 500}
		if n >= 10 {
			produce.Topic, produce.Partition, produce.Bytes = 1, 0, 30
		}
		b.add(agedProducer, produce)
		b.add(agedConsumer, fault.Op{Do: DoFetch, Topic: produce.Topic, Partition: produce.Partition})
	}
}

func (b *burst) addTopicJobs() {
	add := func(op fault.Op) { b.add(agedTopicJob, op) }
	name := fmt.Sprintf("temporary-%02d", b.number)
	add(fault.Op{Do: DoCreateTopic, Key: name})
	add(fault.Op{Do: DoProduce, Key: name, Records: 2, Bytes: 1000})
	add(fault.Op{Do: DoDeleteTopic, Key: name})

	add(fault.Op{Do: DoProduce, Key: jobTrimmedTopic, Records: 2, Bytes: 1000})
	add(fault.Op{Do: DoDeleteRecords, Key: jobTrimmedTopic})

	// Each burst deletes the keys of the one before it.
	add(fault.Op{Do: DoProduceKeyed, Key: jobKeysTopic, Value: fmt.Sprint(b.number - 1), Records: 6})
	add(fault.Op{Do: DoProduceKeyed, Key: jobKeysTopic, Value: fmt.Sprint(b.number), Records: 6, Bytes: 1000})

	switch b.number {
	case 4: // These batches fill the chunks of a journal so quickly and densely that those are retained.
		add(fault.Op{Do: DoCreateTopic, Key: jobBulkTopic})
		add(fault.Op{Do: DoCreateTopic, Key: jobErasedTopic})
		for range 14 {
			add(fault.Op{Do: DoProduce, Key: jobBulkTopic, Records: 4, Bytes: 55 << 10})
			add(fault.Op{Do: DoProduce, Key: jobErasedTopic, Records: 2, Bytes: 55 << 10})
		}
		// The chunks then hold both removed and live records, so only the deadline for erasure ends them.
		add(fault.Op{Do: DoDeleteRecords, Key: jobErasedTopic})
	case 10:
		add(fault.Op{Do: DoDeleteTopic, Key: jobBulkTopic})
		add(fault.Op{Do: DoDeleteTopic, Key: jobErasedTopic})
	}
}

func (b *burst) addCoordinatedJobs() {
	for n := range 6 {
		b.add(agedGroupJob, fault.Op{
			Do: fault.Pick(b.Seq, DoCommit, DoLeave, DoLeave, DoVanish), Value: []string{jobClassic, "consumer"}[n%2],
			Key: fmt.Sprintf("group-%02d-%d", b.number, n),
		})
		b.add(agedTxnJob, fault.Op{
			Do: fault.Pick(b.Seq, DoCommitTxn, DoCommitTxn, DoAbortTxn, DoAbandonTxn), Records: 1, Bytes: 700,
			Key: fmt.Sprintf("txn-%02d-%d", b.number, n),
		})
		b.add(agedTopicJob, fault.Op{Do: DoProduce, Key: jobTrimmedTopic, Records: 1, Bytes: 30})
	}
	// This group and this ID never expire during the load, and the ID runs out of epochs again and again.
	b.add(agedGroupJob, fault.Op{Do: DoLeave, Key: "group-regular", Value: "consumer"})
	b.add(agedTxnJob, fault.Op{Do: DoCommitTxn, Key: "txn-regular", Records: 3, Bytes: 30})

	if b.number == 0 { // Otherwise the last tombstones would stay in the active segment, and their keys on disk.
		for _, topic := range []string{catalog.OffsetsTopic, catalog.TransactionsTopic} {
			b.add(agedTxnJob, fault.Op{Do: DoAlterConfig, Key: topic, Value: "max.compaction.lag.ms=3600000"})
		}
	}
}
