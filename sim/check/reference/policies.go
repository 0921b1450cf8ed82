package reference

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
)

// checkCodec checks the codec of a batch that a leader appends.
func (m *Model) checkCodec(r *replicaModel, header record.Batch) {
	want, _ := override(m.latestImage(), event.ResourceTopic, r.Name, "compression.type")
	got := [...]string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}[header.Codec()]
	if want == "" || want != m.header.TopicNamed(r.Name).Codec || m.latestImage().Topic(r.TP.Topic) == nil {
		return
	}
	m.cl.Count(property.TopicCodec)
	if got != want {
		m.failf(property.TopicCodec, "%s: leader appends a batch with codec %s, expected %s", r, got, want)
	}
}

// storedSize returns the size of b in the topic's codec.
func (m *Model) storedSize(l *event.TopicLimits, b record.Batch) int {
	if !l.Compression.Converts(b.Codec()) {
		return len(b)
	}
	if m.converter == nil {
		m.converter = kafka.NewConverter()
	}
	stored, _ := m.converter.Convert(b, l.Compression, math.MaxInt32) // an error gives size 0, which explains nothing
	return len(stored)
}

// throttleModel follows the throttled copies of one shard. Its maps are never iterated.
type throttleModel struct {
	fetches   map[event.RequestID]pendingCopy // the replica fetches in progress
	copies    map[copyKey][]transfer          // oldest first
	transfers int                             // number of transfers in copies
	received  map[batchKey]arrival            // the latest of each batch, which may be appended much later
}

// batchKey identifies a batch by the offset after it.
type batchKey struct {
	tp  event.TP
	end int64
}

// arrival is the receipt of records by a follower.
type arrival struct {
	at     event.Time
	inSync bool // the follower was in the ISR, so no throttle applied to the transfer
}

// copyKey identifies the copying of a partition to a follower while the ISR stays the same.
type copyKey struct {
	tp       event.TP
	follower event.NodeID
	epoch    int32 // partition epoch
}

// pendingCopy is a replica fetch that a leader has received.
type pendingCopy struct {
	follower event.NodeID
	after    int // number of transfers that preceded its arrival
}

type transfer struct {
	index int        // among the transfers of the shard
	until event.Time // when it would end at the configured rate, after the earlier ones of its key
}

// endOf returns when the transfers of key among the shard's first n would end at the configured rate.
func (t *throttleModel) endOf(key copyKey, n int) event.Time {
	for _, x := range slices.Backward(t.copies[key]) {
		if x.index < n {
			return x.until
		}
	}
	return 0
}

func (t *throttleModel) charge(key copyKey, at event.Time, bytes int, rate int64) {
	until := max(t.endOf(key, t.transfers), at) + event.Time(bytes)*event.Second/event.Time(rate)
	t.copies[key] = append(t.copies[key], transfer{index: t.transfers, until: until})
	t.transfers++
}

func newThrottleModel() throttleModel {
	return throttleModel{
		fetches: map[event.RequestID]pendingCopy{}, copies: map[copyKey][]transfer{}, received: map[batchKey]arrival{},
	}
}

// throttleSlack is the burst that a throttle allows, and a millisecond for rounding.
const throttleSlack = 101 * event.Millisecond

func (m *Model) noteReplicaFetch(ev *event.Event) {
	t := &m.node.workers[m.worker].throttles
	if h := m.header; t.copies == nil && h.LeaderRate+h.FollowerRate > 0 {
		*t = newThrottleModel()
	}
	if f, ok := ev.Body.(*event.ReplicaFetch); ok && t.fetches != nil {
		t.fetches[ev.RequestID] = pendingCopy{follower: f.Node, after: t.transfers}
	}
}

// throttledCopy returns the key for copying tp to a follower. ok is false if no throttle applies.
func (m *Model) throttledCopy(tp event.TP, follower event.NodeID) (key copyKey, ok bool) {
	r := m.localReplica(tp)
	if r == nil || slices.Contains(r.current().isr, follower) || m.latestImage().Topic(tp.Topic) == nil {
		return key, false
	}
	list, _ := override(m.latestImage(), event.ResourceTopic, r.Name, "leader.replication.throttled.replicas")
	return copyKey{tp, follower, r.current().PartitionEpoch}, list == "*" &&
		m.header.TopicNamed(r.Name).Throttled
}

// checkCopy checks that the transfers of key among the shard's first n have had their time.
func (m *Model) checkCopy(key copyKey, n int, rate int64) {
	m.cl.Count(property.ReplicationThrottle)
	if early := m.node.workers[m.worker].throttles.endOf(key, n) - m.now; early > throttleSlack {
		m.failf(property.ReplicationThrottle,
			"%s: copying to broker %d continues %d ms earlier than %d bytes per second allow", m.localReplica(key.tp),
			key.follower, early/event.Millisecond, rate)
	}
}

// checkLeaderThrottle checks the records that a leader sends. Every response counts, and delays the requests that
// arrive after it. Requests of a follower's other fetchers that were already waiting may be read concurrently.
func (m *Model) checkLeaderThrottle(id event.RequestID, f *event.ReplicaFetched) {
	t, rate := &m.node.workers[m.worker].throttles, m.header.LeaderRate
	fetch := t.fetches[id]
	for i := 0; rate > 0 && i < len(f.Partitions); i++ {
		got := &f.Partitions[i]
		if key, ok := m.throttledCopy(got.TP, fetch.follower); ok && len(got.Records) > 0 {
			m.checkCopy(key, fetch.after, rate)
			t.charge(key, m.now, len(slices.Concat(got.Records...)), rate)
		}
	}
	delete(t.fetches, id)
}

// noteReceived records the arrival of a leader's response at a follower, before the follower handles it.
func (m *Model) noteReceived(ev *event.Event, f *event.ReplicaFetched) {
	t := &m.node.workers[broker.WorkerOf(ev.RequestID.Sender())].throttles
	for i := 0; t.received != nil && i < len(f.Partitions); i++ {
		got := &f.Partitions[i]
		r := m.localReplica(got.TP)
		inSync := r != nil && slices.Contains(r.current().isr, m.node.id)
		for b := range record.Batches(got.Records) {
			t.received[batchKey{got.TP, b.NextOffset()}] = arrival{at: ev.Now, inSync: inSync}
		}
	}
}

// noteCopied records a batch that a follower appends. Its transfer counts from its arrival.
func (m *Model) noteCopied(tp event.TP, b record.Batch) {
	if rate := m.header.FollowerRate; rate > 0 {
		if key, ok := m.throttledCopy(tp, m.node.id); ok {
			m.worker = m.shardOf(tp) // Stepped sets it only after the step
			m.node.workers[m.worker].throttles.chargeReceived(key, b.NextOffset(), len(b), rate)
		}
	}
}

// chargeReceived charges the batch before offset end, if it arrived while the follower was outside the ISR.
func (t *throttleModel) chargeReceived(key copyKey, end int64, bytes int, rate int64) {
	if received := t.received[batchKey{key.tp, end}]; !received.inSync {
		t.charge(key, received.at, bytes, rate)
	}
}

// checkFollowerThrottle checks that a follower does not ask for more records too early.
func (m *Model) checkFollowerThrottle(f *event.ReplicaFetch) {
	for i, rate := 0, m.header.FollowerRate; rate > 0 && i < len(f.Partitions); i++ {
		if key, ok := m.throttledCopy(f.Partitions[i].TP, m.node.id); ok {
			m.checkCopy(key, m.node.workers[m.worker].throttles.transfers, rate)
		}
	}
}
