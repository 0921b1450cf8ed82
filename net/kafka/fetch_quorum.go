package kafka

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// Standard Kafka tagged fields of a metadata log Fetch, in addition to those of a replica fetch.
const (
	tagClusterID        = 0 // per request
	tagReplicaDirectory = 0 // per partition of the request (KIP-853)
	tagSnapshotID       = 2 // per partition of the response (KIP-630)
)

// Encoded sizes, in bytes.
const (
	uuidSize           = 16
	voterSize          = 4 + uuidSize
	clusterIDSize      = 22
	maxQuorumFetch     = 176
	maxQuorumFetchResp = 176 // without records and the leader's address
)

// Errors for invalid metadata log fetches.
var (
	errNotMetadataLog = errors.New("metadata fetch must name only the partition of the metadata log")
	errClusterID      = errors.New("cluster ID is not 22 characters of URL-safe base64")
	errNoReceiver     = errors.New("metadata fetch does not identify its receiver")
	errNoSender       = errors.New("response does not identify its cluster and sender")
)

// QuorumTopicID returns Kafka's fixed ID for the topic of the metadata log.
func QuorumTopicID() event.UUID { return event.UUID{15: 1} }

// EncodeQuorumFetch encodes a Fetch request for the metadata log, including the length prefix. m is the message of p.
// Like Kafka, it omits the tagged fields that have their default value.
func EncodeQuorumFetch(h Header, p *event.Packet, m *event.QuorumFetch) []byte {
	e := encoder{flexible: true, buf: h.appendRequestHeader(make([]byte, 0, requestHeader+maxQuorumFetch))}
	e.int32(0)               // maximum wait, which the leader chooses
	e.int32(0)               // min bytes
	e.int32(math.MaxInt32)   // max bytes
	e.buf = append(e.buf, 0) // isolation level
	e.int32(0)               // session ID
	e.int32(-1)              // session epoch
	e.quorumPartition()
	e.int32(m.CurrentLeaderEpoch)
	e.int64(m.FetchOffset)
	e.int32(m.LastFetchedEpoch)
	e.int64(-1) // log start offset
	e.int32(m.MaxBytes)
	tags := e.beginTags()
	if !p.From.Directory.IsZero() {
		e.addTag(tags, tagReplicaDirectory, uuidSize)
		e.buf = append(e.buf, p.From.Directory[:]...)
	}
	if m.HighWatermark != math.MaxInt64 {
		e.addTag(tags, tagHighWatermark, 8)
		e.int64(m.HighWatermark)
	}
	e.tagsEnd()
	e.length(0) // forgotten topics
	e.length(0) // rack
	tags = e.beginTags()
	if !p.Cluster.IsZero() {
		e.addTag(tags, tagClusterID, 1+clusterIDSize)
		e.length(clusterIDSize)
		e.buf = base64.RawURLEncoding.AppendEncode(e.buf, p.Cluster[:])
	}
	if p.From.Node != -1 {
		e.addTag(tags, tagReplicaState, 4+8+1)
		e.int32(int32(p.From.Node))
		e.int64(-1) // broker epoch
		e.tagsEnd()
	}
	e.voter(tags, TagReceiver, p.To)
	return setFrameLength(e.buf)
}

// EncodeQuorumFetchResponse encodes the response to a metadata log Fetch, including the length prefix, as buffers to
// send in order. m is the message of p. Its records are not copied.
func EncodeQuorumFetchResponse(h Header, p *event.Packet, m *event.QuorumFetchReply) [][]byte {
	capacity := responseHeader + maxQuorumFetchResp + len(p.LeaderAddress)
	e := encoder{flexible: true, buf: h.appendHeader(make([]byte, 0, capacity))}
	e.int32(h.ThrottleMs)
	e.int16(0) // error code
	e.int32(0) // session ID
	e.quorumPartition()
	e.int16(int16(m.ErrorCode))
	e.int64(m.HighWatermark)
	e.int64(-1)              // last stable offset
	e.int64(-1)              // log start offset
	e.buf = append(e.buf, 0) // aborted transactions: null
	e.int32(-1)              // preferred read replica
	size := sizeOf(m.Records)
	e.length(size)
	split := len(e.buf)
	e.quorumResponseTags(m)
	e.tagsEnd()
	tags := e.beginTags()
	e.addTag(tags, TagCluster, uuidSize)
	e.buf = append(e.buf, p.Cluster[:]...)
	e.voter(tags, TagSender, p.From)
	if p.LeaderAddress != "" {
		e.addTag(tags, TagLeaderAddress, len(p.LeaderAddress))
		e.buf = append(e.buf, p.LeaderAddress...)
	}
	binary.BigEndian.PutUint32(e.buf, uint32(len(e.buf)+size-4))
	if size == 0 {
		return [][]byte{e.buf}
	}
	out := append(make([][]byte, 0, len(m.Records)+2), e.buf[:split:split])
	return append(append(out, m.Records...), e.buf[split:])
}

// quorumResponseTags writes the tagged fields of the partition.
func (e *encoder) quorumResponseTags(m *event.QuorumFetchReply) {
	tags := e.beginTags()
	if m.Diverging {
		e.diverging(tags, m.DivergingEpoch, m.DivergingEnd)
	}
	if m.Leader != (event.Leader{Node: -1, Epoch: -1}) {
		e.leader(tags, m.Leader)
	}
	if m.Snapshot != (event.SnapshotID{}) {
		e.addTag(tags, tagSnapshotID, 8+4+1)
		e.int64(m.Snapshot.End)
		e.int32(m.Snapshot.Epoch)
		e.tagsEnd()
	}
}

// quorumPartition begins a list of one topic with one partition, up to the partition's number.
func (e *encoder) quorumPartition() {
	topic := QuorumTopicID()
	e.length(1)
	e.buf = append(e.buf, topic[:]...)
	e.length(1)
	e.int32(0)
}

// beginTags begins a section of fewer than 128 tagged fields, and returns its position for addTag.
func (e *encoder) beginTags() int {
	e.buf = append(e.buf, 0)
	return len(e.buf) - 1
}

// addTag is tag for a field that is counted in the given section.
func (e *encoder) addTag(section int, number uint32, size int) {
	e.buf[section]++
	e.tag(number, size)
}

func (e *encoder) voter(section int, number uint32, v event.VoterID) {
	e.addTag(section, number, voterSize)
	e.int32(int32(v.Node))
	e.buf = append(e.buf, v.Directory[:]...)
}

// DecodeQuorumFetch decodes a Fetch request for the metadata log into all fields of p except RequestID. p does not
// alias body, and is invalid after an error.
func DecodeQuorumFetch(h Header, body []byte, p *event.Packet) error {
	w := newScanner(h, body)
	w.span(5*4 + 1) // limits, isolation level and session
	w.quorumPartition()
	m := event.QuorumFetch{
		CurrentLeaderEpoch: w.int32(), FetchOffset: w.int64(), LastFetchedEpoch: w.int32(),
		HighWatermark: math.MaxInt64,
	}
	w.span(8) // log start offset
	m.MaxBytes = w.int32()
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagReplicaDirectory:
			copy(p.From.Directory[:], r.span(uuidSize))
		case tagHighWatermark:
			m.HighWatermark = r.int64()
		}
		w.adopt(r.err)
	})
	w.tags(nil)
	if w.length(false, true) > 0 { // forgotten topics
		w.fail(errNotMetadataLog)
	}
	w.str(false) // rack
	w.quorumFetchTags(p)
	if w.err != nil {
		return fmt.Errorf("request body: %w", w.err)
	}
	p.Message = m
	return nil
}

// quorumFetchTags reads the request's tagged fields, which must identify the receiver.
func (w *scanner) quorumFetchTags(p *event.Packet) {
	hasReceiver := false
	p.From.Node = -1
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch {
		case tag == tagClusterID:
			p.Cluster = r.clusterID()
		case tag == tagReplicaState:
			p.From.Node = event.NodeID(r.int32())
			r.int64() // broker epoch
		case tag == TagReceiver && len(value) == voterSize:
			p.To, hasReceiver = r.voter(), true
		}
		w.adopt(r.err)
	})
	if !hasReceiver {
		w.fail(errNoReceiver)
	}
}

// DecodeQuorumFetchResponse decodes the response to the metadata log fetch sent. The caller must set the packet's
// receiver and request ID. The records, which alias body, are one slice of unverified bytes, or none.
func DecodeQuorumFetchResponse(h Header, body []byte, sent *event.QuorumFetch) (*event.Packet, error) {
	w := newScanner(h, body)
	w.span(4 + 2 + 4) // throttle time, error code and session ID
	w.quorumPartition()
	m := event.QuorumFetchReply{
		ErrorCode: event.Code(w.int16()), HighWatermark: w.int64(), Leader: event.Leader{Node: -1, Epoch: -1},
		RequestEpoch: sent.CurrentLeaderEpoch, FetchOffset: sent.FetchOffset, LastFetchedEpoch: sent.LastFetchedEpoch,
	}
	w.span(8 + 8)                          // last stable offset and log start offset
	for range w.arrayLen(8+8+1, 0, true) { // aborted transactions
		w.span(8 + 8)
		w.tags(nil)
	}
	w.int32() // preferred read replica
	if records := w.nullBytes(); len(records) > 0 {
		m.Records = [][]byte{records}
	}
	w.quorumResponseTags(&m)
	w.tags(nil)
	p, hasCluster, hasSender := &event.Packet{}, false, false
	w.tags(func(tag uint32, value []byte) {
		switch r := (reader{rest: value}); {
		case tag == TagCluster && len(value) == uuidSize:
			p.Cluster, hasCluster = event.UUID(value), true
		case tag == TagSender && len(value) == voterSize:
			p.From, hasSender = r.voter(), true
		case tag == TagLeaderAddress:
			p.LeaderAddress = string(value)
		}
	})
	if !hasCluster || !hasSender {
		w.fail(errNoSender)
	}
	if w.err != nil {
		return nil, fmt.Errorf("response body: %w", w.err)
	}
	p.Message = m
	return p, nil
}

// quorumResponseTags reads the tagged fields of the partition.
func (w *scanner) quorumResponseTags(m *event.QuorumFetchReply) {
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagDivergingEpoch:
			if epoch, end := r.int32(), r.int64(); end >= 0 {
				m.Diverging, m.DivergingEpoch, m.DivergingEnd = true, epoch, end
			}
		case tagCurrentLeader:
			m.Leader = event.Leader{Node: event.NodeID(r.int32()), Epoch: r.int32()}
		case tagSnapshotID:
			if id := (event.SnapshotID{End: r.int64(), Epoch: r.int32()}); id.End >= 0 {
				m.Snapshot = id
			}
		}
		w.adopt(r.err)
	})
}

// quorumPartition reads what encoder.quorumPartition writes.
func (w *scanner) quorumPartition() {
	var topic event.UUID
	topics := w.length(false, true)
	copy(topic[:], w.span(uuidSize))
	partitions, number := w.length(false, true), w.int32()
	if topics != 1 || topic != QuorumTopicID() || partitions != 1 || number != 0 {
		w.fail(errNotMetadataLog)
	}
}

// adopt fails r with the error of a nested reader, unless that is nil.
func (r *reader) adopt(err error) {
	if err != nil {
		r.fail(err)
	}
}

func (r *reader) voter() (v event.VoterID) {
	v.Node = event.NodeID(r.int32())
	copy(v.Directory[:], r.span(uuidSize))
	return v
}

// clusterID reads a cluster ID in Kafka's text format. A null or empty string is the zero ID.
func (r *reader) clusterID() (id event.UUID) {
	text := r.span(max(int(r.uvarint())-1, 0))
	if len(text) == 0 {
		return id
	}
	if len(text) != clusterIDSize {
		r.fail(errClusterID)
		return id
	}
	n, err := base64.RawURLEncoding.Strict().Decode(id[:], text)
	if err != nil || n != uuidSize {
		r.fail(errClusterID)
	}
	return id
}
