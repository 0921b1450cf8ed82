package interop

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const rackAwareSelector = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"

func init() {
	for client := range drivers {
		register(scenario{name: client + " reads transactions", run: func(e *env) {
			readTransactions(e, client, false, func() {})
		}})
		if client != "kafka-go" { // It has no setting for its rack.
			register(scenario{name: client + " reads a follower", run: func(e *env) { readFollower(e, client) }})
		}
	}
	register(scenario{name: "racks without a replica selector", run: leaderServesOtherRacks})
}

// interleaved is a log of the transactional producers A, B and C, and of the plain producer P. A step ends a
// transaction, or writes a batch with the given keys. Compaction empties the last committed transaction.
var interleaved = strings.Fields(`A:a1 B:b1 B:abort B:b2 B:commit C:c1,c2 A:a2,a3 P:p1 C:commit B:b3 C:c3 C:abort
	A:abort A:a4 B:abort B:b4 A:commit B:abort C:twice C:commit P:twice`)

// interleavedOffsets is the number of offsets that interleaved takes.
const interleavedOffsets = 23

// transactionLog writes the same records to every partition of a topic, and tracks what a read_committed consumer must
// get from each. The value of a record is its partition.
type transactionLog struct {
	*env
	producers map[string]*env
	end       int64
	visible   [][]*kgo.Record // by partition
	aborted   []*kgo.Record   // that compaction has not removed
}

// newTransactionLog creates the scenario's topic. Broker 1 leads every partition.
func newTransactionLog(e *env, partitions int) *transactionLog {
	l := &transactionLog{env: e, producers: map[string]*env{}, visible: make([][]*kgo.Record, partitions)}
	topic := kmsg.CreateTopicsRequestTopic{Topic: e.topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(partitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: p, Replicas: []int32{1, 2, 3}[:min(3, len(e.cluster.Nodes))],
		})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(e.Context(), e.client)
	target.Must(e, err)
	target.Must(e, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	e.endOffsets()
	for _, name := range []string{"A", "B", "C", "P"} {
		opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing()}
		if name != "P" {
			opts = append(opts, kgo.TransactionalID(e.topic+name), kgo.TransactionTimeout(3*timeout))
		}
		l.producers[name] = newEnv(e.T, e.cluster, e.topic, opts...)
	}
	return l
}

// append writes one batch with the keys to each partition.
func (l *transactionLog) append(producer string, keys ...string) (written []*kgo.Record) {
	client := l.producers[producer].client
	results := kgo.AbortingFirstErrPromise(client)
	for p := range l.visible {
		for _, key := range keys {
			r := &kgo.Record{Partition: int32(p), Key: []byte(key), Value: fmt.Append(nil, p)}
			client.Produce(l.Context(), r, results.Promise())
			written = append(written, r)
		}
	}
	target.Must(l, client.Flush(l.Context()))
	target.Must(l, results.Err())
	l.end += int64(len(keys))
	return written
}

func (l *transactionLog) expect(records []*kgo.Record) {
	for _, r := range records {
		l.visible[r.Partition] = append(l.visible[r.Partition], r)
		slices.SortFunc(l.visible[r.Partition], func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
	}
}

// write appends interleaved, with a prefix for its keys, and returns its offsets.
func (l *transactionLog) write(prefix string) (offsets []int64) {
	first, open := l.end, map[string][]*kgo.Record{}
	for _, step := range interleaved {
		producer, action, _ := strings.Cut(step, ":")
		client := l.producers[producer].client
		keys := strings.Split(prefix+"-"+strings.ReplaceAll(action, ",", ","+prefix+"-"), ",")
		switch {
		case producer == "P":
			l.expect(l.append(producer, keys...))
		case action == "commit", action == "abort":
			target.Must(l, client.EndTransaction(l.Context(), action == "commit"))
			if action == "commit" {
				l.expect(open[producer])
			} else {
				l.aborted = append(l.aborted, open[producer]...)
			}
			delete(open, producer)
			l.end++
			l.awaitEnd()
		default:
			if open[producer] == nil {
				target.Must(l, client.BeginTransaction())
			}
			open[producer] = append(open[producer], l.append(producer, keys...)...)
		}
	}
	for offset := first; offset < l.end; offset++ {
		offsets = append(offsets, offset)
	}
	return offsets
}

// awaitEnd waits for the markers of a transaction, which a broker may write after its response.
func (l *transactionLog) awaitEnd() {
	l.await(func() error {
		for p, end := range l.endOffsets()[l.topic] {
			if end.Offset != l.end {
				return fmt.Errorf("partition %d ends at %d, want %d", p, end.Offset, l.end)
			}
		}
		return nil
	})
}

func (l *transactionLog) configure(configs ...string) {
	var changes []kadm.AlterConfig
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	altered, err := l.admin.AlterTopicConfigs(l.Context(), changes, l.topic)
	target.Must(l, err)
	target.Must(l, altered[0].Err)
}

// fillerKey is the key of the records that make segments roll. Compaction may remove them at any time.
const fillerKey = "filler"

// compact turns compaction on until the leader has removed all aborted and replaced records. With inRack, it also
// waits for broker 2.
func (l *transactionLog) compact(inRack bool) {
	l.aborted = nil
	want := 0
	for p, records := range l.visible {
		at := slices.IndexFunc(records, func(r *kgo.Record) bool { return strings.HasSuffix(string(r.Key), "twice") })
		l.visible[p] = slices.Delete(records, at, at+1)
		want += len(l.visible[p])
	}
	l.configure("cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
	l.awaitStored(want, "")
	if inRack { // Each replica compacts its own log.
		l.awaitStored(want, "rack-2")
	}
	l.configure("cleanup.policy=delete", "segment.ms=86400000")
}

// awaitStored waits until a consumer in the rack finds so many records, apart from fillers.
func (l *transactionLog) awaitStored(want int, rack string) {
	l.await(func() error {
		l.append("P", fillerKey)
		consumer := l.cluster.Client(l.T, kgo.ConsumeTopics(l.topic), kgo.Rack(rack))
		defer consumer.Close()
		ctx, cancel := context.WithTimeout(l.Context(), timeout)
		defer cancel()
		stored := 0
		for ended := 0; ended < len(l.visible); {
			fetches := consumer.PollFetches(ctx)
			target.Must(l, fetches.Err())
			for _, r := range fetches.Records() {
				if string(r.Key) != fillerKey {
					stored++
				} else if r.Offset == l.end-1 {
					ended++
				}
			}
		}
		return target.Expect(stored == want, "%d records are stored, want %d after compaction", stored, want)
	})
}

// readTransactions has a client read a compacted and an uncompacted copy of interleaved. It starts at another offset in
// each partition, so that one process covers them all. With inRack, the client names the rack of broker 2.
// beforeRead runs when the log is complete.
func readTransactions(e *env, client string, inRack bool, beforeRead func()) {
	log := newTransactionLog(e, 2*interleavedOffsets)
	starts := log.write("compacted")
	if !e.cluster.IsKafka { // The cleaner of Kafka 4.4.0 does not reach the state that compact waits for.
		log.compact(inRack)
	}
	starts = append(starts, log.write("whole")...)
	log.expect(log.append("P", "end"))
	if len(starts) != len(log.visible) {
		e.Fatalf("the log has %d start offsets, want %d", len(starts), len(log.visible))
	}
	var offsets kadm.Offsets
	for p, start := range starts {
		offsets.AddOffset(e.topic, int32(p), start, -1)
	}
	e.await(func() error { return e.admin.CommitAllOffsets(e.Context(), e.topic, offsets) })

	properties, rack := []string{"isolation.level=read_committed"}, "client.rack=rack-2"
	switch client {
	case "kafkajs":
		properties, rack = nil, `consumer.rackId="rack-2"`
	case "platformatic":
		properties, rack = nil, `consumer.clientRack="rack-2"`
	case "kafka-go": // Version 0.4.51 discards a response's aborted transactions; see docs/using/clients.md.
		log.expect(log.aborted)
	}
	if inRack {
		properties = append(properties, rack)
	}
	beforeRead()
	consumer := e.start(drivers[client](e, "consume", properties...))
	got := map[string][]string{} // keys by partition
	e.await(func() error {
		clear(got)
		ended := 0
		for line := range strings.Lines(e.read(consumer.stdout)) {
			key, partition, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			if key != fillerKey {
				got[partition] = append(got[partition], key)
			}
			if key == "end" && strings.HasSuffix(line, "\n") {
				ended++
			}
		}
		return target.Expect(ended >= len(starts), "%d of %d partitions are read: %v", ended, len(starts), got)
	})
	for p, start := range starts {
		var want []string
		for _, r := range log.visible[p] {
			if r.Offset >= start {
				want = append(want, string(r.Key))
			}
		}
		if keys := got[strconv.Itoa(p)]; !slices.Equal(keys, want) {
			e.Errorf("from offset %d:\n got %q\nwant %q", start, keys, want)
		}
	}
}

// readFollower is readTransactions on a cluster of its own, in which only the client can fetch from broker 2.
func readFollower(shared *env, client string) {
	properties := []string{"broker.rack=rack-{id}", rackAwareSelector, "log.cleaner.backoff.ms=500",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}
	e := newEnv(shared.T, startCluster(shared.T, 3, properties...), shared.topic)
	if e.cluster.IsKafka {
		readTransactions(e, client, true, func() {})
		return
	}
	follower, address := e.cluster.Brokers[1], process.FreeAddress(e)
	follower.Stop(e)
	follower.AddArgs("--http", address)
	follower.Start(e)
	var before string
	readTransactions(e, client, true, func() { before = fetchedBytes(e, address) })
	if after := fetchedBytes(e, address); after == before {
		e.Errorf("the follower has %q before and after the client has read, want it to serve records", after)
	}
}

// fetchedBytes returns the line of a broker's metrics that counts what consumers have read.
func fetchedBytes(e *env, address string) string {
	resp, err := http.Get("http://" + address + "/metrics")
	target.Must(e, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	target.Must(e, err)
	return string(regexp.MustCompile(`(?m)^highwater_fetched_bytes_total .*`).Find(metrics))
}

// leaderServesOtherRacks requires what Apache Kafka 4.4.0 does without replica.selector.class.
func leaderServesOtherRacks(shared *env) {
	e := newEnv(shared.T, startCluster(shared.T, 3, "broker.rack=rack-{id}"), shared.topic)
	newTransactionLog(e, 1).append("P", "key")
	topics, err := e.admin.ListTopics(e.Context(), e.topic)
	target.Must(e, err)
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	req.Rack, req.Topics = "rack-2", []kmsg.FetchRequestTopic{
		{Topic: e.topic, TopicID: topics[e.topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
	}
	resp, err := req.RequestWith(e.Context(), e.client.Broker(1))
	target.Must(e, err)
	if p := resp.Topics[0].Partitions[0]; p.PreferredReadReplica != -1 || len(p.RecordBatches) == 0 {
		e.Errorf("got the read replica %d and %d bytes, want -1 and the record", p.PreferredReadReplica,
			len(p.RecordBatches))
	}
}
