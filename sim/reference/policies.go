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
	if want != "" && want == m.w.Plan().Header.TopicNamed(r.Name).Codec && got != want &&
		m.latestImage().Topic(r.TP.Topic) != nil {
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
	followers map[event.RequestID]event.NodeID // senders of the replica fetches in progress
	copies    map[copyKey]copyState
	received  map[event.TP]arrival // of the latest records; a large batch may be appended much later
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

type copyState struct {
	offset int64      // of the last transfer
	until  event.Time // when the transfers so far would end at the configured rate
}

// throttleSlack is the burst that a throttle allows, and a millisecond for rounding.
const throttleSlack = 101 * event.Millisecond

func (m *Model) noteReplicaFetch(ev *event.Event) {
	t := &m.node.workers[m.worker].throttles
	if h := &m.w.Plan().Header; t.copies == nil && h.LeaderRate+h.FollowerRate > 0 {
		*t = throttleModel{map[event.RequestID]event.NodeID{}, map[copyKey]copyState{}, map[event.TP]arrival{}}
	}
	if f, ok := ev.Body.(*event.ReplicaFetch); ok && t.followers != nil {
		t.followers[ev.RequestID] = f.Node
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
		m.w.Plan().Header.TopicNamed(r.Name).Throttled
}

func (m *Model) chargeCopy(key copyKey, at event.Time, offset int64, bytes int, rate int64) {
	copies := m.node.workers[m.worker].throttles.copies
	copies[key] = copyState{offset, max(copies[key].until, at) + event.Time(bytes)*event.Second/event.Time(rate)}
}

func (m *Model) checkCopy(key copyKey, rate int64) {
	if early := m.node.workers[m.worker].throttles.copies[key].until - m.now; early > throttleSlack {
		m.failf(property.ReplicationThrottle,
			"%s: copying to broker %d continues %d ms earlier than %d bytes per second allow", m.localReplica(key.tp),
			key.follower, early/event.Millisecond, rate)
	}
}

// checkLeaderThrottle checks the records that a leader sends. Repeated offsets do not count, because their reads may
// have been concurrent.
func (m *Model) checkLeaderThrottle(id event.RequestID, f *event.ReplicaFetched) {
	t, rate := &m.node.workers[m.worker].throttles, m.w.Plan().Header.LeaderRate
	for i := 0; rate > 0 && i < len(f.Partitions); i++ {
		got := &f.Partitions[i]
		key, ok := m.throttledCopy(got.TP, t.followers[id])
		if last, known := t.copies[key]; ok && len(got.Records) > 0 && (!known || got.Offset > last.offset) {
			m.checkCopy(key, rate)
			m.chargeCopy(key, m.now, got.Offset, len(slices.Concat(got.Records...)), rate)
		}
	}
	delete(t.followers, id)
}

// noteReceived records the arrival of a leader's response at a follower, before the follower handles it.
func (m *Model) noteReceived(ev *event.Event, f *event.ReplicaFetched) {
	t := &m.node.workers[broker.WorkerOf(ev.RequestID.Sender())].throttles
	for i := 0; t.received != nil && i < len(f.Partitions); i++ {
		if got := &f.Partitions[i]; len(got.Records) > 0 {
			r := m.localReplica(got.TP)
			t.received[got.TP] = arrival{at: ev.Now, inSync: r != nil && slices.Contains(r.current().isr, m.node.id)}
		}
	}
}

// noteCopied records a batch that a follower appends. Its transfer counts from its arrival.
func (m *Model) noteCopied(tp event.TP, b record.Batch) {
	if rate := m.w.Plan().Header.FollowerRate; rate > 0 {
		if key, ok := m.throttledCopy(tp, m.node.id); ok {
			m.worker = m.shardOf(tp) // Stepped sets it only after the step
			m.chargeReceived(key, b.BaseOffset(), len(b), rate)
		}
	}
}

// chargeReceived charges a batch of the latest response, if that arrived while the follower was outside the ISR.
func (m *Model) chargeReceived(key copyKey, offset int64, bytes int, rate int64) {
	if received := m.node.workers[m.worker].throttles.received[key.tp]; !received.inSync {
		m.chargeCopy(key, received.at, offset, bytes, rate)
	}
}

// checkFollowerThrottle checks that a follower does not ask for more records too early.
func (m *Model) checkFollowerThrottle(f *event.ReplicaFetch) {
	for i, rate := 0, m.w.Plan().Header.FollowerRate; rate > 0 && i < len(f.Partitions); i++ {
		if key, ok := m.throttledCopy(f.Partitions[i].TP, m.node.id); ok {
			m.checkCopy(key, rate)
		}
	}
}
