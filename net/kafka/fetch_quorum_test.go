package kafka

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"math"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

func drawID(t *rapid.T, label string) event.UUID {
	return rapid.SampledFrom([]event.UUID{{}, {0: 0xfb, 7: 0xff, 15: 9}, {3: 1}}).Draw(t, label)
}

func drawVoter(t *rapid.T, label string) event.VoterID {
	return event.VoterID{Node: event.NodeID(rapid.Int32Range(-1, 2).Draw(t, label)), Directory: drawID(t, label)}
}

func voterField(v event.VoterID) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(v.Node)), v.Directory[:]...)
}

// kmsgQuorumFetch builds the request that EncodeQuorumFetch must produce.
func kmsgQuorumFetch(p *event.Packet) *kmsg.FetchRequest {
	m := p.Message.(event.QuorumFetch)
	req, topic, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	part.CurrentLeaderEpoch, part.FetchOffset = m.CurrentLeaderEpoch, m.FetchOffset
	part.LastFetchedEpoch, part.HighWatermark = m.LastFetchedEpoch, m.HighWatermark
	part.ReplicaDirectoryID, part.PartitionMaxBytes = p.From.Directory, m.MaxBytes
	topic.TopicID, topic.Partitions = QuorumTopicID(), append(topic.Partitions, part)
	req.Version, req.ReplicaState.ID, req.Topics = replicaHeader.Version, int32(p.From.Node), append(req.Topics, topic)
	if !p.Cluster.IsZero() {
		req.ClusterID = new(base64.RawURLEncoding.EncodeToString(p.Cluster[:]))
	}
	req.UnknownTags.Set(TagReceiver, voterField(p.To))
	return req
}

// X-3 for metadata log Fetch requests.
func TestQuorumFetch_MatchesKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := event.QuorumFetch{
			CurrentLeaderEpoch: rapid.Int32().Draw(t, "epoch"), FetchOffset: rapid.Int64().Draw(t, "offset"),
			LastFetchedEpoch: rapid.Int32().Draw(t, "last epoch"),
			HighWatermark:    rapid.SampledFrom([]int64{-1, 7, math.MaxInt64}).Draw(t, "high watermark"),
			MaxBytes:         rapid.Int32().Draw(t, "max bytes"),
		}
		p := event.Packet{Cluster: drawID(t, "cluster"), From: drawVoter(t, "from"), To: drawVoter(t, "to"), Message: m}
		req := kmsgQuorumFetch(&p)
		got, want := EncodeQuorumFetch(replicaHeader, &p, &m), EncodeRequest(replicaHeader, req)
		if !bytes.Equal(got, want) {
			t.Fatalf("got  %x\nwant %x", got, want)
		}
		body := req.AppendTo(nil)
		var decoded event.Packet
		if err := DecodeQuorumFetch(replicaHeader, body, &decoded); err != nil || decoded != p {
			t.Fatalf("decoded %+v (error: %v), want %+v", decoded, err, p)
		}
		if n := rapid.IntRange(0, len(body)-1).Draw(t, "cut"); DecodeQuorumFetch(replicaHeader, body[:n], &p) == nil {
			t.Fatalf("accepted the first %d of %d bytes", n, len(body))
		}
	})
}

func TestDecodeQuorumFetch_RejectsInvalidRequests(t *testing.T) {
	for name, change := range map[string]func(*kmsg.FetchRequest){
		"two topics":       func(r *kmsg.FetchRequest) { r.Topics = append(r.Topics, r.Topics[0]) },
		"no partition":     func(r *kmsg.FetchRequest) { r.Topics[0].Partitions = nil },
		"partition 1":      func(r *kmsg.FetchRequest) { r.Topics[0].Partitions[0].Partition = 1 },
		"no receiver":      func(r *kmsg.FetchRequest) { r.UnknownTags = kmsg.Tags{} },
		"short receiver":   func(r *kmsg.FetchRequest) { r.UnknownTags.Set(TagReceiver, []byte{1}) },
		"long cluster ID":  func(r *kmsg.FetchRequest) { r.ClusterID = new("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA") },
		"wrong characters": func(r *kmsg.FetchRequest) { r.ClusterID = new("AAAAAAAAAAAAAAAAAAAA\n\n") },
	} {
		req := kmsgQuorumFetch(&event.Packet{Message: event.QuorumFetch{}})
		change(req)
		if DecodeQuorumFetch(replicaHeader, req.AppendTo(nil), &event.Packet{}) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// kmsgQuorumFetchResponse builds the response that EncodeQuorumFetchResponse must produce.
func kmsgQuorumFetchResponse(p *event.Packet, m *event.QuorumFetchReply) *kmsg.FetchResponse {
	resp, topic := kmsg.NewPtrFetchResponse(), kmsg.NewFetchResponseTopic()
	part := kmsg.NewFetchResponseTopicPartition()
	part.ErrorCode, part.HighWatermark = int16(m.ErrorCode), m.HighWatermark
	part.RecordBatches = append([]byte{}, bytes.Join(m.Records, nil)...)
	part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = int32(m.Node), m.Epoch
	if m.Diverging {
		part.DivergingEpoch.Epoch, part.DivergingEpoch.EndOffset = m.DivergingEpoch, m.DivergingEnd
	}
	if m.Snapshot != (event.SnapshotID{}) {
		part.SnapshotID.EndOffset, part.SnapshotID.Epoch = m.Snapshot.End, m.Snapshot.Epoch
	}
	topic.TopicID, topic.Partitions = QuorumTopicID(), append(topic.Partitions, part)
	resp.Version, resp.Topics = replicaHeader.Version, append(resp.Topics, topic)
	resp.UnknownTags.Set(TagCluster, p.Cluster[:])
	resp.UnknownTags.Set(TagSender, voterField(p.From))
	if p.LeaderAddress != "" {
		resp.UnknownTags.Set(TagLeaderAddress, []byte(p.LeaderAddress))
	}
	return resp
}

func drawQuorumFetchReply(t *rapid.T) event.QuorumFetchReply {
	m := event.QuorumFetchReply{
		ErrorCode: event.Code(rapid.Int16().Draw(t, "code")), HighWatermark: rapid.Int64().Draw(t, "high watermark"),
		Leader:    event.Leader{Node: drawVoter(t, "leader").Node, Epoch: rapid.Int32Range(-1, 1).Draw(t, "epoch")},
		Diverging: rapid.Bool().Draw(t, "diverging"),
		Snapshot:  rapid.SampledFrom([]event.SnapshotID{{}, {End: 9, Epoch: 2}}).Draw(t, "snapshot"),
		Records:   rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 200), 0, 3).Draw(t, "records"),
	}
	if m.Diverging {
		m.DivergingEpoch, m.DivergingEnd = rapid.Int32Range(-1, 1).Draw(t, "at"), rapid.Int64Range(0, 1).Draw(t, "end")
	}
	return m
}

// X-3 for metadata log Fetch responses.
func TestQuorumFetchResponse_MatchesKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawQuorumFetchReply(t)
		p := &event.Packet{
			Cluster: drawID(t, "cluster"), From: drawVoter(t, "from"), LeaderAddress: rapid.String().Draw(t, "address"),
		}
		resp := kmsgQuorumFetchResponse(p, &m)
		got := bytes.Join(EncodeQuorumFetchResponse(replicaHeader, p, &m), nil)
		if want := Encode(replicaHeader, resp, 0); !bytes.Equal(got, want) {
			t.Fatalf("got  %x\nwant %x", got, want)
		}
		m.RequestEpoch, m.FetchOffset, m.LastFetchedEpoch, m.Records = 1, 2, 3, nil
		if records := resp.Topics[0].Partitions[0].RecordBatches; len(records) > 0 {
			m.Records = [][]byte{records}
		}
		p.Message = m
		body, sent := resp.AppendTo(nil), &event.QuorumFetch{CurrentLeaderEpoch: 1, FetchOffset: 2, LastFetchedEpoch: 3}
		decoded, err := DecodeQuorumFetchResponse(replicaHeader, body, sent)
		if err != nil || !reflect.DeepEqual(decoded, p) {
			t.Fatalf("decoded %+v (error: %v), want %+v", decoded, err, p)
		}
		n := rapid.IntRange(0, len(body)-1).Draw(t, "cut")
		if _, err := DecodeQuorumFetchResponse(replicaHeader, body[:n], sent); err == nil {
			t.Fatalf("accepted the first %d of %d bytes", n, len(body))
		}
	})
}
