package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeQuorum (key 55), versions 0 to 2, all flexible (KIP-595).
//
//	v0   voters and observers of partition 0 of __cluster_metadata, with their log ends
//	v1   last fetch and last caught-up timestamps (KIP-836)
//	v2   directory IDs, listeners and error messages (KIP-853)
//
// Any other topic yields a top-level UNKNOWN_TOPIC_OR_PARTITION. Without a leader, the response has an error and the
// locally known voters.
var describeQuorum = handler{
	key:    kafka.KeyDescribeQuorum,
	decode: decodeDescribeQuorum,
	encode: encodeDescribeQuorum,
}

func decodeDescribeQuorum(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeQuorumRequest)
	if len(req.Topics) == 1 && req.Topics[0].Topic == quorumTopic {
		if parts := req.Topics[0].Partitions; len(parts) == 1 && parts[0].Partition == 0 {
			return &event.DescribeQuorum{}, nil
		}
	}
	resp := response(p, kmsg.NewPtrDescribeQuorumResponse)
	resp.ErrorCode = int16(event.CodeUnknownTopicOrPartition)
	resp.ErrorMessage = text("only partition 0 of " + quorumTopic + " has a quorum")
	return nil, resp
}

func encodeDescribeQuorum(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.DescribeQuorumReply](p, reply)
	resp := response(p, kmsg.NewPtrDescribeQuorumResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	part := kmsg.NewDescribeQuorumResponseTopicPartition()
	part.ErrorCode, part.ErrorMessage = int16(r.Code), text(r.Reason)
	part.LeaderID, part.LeaderEpoch, part.HighWatermark = int32(r.Leader.Node), r.Leader.Epoch, r.HighWatermark
	members := func(from []event.QuorumMember) (to []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
		for i := range from {
			m, s := &from[i], kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
			s.ReplicaID, s.ReplicaDirectoryID, s.LogEndOffset = int32(m.Node), m.Directory, m.End
			s.LastFetchTimestamp, s.LastCaughtUpTimestamp = m.LastFetchMs, m.LastCaughtUpMs
			to = append(to, s)
			if m.Address != "" {
				n, l := kmsg.NewDescribeQuorumResponseNode(), kmsg.NewDescribeQuorumResponseNodeListener()
				l.Name = event.PeerListener
				l.Host, l.Port = event.HostPort(m.Address)
				n.NodeID, n.Listeners = int32(m.Node), append(n.Listeners, l)
				resp.Nodes = append(resp.Nodes, n)
			}
		}
		return to
	}
	part.CurrentVoters, part.Observers = members(r.Voters), members(r.Observers)
	t := kmsg.NewDescribeQuorumResponseTopic()
	t.Topic, t.Partitions = quorumTopic, append(t.Partitions, part)
	resp.Topics = append(resp.Topics, t)
	if len(r.BrokenLinks)+len(r.Duplicates) > 0 || r.Healing != nil {
		setDetails(&resp.UnknownTags, &event.DescribeQuorumReply{
			BrokenLinks: r.BrokenLinks, Healing: r.Healing, Duplicates: r.Duplicates,
		})
	}
	return p.reply(resp, 2*(len(r.Voters)+len(r.Observers)))
}

// QuorumDetails returns the fields for which Kafka's response has no place: BrokenLinks, Healing and Duplicates. Each
// is nil if the active controller has not reported it.
func QuorumDetails(resp *kmsg.DescribeQuorumResponse) event.DescribeQuorumReply {
	return *cmp.Or(details[*event.DescribeQuorumReply](&resp.UnknownTags), &event.DescribeQuorumReply{})
}
