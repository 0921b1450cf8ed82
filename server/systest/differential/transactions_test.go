package differential

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{"transactions", 7, transactions}, scenario{"transaction fencing", 7, transactionFencing},
		scenario{"transaction timeout", 3, transactionTimeout},
		scenario{"transactional offsets", 7, transactionalOffsets},
		scenario{"compacted transactions", 3, compactedTransactions},
		scenario{"random transactions", 7, randomTransactions},
	)
}

// txnProducer sends the requests of a transactional producer.
type txnProducer struct {
	s         *session
	name      string
	timeoutMs int32
	id        int64
	epoch     int16
	sequences [2]int32 // by partition
}

// usesKIP890 reports whether the round uses version 2 of the transaction protocol, which Produce v12 and
// TxnOffsetCommit v5 introduced.
func (s *session) usesKIP890() bool { return s.round < 2 }

func (s *session) txnProducer(suffix string) *txnProducer {
	s.pinned[kmsg.EndTxn] = int16(min(5, 6-s.round))
	s.pinned[kmsg.AddPartitionsToTxn] = min(3, s.version(kmsg.AddPartitionsToTxn)) // later versions are for brokers
	p := &txnProducer{s: s, name: s.name + suffix, timeoutMs: 600_000, id: -1, epoch: -1}
	target.Until(s, timeout, "the transaction coordinator", func() bool {
		s.query(&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{p.name}})
		return !kerr.IsRetriable(kerr.ErrorForCode(p.state().ErrorCode))
	})
	return p
}

func (p *txnProducer) describe() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
}

func (p *txnProducer) state() kmsg.DescribeTransactionsResponseTransactionState {
	return p.s.query(p.describe()).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

// at returns a copy of the producer with its epoch changed by delta.
func (p *txnProducer) at(delta int16) *txnProducer {
	other := *p
	other.adopt(p.id, p.epoch+delta)
	return &other
}

func (p *txnProducer) adopt(id int64, epoch int16) {
	if id >= 0 && epoch != p.epoch {
		p.id, p.epoch, p.sequences = id, epoch, [2]int32{}
	}
}

// init retries while the coordinator aborts an earlier transaction, as a client does.
func (p *txnProducer) init(label string) {
	var r *kmsg.InitProducerIDResponse
	target.Until(p.s, timeout, "InitProducerID", func() bool {
		r = p.s.send(&kmsg.InitProducerIDRequest{
			TransactionalID: &p.name, TransactionTimeoutMillis: p.timeoutMs, ProducerID: p.id, ProducerEpoch: p.epoch,
		}, p.s.version(kmsg.InitProducerID))().(*kmsg.InitProducerIDResponse)
		return r.ErrorCode != kerr.ConcurrentTransactions.Code
	})
	p.s.record(label, r)
	p.adopt(r.ProducerID, r.ProducerEpoch)
}

func (p *txnProducer) add(label string, partitions ...int32) {
	if !p.s.usesKIP890() {
		p.s.do(label, &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.s.name, Partitions: partitions}},
		})
	}
}

// verifying serializes transactional writes. If Kafka verifies several together, the request version of one decides the
// error codes of all (docs/findings/kafka-abortable-error-reaches-old-clients.sh).
var verifying sync.Mutex

func (p *txnProducer) produce(label string, partition int32, record string) {
	verifying.Lock()
	defer verifying.Unlock()
	b := sequenced(p.id, p.epoch, p.sequences[partition], batch(0, record))
	b.Attributes = transactional
	r := p.s.do(label, with(p.s.produce(partition, b), func(r *kmsg.ProduceRequest) { r.TransactionID = &p.name }))
	if r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0 {
		p.sequences[partition]++
	}
}

func (p *txnProducer) write(label string, partition int32, record string) {
	p.add(label, partition)
	p.produce(label, partition, record)
}

func (p *txnProducer) addOffsets(label string) {
	if !p.s.usesKIP890() {
		p.s.do(label, &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.s.name,
		})
	}
}

func (p *txnProducer) commitOffset(label, member string, generation, partition int32) {
	verifying.Lock()
	defer verifying.Unlock()
	p.s.do(label, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: p.s.name, MemberID: member,
		Generation: generation, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: p.s.name, TopicID: p.s.id(p.s.name),
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{
				Partition: partition, Offset: int64(len(p.s.steps)),
			}},
		}},
	})
}

const commit, abort = true, false

// end also waits for the markers.
func (p *txnProducer) end(label string, commit bool) {
	r := p.s.do(label, &kmsg.EndTxnRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	}).(*kmsg.EndTxnResponse)
	p.adopt(r.ProducerID, r.ProducerEpoch)
	target.Until(p.s, timeout, "markers", func() bool { return !strings.HasPrefix(p.state().State, "Prepare") })
}

// inspect records what the coordinators and partition 0 report.
func (p *txnProducer) inspect(label string) {
	s := p.s
	s.do(label, p.describe())
	s.do(label, &kmsg.ListTransactionsRequest{
		ProducerIDFilters: []int64{p.id}, StateFilters: []string{"Ongoing", "CompleteAbort", "Dead", "other"},
		DurationFilterMillis: -1,
	})
	s.do(label, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.name, Partitions: []int32{0, 9}}},
	})
	s.do(label, with(s.fetch(0, 0), func(r *kmsg.FetchRequest) { r.IsolationLevel = 1 }))
	for i, timestamp := range []int64{latest, 0} {
		s.do(label+[]string{", latest", ", by time"}[i],
			with(s.listOffsets(0, timestamp), func(r *kmsg.ListOffsetsRequest) { r.IsolationLevel = 1 }))
	}
	s.do(label, with(s.offsetFetch(0, 1), func(r *kmsg.OffsetFetchRequest) { r.RequireStable = true }))
}

// attempt tries each request that continues a transaction.
func (p *txnProducer) attempt(label string) {
	p.write(label, 0, "late=1")
	p.write(label+", other partition", 1, "late=1")
	p.addOffsets(label)
	p.commitOffset(label, "", -1, 0)
	p.end(label+", commit", commit)
	p.end(label+", abort", abort)
}

func transactions(s *session) {
	s.create(s.name, 2)
	p := s.txnProducer("")
	p.inspect("unknown ID")
	with(p.at(0), func(p *txnProducer) { p.timeoutMs = 900_001 }).init("long timeout")
	with(p.at(0), func(p *txnProducer) { p.timeoutMs = 0 }).init("no timeout")
	with(p.at(0), func(p *txnProducer) { p.name = "" }).init("empty ID")
	p.init("first")
	p.inspect("empty")
	p.end("empty commit", commit)
	p.end("empty abort", abort)
	p.inspect("empty abort")
	p.add("unknown partition", 0, 9)
	p.write("first", 0, "a=1")
	with(p.at(0), func(p *txnProducer) { p.sequences[0] = 0 }).produce("retry", 0, "a=1")
	with(p.at(0), func(p *txnProducer) { p.sequences[0] = 5 }).produce("gap", 0, "a=1")
	s.do("outside the transaction", s.produce(0, sequenced(p.id, p.epoch, 1, batch(0, "a=1"))))
	s.do("other producer", s.produce(0, batch(0, "b=1")))
	p.sequences[1] = 5
	p.produce("not added", 1, "a=1")
	p.write("first sequence 5", 1, "a=1")
	p.inspect("ongoing")
	s.do("uncommitted", s.fetch(0, 0))
	s.do("above the last stable offset", with(s.fetch(0, 1), func(r *kmsg.FetchRequest) { r.IsolationLevel = 1 }))
	for _, outcome := range []bool{commit, abort} {
		label := fmt.Sprint("commit ", outcome)
		p.write(label, 0, "a=2")
		before := p.at(0)
		p.end(label, outcome)
		before.at(0).end(label+", retry", outcome)
		before.at(0).end(label+", opposite", !outcome)
		before.produce(label+", late", 0, "late=1")
		p.inspect(label)
	}
	with(p.at(0), func(p *txnProducer) { p.sequences[0] = 3 }).write("continued sequence", 0, "a=3")
	s.do("during a transaction", s.deleteRecords(0, latest))
	s.do("trimmed", with(s.listOffsets(0, latest), func(r *kmsg.ListOffsetsRequest) { r.IsolationLevel = 1 }))
	s.do("control batch", s.produce(1, with(sequenced(p.id, p.epoch, 0, batch(0, "a=1")), func(b *kmsg.RecordBatch) {
		b.Attributes = 0x20
	})))
}

func transactionFencing(s *session) {
	s.create(s.name, 2)
	old, p := s.txnProducer(""), s.txnProducer("")
	old.init("first")
	with(old.at(0), func(p *txnProducer) { p.name += "-unknown" }).attempt("unknown ID")
	with(old.at(0), func(p *txnProducer) { p.id += 1 << 20 }).attempt("other producer ID")
	old.at(1).attempt("future epoch")
	old.write("first", 0, "a=1")
	p.init("takeover")
	p.inspect("takeover")
	old.attempt("fenced")
	if s.version(kmsg.InitProducerID) < 3 {
		return
	}
	old.init("fenced")
	p.init("renew")
	p.at(-1).init("renew, retry")
	p.write("second", 0, "a=1")
	p.init("renew during a transaction")
	p.inspect("renewed")
}

func transactionTimeout(s *session) {
	s.create(s.name, 2)
	p := s.txnProducer("")
	p.init("first")
	p.write("first", 0, "a=1")
	p.end("first", commit)
	p.timeoutMs = 200
	p.init("short timeout")
	// This starts a transaction without an append, which would race with the timeout.
	s.do("start", &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.name, Partitions: []int32{0}}},
	})
	target.Until(s, timeout, "the timeout", func() bool { return p.state().State == "CompleteAbort" })
	p.inspect("timed out")
	p.at(0).attempt("timed out")
	p.init("timed out")
}

func transactionalOffsets(s *session) {
	s.create(s.name, 2)
	p := s.txnProducer("")
	p.init("first")
	p.commitOffset("not added, unknown group", "a", 1, 0)
	p.addOffsets("first")
	p.commitOffset("unknown group", "a", 1, 0)
	p.commitOffset("unknown partition", "", -1, 9)
	for i, outcome := range []bool{abort, commit, commit, commit} {
		label := []string{"abort", "commit", "overtaken", "deleted"}[i]
		p.addOffsets(label)
		p.commitOffset(label, "", -1, 0)
		switch label {
		case "overtaken":
			s.do(label, s.commit("", -1, 0))
		case "deleted":
			s.do(label, s.offsetDelete(0))
		}
		s.do(label+", unstable", s.offsetFetch(0))
		s.do(label+", all", with(s.offsetFetch(), func(r *kmsg.OffsetFetchRequest) { r.RequireStable = true }))
		p.inspect(label + ", pending")
		p.end(label, outcome)
		p.inspect(label)
	}
	p.addOffsets("members")
	try := func(label, member string, generation int32) {
		p.commitOffset(label+", no member", "", -1, 0)
		p.commitOffset(label+", unknown member", "unknown", generation, 0)
		for _, delta := range []int32{-1, 0, 1} {
			for partition := range int32(2) {
				p.commitOffset(fmt.Sprintf("%s, epoch %+d", label, delta), member, generation+delta, partition)
			}
		}
	}
	m := s.classicMember("range")
	m.join("classic")()
	try("completing", m.MemberID, m.generation)
	s.do("classic", m.sync(m))
	try("stable", m.MemberID, m.generation)
	s.do("classic", m.leave())
	a := s.consumer("a")
	for _, c := range []*consumer{a, s.consumer("b"), a, a} {
		c.heartbeat("rebalance")
	}
	try("KIP-848", a.MemberID, a.MemberEpoch)
	p.end("members", commit)
	p.inspect("members")
}

func compactedTransactions(s *session) {
	s.create(s.name, 1)
	p := s.txnProducer("")
	p.init("first")
	for i, records := range [][]string{{"a=old", "b=1"}, {"b=old", "c=old"}, {"a=old"}} {
		for _, record := range records {
			p.write("fill", 0, record)
		}
		p.end("fill", i != 1)
	}
	s.do("fill", s.produce(0, batch(0, "a=1")))
	s.configure("segment.ms=60000") // only now, because the markers have much later timestamps
	s.compact()
	s.readFrom(0)
	p.write("next", 0, "a=2")
	p.end("next", commit)
}

// randomTransactions interleaves three producers, and reads committed records from random offsets.
func randomTransactions(s *session) {
	s.create(s.name, 2)
	producers := []*txnProducer{s.txnProducer("a"), s.txnProducer("b"), s.txnProducer("c")}
	for _, p := range producers {
		p.init("first")
	}
	for i := range 60 {
		p, action := pick(s, producers...), pick(s, "write", "write", "write", "offsets", "commit", "abort", "restart")
		label := fmt.Sprintf("%d.%02d producer %d: %s", s.round, i, slices.Index(producers, p), action)
		switch action {
		case "write":
			p.write(label, pick[int32](s, 0, 0, 0, 1), "a=1")
		case "offsets":
			p.addOffsets(label)
			p.commitOffset(label, "", -1, s.random.Int32N(2))
		case "restart":
			p.id, p.epoch = -1, -1
			p.init(label)
		default:
			p.end(label, action == "commit")
		}
		if i%4 == 3 {
			p.inspect(label)
			end := s.query(s.listOffsets(0, latest)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
			s.do(label+", suffix", with(s.fetch(0, s.random.Int64N(end+1)), func(r *kmsg.FetchRequest) {
				r.IsolationLevel = 1
			}))
		}
	}
}
