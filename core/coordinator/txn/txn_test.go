package txn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// harness runs a coordinator in which the ID "x" has producer 100 at epoch 0 and a timeout of 10s. Topic "t" has two
// partitions.
type harness struct {
	*coordinatortest.Harness
	t       *testing.T
	c       *Coordinator
	topic   event.UUID
	nextID  int64
	markers []event.Marker // written so far
}

func newHarness(t *testing.T) *harness {
	h, cfg := &harness{t: t, nextID: 100}, &Config{maxTimeoutMs: 10_000, expirationMs: 60_000, maxIDs: 2}
	cfg.MinIdle = DefaultMinIdle
	h.Harness = coordinatortest.New(func(p *coordinator.Partition) coordinator.State {
		h.c = New(cfg, p)
		return h.c
	})
	h.topic = h.CreateTopic("t", 2)
	h.is("first producer", h.do(initAs(noProducer())), "&{NONE 100 0}")
	return h
}

func (h *harness) is(what string, got, want any) {
	h.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		h.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// settle grants every request of the coordinator.
func (h *harness) settle() {
	for len(h.Sent) > 0 {
		if m, ok := h.Sent[0].Body.(*event.WriteMarker); ok {
			h.markers = append(h.markers, m.Marker)
			h.Respond(&event.TxnResult{})
		} else {
			h.nextID++
			h.Respond(&event.PIDBlock{First: h.nextID - 1, Count: 1})
		}
	}
}

func (h *harness) do(req event.Rejectable) event.Body {
	r := h.Call(req)
	h.settle()
	return r.Reply
}

func (h *harness) state() string {
	return h.Call(&event.DescribeTransaction{TransactionalID: "x"}).Reply.(*event.DescribeTransactionReply).State
}

func epoch(e int16) event.Producer { return event.Producer{ID: 100, Epoch: e} }

func initAs(p event.Producer) *event.InitProducerID {
	return &event.InitProducerID{TransactionalID: "x", TimeoutMs: 10_000, ProducerID: p.ID, ProducerEpoch: p.Epoch}
}

func (h *harness) write(e int16, add bool) *event.VerifyTxn {
	return &event.VerifyTxn{TransactionalID: "x", Producer: epoch(e), TP: event.TP{Topic: h.topic}, Add: add}
}

func add(e int16, topic string, partitions ...int32) *event.AddPartitionsToTxn {
	return &event.AddPartitionsToTxn{TransactionalID: "x", Producer: epoch(e), Topics: []event.TopicPartitions{
		{MetadataTopic: event.MetadataTopic{Name: topic}, Partitions: partitions},
	}}
}

func end(version int, e int16, commit bool) *event.EndTxn {
	return &event.EndTxn{TransactionalID: "x", Producer: epoch(e), Commit: commit, Bump: version == 2}
}

// Tests named TestKafka44 expect what Apache Kafka 4.4.0 returned for the same raw requests.

func TestKafka44_Version2(t *testing.T) {
	h := newHarness(t)
	h.is("implicit add", h.do(h.write(0, true)), "&{NONE 0}")
	h.is("commit", h.do(end(2, 0, true)), "&{NONE 100 1}")
	h.is("retry", h.do(end(2, 0, true)), "&{NONE 100 1}")
	h.is("retry with the opposite outcome", h.do(end(2, 0, false)), "&{INVALID_TXN_STATE -1 -1}")
	h.is("late write", h.do(h.write(0, true)), "&{PRODUCER_FENCED 0}")
	h.is("empty commit", h.do(end(2, 1, true)), "&{INVALID_TXN_STATE -1 -1}")
	h.is("empty abort", h.do(end(2, 1, false)), "&{NONE 100 2}")
	h.is("markers", h.markers, "[{{100 1} true 0 true 1700000000000}]")
}

func TestKafka44_Version1(t *testing.T) {
	h := newHarness(t)
	h.is("write before add", h.do(h.write(0, false)), "&{TRANSACTION_ABORTABLE 0}")
	h.is("add", h.do(add(0, "t", 0)), "&{NONE  [NONE]}")
	h.is("write", h.do(h.write(0, false)), "&{NONE 0}")
	h.is("commit", h.do(end(1, 0, true)), "&{NONE 100 0}")
	h.is("late write", h.do(h.write(0, false)), "&{TRANSACTION_ABORTABLE 0}")
	h.is("markers", h.markers, "[{{100 0} true 0 false 1700000000000}]")
}

// TX-10: commits in one millisecond get different timestamps, also from the next coordinator.
func TestMarkers_HaveIncreasingCommitTimes(t *testing.T) {
	h := newHarness(t)
	for range 2 {
		h.do(add(0, "t", 0))
		h.do(end(1, 0, true))
		h.settle()
		h.Reload()
	}
	if m := h.markers; len(m) != 2 || m[0].CommittedMs == 0 || m[1].CommittedMs != m[0].CommittedMs+1 {
		t.Errorf("the markers are %+v", m)
	}
}

func TestKafka44_NewProducerAbortsAndFences(t *testing.T) {
	h := newHarness(t)
	h.do(h.write(0, true))
	h.is("new producer", h.do(initAs(noProducer())), "&{NONE 100 2}")
	h.is("markers", h.markers, "[{{100 1} false 0 true 0}]")
	h.is("old producer", h.do(end(2, 0, true)), "&{PRODUCER_FENCED -1 -1}")
}

func TestKafka44_Timeout(t *testing.T) {
	h := newHarness(t)
	h.do(h.write(0, true))
	h.Advance(9 * event.Second)
	h.Reload() // does not restart the timeout
	h.is("state", h.state(), "Ongoing")
	h.Advance(event.Second)
	h.is("commit", h.do(end(2, 0, true)), "&{INVALID_TXN_STATE -1 -1}")
	h.is("abort", h.do(end(2, 0, false)), "&{NONE 100 1}")
}

func TestZombie_CannotDisturbTheNextTransaction(t *testing.T) {
	h := newHarness(t)
	h.do(h.write(0, true))
	h.do(end(2, 0, false))
	h.do(h.write(1, true))
	for _, req := range []event.Rejectable{end(2, 0, false), end(1, 0, true), end(2, 2, true), initAs(epoch(0))} {
		h.is(fmt.Sprint(req), h.do(req), "&{PRODUCER_FENCED -1 -1}")
	}
	h.is("state", h.state(), "Ongoing")
}

// TX-2, TX-3
func TestMarkers_FollowThePrepareRecordAndAreResent(t *testing.T) {
	h := newHarness(t)
	h.do(add(0, "t", 0, 1))
	h.Failure = event.CodeRequestTimedOut
	h.is("commit", h.Call(end(1, 0, true)).Reply, "&{COORDINATOR_NOT_AVAILABLE -1 -1}")
	h.is("markers before the commit", len(h.Sent), 0)
	h.Failure = 0
	h.Advance(event.Second)
	h.Respond(&event.TxnResult{})
	h.Respond(&event.TxnResult{Code: event.CodeUnknownTopicOrPartition})
	next := h.Call(add(0, "t", 0))
	h.is("held request", next.Reply, nil)
	h.Advance(maxWait)
	h.is("held too long", next.Reply, "&{CONCURRENT_TRANSACTIONS  []}")
	h.is("retried markers", len(h.Sent), 1)
	h.Reload()
	h.is("next transaction", h.do(add(0, "t", 0)), "&{NONE  [NONE]}")
	h.is("markers", h.markers,
		"[{{100 0} true 0 false 1700000000000} "+
			"{{100 0} true 1 false 1700000000000} {{100 0} true 1 false 1700000000000}]")
	h.Apply(&metadata.RemoveTopicRecord{Topic: h.topic})
	h.Call(end(1, 0, false))
	h.is("state with a deleted topic", h.state(), "CompleteAbort")
}

// TX-4. Each way to bump the last epoch changes the producer ID once, and can be retried after a failover.
func TestEpochExhaustion(t *testing.T) {
	for name, req := range map[string]event.Rejectable{
		"commit": end(2, lastEpoch, true), "timeout": end(2, lastEpoch, false),
		"init": initAs(epoch(lastEpoch)), "idle": initAs(epoch(lastEpoch)),
	} {
		h := newHarness(t)
		h.c.txns["x"].producer.Epoch = lastEpoch
		if name != "idle" {
			h.do(h.write(lastEpoch, true))
		}
		if name == "timeout" {
			h.Advance(10 * event.Second)
		} else {
			h.Call(req)
		}
		h.Respond(&event.PIDBlock{First: 500, Count: 10})
		h.Advance(maxBackoff)
		for range 2 {
			h.Reload()
			h.is(name, h.do(req), "&{NONE 500 0}")
		}
		if name != "idle" {
			h.is("marker", h.markers[1].Producer, "{100 32767}")
		}
	}
}

// TX-5. A deposed coordinator would otherwise confirm the commit of a later transaction with the same epoch.
func TestRetriedCommit_NeedsAWrite(t *testing.T) {
	h := newHarness(t)
	h.do(add(0, "t", 0))
	h.do(end(1, 0, true))
	h.is("retry", h.do(end(1, 0, true)), "&{NONE 100 0}")
	h.Failure = event.CodeNotLeaderOrFollower
	h.is("retry when deposed", h.do(end(1, 0, true)), "&{NOT_COORDINATOR -1 -1}")
}

func TestBadInput_ChangesNothing(t *testing.T) {
	h := newHarness(t)
	h.do(&event.InitProducerID{TransactionalID: "y", TimeoutMs: 1})
	huge := add(0, "wide")
	for p := range int32(coordinatortest.MaxBatch / 4) {
		huge.Topics[0].Partitions = append(huge.Topics[0].Partitions, p)
	}
	h.CreateTopic("wide", coordinatortest.MaxBatch/4)
	for req, want := range map[event.Rejectable]string{
		&event.InitProducerID{TransactionalID: "x", TimeoutMs: 10_001}:        "&{INVALID_TRANSACTION_TIMEOUT ",
		&event.InitProducerID{TransactionalID: "x"}:                           "&{INVALID_TRANSACTION_TIMEOUT ",
		&event.InitProducerID{TransactionalID: strings.Repeat("z", 1<<15)}:    "&{INVALID_REQUEST ",
		&event.EndTxn{TransactionalID: "x", Producer: noProducer()}:           "&{INVALID_PRODUCER_ID_MAPPING ",
		&event.AddOffsetsToTxn{TransactionalID: "z"}:                          "&{INVALID_PRODUCER_ID_MAPPING ",
		&event.VerifyTxn{TransactionalID: "x", Producer: epoch(0), Add: true}: "&{COORDINATOR_NOT_AVAILABLE ",
		&event.ListTransactions{Pattern: "("}:                                 "&{INVALID_REGULAR_EXPRESSION ",
		&event.EndTxn{}:                                                       "&{INVALID_REQUEST ",
		end(1, 0, false):                                                      "&{INVALID_TXN_STATE ",
		add(1, "t", 0):                                                        "&{NONE  [PRODUCER_FENCED]",
		add(0, "t", 0, 2, -1): "&{NONE  [OPERATION_NOT_ATTEMPTED " +
			"UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_OR_PARTITION]",
		huge: "&{NONE  [POLICY_VIOLATION ",
	} {
		h.is(fmt.Sprintf("%T", req), fmt.Sprint(h.do(req))[:len(want)], want)
	}
	for _, r := range h.Records()[2:] {
		h.is("record", [][]byte{r.Key, r.Value}, [][]byte{{0x4e, 0x22, 0, 0}, nil}) // a type that tools skip
	}
}

func TestAddPartitions_RejectsInternalTopicsExceptOffsets(t *testing.T) {
	for topic, want := range map[string]event.Code{
		metadata.SchemasTopic:      event.CodeInvalidTopic,
		metadata.TransactionsTopic: event.CodeInvalidTopic,
		metadata.OffsetsTopic:      event.CodeNone,
	} {
		h := newHarness(t)
		if topic != metadata.OffsetsTopic { // The harness has created it.
			h.CreateTopic(topic, 1)
		}
		h.is(topic, h.do(add(0, topic, 0)), &event.GroupReply{Items: []event.Code{want}})
	}
}

// TX-6. The successor has granted epoch 1, and the writes of the deposed coordinator time out.
func TestDeposedCoordinator_ReturnsOnlyRetriableErrors(t *testing.T) {
	for _, req := range []event.Rejectable{
		initAs(epoch(1)), end(2, 1, true), end(1, 0, true), add(1, "t", 0),
		&event.AddOffsetsToTxn{TransactionalID: "new"},
		&event.VerifyTxn{TransactionalID: "x", Producer: epoch(1)},
	} {
		h := newHarness(t)
		h.Failure = event.CodeRequestTimedOut
		h.is(fmt.Sprint(req), h.do(req), req.ErrorReply(event.Failure{Code: event.CodeCoordinatorNotAvailable}))
	}
}

// Clients retry CONCURRENT_TRANSACTIONS at the same broker, and the markers of a deposed coordinator may never arrive.
func TestDeposedCoordinator_DoesNotReportConcurrentTransactions(t *testing.T) {
	h := newHarness(t)
	h.do(add(0, "t", 0))
	h.Call(end(1, 0, true))
	h.Failure = event.CodeRequestTimedOut
	next := h.Call(add(0, "t", 0))
	h.Advance(maxWait)
	h.is("held request", next.Reply, "&{COORDINATOR_NOT_AVAILABLE  []}")
}

func TestIdleID_Expires(t *testing.T) {
	h := newHarness(t)
	h.Advance(59 * event.Second)
	h.is("state", h.state(), "Empty")
	h.Advance(event.Second)
	h.Reload()
	h.is("add", h.do(add(0, "t", 0)), "&{NONE  [INVALID_PRODUCER_ID_MAPPING]}")
	h.is("init", h.do(initAs(epoch(0))), "&{NONE 101 0}")
}

func TestList_Filters(t *testing.T) {
	h := newHarness(t)
	h.do(add(0, "t", 0))
	h.Advance(event.Second)
	all := &event.ListTransactions{States: []string{"Ongoing"}, ProducerIDs: []int64{100}, Pattern: "[xy]"}
	h.is("matching", h.do(all), "&{NONE [{x Ongoing 100}]}")
	for _, req := range []*event.ListTransactions{
		{States: []string{"Empty"}}, {ProducerIDs: []int64{1}}, {MinDurationMs: 1000}, {Pattern: "y?"},
	} {
		h.is(fmt.Sprint(req), h.do(req), "&{NONE []}")
	}
}

func TestRecords_HaveKafkasFormat(t *testing.T) {
	h := newHarness(t)
	h.do(add(0, "t", 1, 0))
	h.Call(end(2, 0, true))
	r, k, v := h.Records()[2], kmsg.NewTxnMetadataKey(), kmsg.NewTxnMetadataValue()
	h.is("errors", fmt.Sprint(k.ReadFrom(r.Key), v.ReadFrom(r.Value)), "<nil> <nil>")
	h.is("record", []any{
		k.TransactionalID, v.ProducerID, v.ProducerEpoch, v.TimeoutMillis, v.State, v.Topics[0].Partitions,
		v.StartTimestamp, v.PreviousProducerID, v.NextProducerID, v.ClientTransactionVersion,
	}, "[x 100 1 10000 PrepareCommit [0 1] 1700000000000 100 -1 2]")
	golden.Frozen(t, "testdata/frozen.txt", fmt.Sprintf("%x:%x\n", r.Key, r.Value))
	for n := range len(r.Value) {
		h.is("truncated value is rejected", h.c.Replay(r.Key, r.Value[:n]) != nil, true)
	}
}
