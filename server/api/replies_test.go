package api

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// in every API version, a kmsg client decodes all fields of the core's response that the version supports.
func TestResponsesRoundTripInEveryVersion(t *testing.T) {
	a := New(Config{})
	eachVersion(func(row kafka.API, v int16) {
		if row.Key == kafka.KeyAPIVersions {
			return // never reaches the core
		}
		if isGroupAPI(row.Key) || isSecurityAPI(row.Key) {
			return // see groups_test.go and the golden frames
		}
		rapid.Check(t, func(rt *rapid.T) {
			req := example(row.Key, v)
			out := a.Decode(requestID, frameOf(req))
			if out.Body == nil || out.Pending == nil || out.Close || out.Response != nil {
				t.Fatalf("%s v%d: %+v", row.Name, v, out)
			}
			if out.Pending.Key() != row.Key || out.Pending.Version() != v || out.Pending.RequestID != requestID {
				t.Fatalf("%s v%d: pending %+v", row.Name, v, out.Pending)
			}
			reply := newGenerator(rapid.Uint64().Draw(rt, "seed")).reply(out.Body)
			bufs, closing := a.Encode(out.Pending, reply)
			if closing {
				t.Fatalf("%s v%d: Encode closed the connection", row.Name, v)
			}
			resp := clientReads(rt, req, bytes.Join(bufs, nil))
			got, want := flatten(v, resp), expected(v, req, reply)
			if !reflect.DeepEqual(got, want) {
				rt.Fatalf("%s v%d:\ngot  %+v\nwant %+v", row.Name, v, got, want)
			}
		})
	})
}

// line is one item of a flattened response: its key and its values.
type line struct {
	at     []any
	values []any
}

// since returns x from version first on, and def for older versions.
func since[T any](v, first int16, x, def T) T {
	if v >= first {
		return x
	}
	return def
}

// flatten returns the lines of a decoded response.
func flatten(_ int16, resp kmsg.Response) (lines []line) {
	add := func(at []any, values ...any) { lines = append(lines, line{at, values}) }
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		for _, b := range r.Brokers {
			add([]any{"leader", b.NodeID}, b.Host, b.Port, value(b.Rack))
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, t.TopicID, p.Partition}, p.ErrorCode, p.BaseOffset, p.LogAppendTime,
					p.LogStartOffset,
					value(p.ErrorMessage), len(p.ErrorRecords), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.FetchResponse:
		for _, b := range r.Brokers {
			add([]any{"leader", b.NodeID}, b.Host, b.Port, value(b.Rack))
		}
		add([]any{"session"}, r.SessionID, r.ErrorCode, r.ThrottleMillis)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, t.TopicID, p.Partition}, p.ErrorCode, p.HighWatermark, p.LastStableOffset,
					p.LogStartOffset, string(p.RecordBatches), p.RecordBatches == nil, p.PreferredReadReplica,
					len(p.AbortedTransactions), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch,
					p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset)
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, p.ErrorCode, p.Offset, p.Timestamp, p.LeaderEpoch)
			}
		}
	case *kmsg.OffsetForLeaderEpochResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, p.ErrorCode, p.LeaderEpoch, p.EndOffset)
			}
		}
	case *kmsg.DescribeTopicPartitionsResponse:
		for _, t := range r.Topics {
			add([]any{value(t.Topic), t.TopicID}, t.ErrorCode, t.IsInternal, t.AuthorizedOperations)
			for _, p := range t.Partitions {
				add([]any{value(t.Topic), p.Partition}, p.ErrorCode, p.LeaderID, p.LeaderEpoch,
					p.EligibleLeaderReplicas == nil, p.LastKnownELR == nil,
					fmt.Sprint(p.Replicas, p.ISR, p.EligibleLeaderReplicas, p.LastKnownELR, p.OfflineReplicas,
						p.UnknownTags.Len() > 0))
			}
		}
		if r.NextCursor != nil {
			add([]any{"next"}, r.NextCursor.Topic, r.NextCursor.Partition)
		}
	case *kmsg.MetadataResponse:
		add([]any{"cluster"}, value(r.ClusterID), r.ControllerID, r.AuthorizedOperations)
		for _, b := range r.Brokers {
			add([]any{"broker", b.NodeID}, b.Host, b.Port, value(b.Rack))
		}
		for _, t := range r.Topics {
			add([]any{value(t.Topic), t.TopicID}, t.ErrorCode, t.IsInternal, t.AuthorizedOperations)
			for _, p := range t.Partitions {
				add([]any{value(t.Topic), p.Partition}, p.ErrorCode, p.Leader, p.LeaderEpoch,
					len(p.Replicas), len(p.ISR), len(p.OfflineReplicas))
			}
		}
	case *kmsg.FindCoordinatorResponse:
		if len(r.Coordinators) == 0 {
			add([]any{"single"}, r.ErrorCode, value(r.ErrorMessage), r.NodeID, r.Host, r.Port)
		}
		for _, c := range r.Coordinators {
			add([]any{c.Key}, c.ErrorCode, value(c.ErrorMessage), c.NodeID, c.Host, c.Port)
		}
	case *kmsg.CreateTopicsResponse:
		for _, t := range r.Topics {
			add([]any{t.Topic, t.TopicID}, t.ErrorCode, value(t.ErrorMessage), t.NumPartitions, t.ReplicationFactor)
			for _, c := range t.Configs {
				add([]any{t.Topic, c.Name}, value(c.Value), c.ReadOnly, c.Source, c.IsSensitive)
			}
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range r.Topics {
			add([]any{value(t.Topic), t.TopicID}, t.ErrorCode, value(t.ErrorMessage))
		}
	case *kmsg.DeleteRecordsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, p.ErrorCode, p.LowWatermark)
			}
		}
	case *kmsg.InitProducerIDResponse:
		add(nil, r.ErrorCode, r.ProducerID, r.ProducerEpoch)
	case *kmsg.DescribeConfigsResponse:
		for _, res := range r.Resources {
			add([]any{int8(res.ResourceType), res.ResourceName}, res.ErrorCode, value(res.ErrorMessage))
			for _, c := range res.Configs {
				add([]any{res.ResourceName, c.Name}, value(c.Value), c.ReadOnly, int8(c.Source), c.IsSensitive,
					int8(c.ConfigType), value(c.Documentation))
				for _, s := range c.ConfigSynonyms {
					add([]any{c.Name, s.Name}, value(s.Value), int8(s.Source))
				}
			}
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range r.Topics {
			add([]any{t.Topic}, t.ErrorCode, value(t.ErrorMessage))
		}
	case *kmsg.AlterConfigsResponse:
		for _, res := range r.Resources {
			add([]any{int8(res.ResourceType), res.ResourceName}, res.ErrorCode, value(res.ErrorMessage))
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, res := range r.Resources {
			add([]any{int8(res.ResourceType), res.ResourceName}, res.ErrorCode, value(res.ErrorMessage))
		}
	case *kmsg.DescribeClusterResponse:
		add([]any{"cluster"}, r.ClusterID, r.ControllerID, r.EndpointType, r.ClusterAuthorizedOperations)
		for _, b := range r.Brokers {
			add([]any{b.NodeID}, b.Host, b.Port, value(b.Rack), b.IsFenced)
		}
	case *kmsg.DescribeQuorumResponse:
		p := r.Topics[0].Partitions[0]
		add([]any{r.Topics[0].Topic, p.Partition}, r.ErrorCode, value(r.ErrorMessage), p.ErrorCode,
			value(p.ErrorMessage), p.LeaderID, p.LeaderEpoch, p.HighWatermark)
		for i, s := range slices.Concat(p.CurrentVoters, p.Observers) {
			add([]any{i < len(p.CurrentVoters), s.ReplicaID}, s.ReplicaDirectoryID, s.LogEndOffset,
				s.LastFetchTimestamp, s.LastCaughtUpTimestamp)
		}
		for _, n := range r.Nodes {
			add([]any{"listener", n.NodeID}, event.Address(n.Listeners[0].Host, n.Listeners[0].Port))
		}
	case *kmsg.ElectLeadersResponse:
		add(nil, r.ErrorCode)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, p.ErrorCode, value(p.ErrorMessage))
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage), r.AllowReplicationFactorChange)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, p.ErrorCode, value(p.ErrorMessage))
			}
		}
	case *kmsg.ListPartitionReassignmentsResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add([]any{t.Topic, p.Partition}, fmt.Sprint(p.Replicas, p.AddingReplicas, p.RemovingReplicas))
			}
		}
	case *kmsg.UpdateFeaturesResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage))
		for _, one := range r.Results {
			add([]any{one.Feature}, one.ErrorCode, value(one.ErrorMessage))
		}
	case *kmsg.UnregisterBrokerResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage))
	case *kmsg.AddRaftVoterResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage))
	case *kmsg.RemoveRaftVoterResponse:
		add(nil, r.ErrorCode, value(r.ErrorMessage))
	}
	return lines
}

// expected returns the lines that a client of version v should see for reply.
func expected(v int16, request kmsg.Request, reply event.Body) (lines []line) {
	add := func(at []any, values ...any) { lines = append(lines, line{at, values}) }
	named := func(first int16, name string, id [16]byte) []any {
		if v >= first {
			return []any{"", id}
		}
		return []any{name, [16]byte{}}
	}
	switch r := reply.(type) {
	case *event.ProduceReply:
		for _, b := range since(v, 10, r.Leaders, nil) {
			add([]any{"leader", int32(b.Node)}, b.Host, b.Port, b.Rack)
		}
		i := 0
		for _, t := range request.(*kmsg.ProduceRequest).Topics {
			for _, p := range t.Partitions {
				a := r.Partitions[i]
				i++
				reason, base, at := a.Reason, int64(-1), int64(-1)
				if a.Code == event.CodeNone {
					reason, base, at = "", a.BaseOffset, a.LogAppendTime
				}
				hint := expectedHint(v, 10, a.Code, a.Leader)
				add(append(named(13, t.Topic, t.TopicID), p.Partition), int16(a.Code), base, at,
					since(v, 5, a.LogStart, -1),
					since(v, 8, reason, ""), 0, int32(hint.Node), hint.Epoch)
			}
		}
	case *event.FetchReply:
		for _, b := range since(v, 16, r.Leaders, nil) {
			add([]any{"leader", int32(b.Node)}, b.Host, b.Port, b.Rack)
		}
		add([]any{"session"}, int32(0), int16(0), int32(0))
		i := 0
		for _, t := range request.(*kmsg.FetchRequest).Topics {
			for _, p := range t.Partitions {
				a := r.Partitions[i]
				i++
				hint, diverging, preferred := expectedHint(v, 12, a.Code, a.Leader), event.EpochEnd{Epoch: -1, End: -1},
					int32(-1)
				if v >= 11 && a.HasPreferred {
					preferred = int32(a.Preferred)
				}
				if v >= 12 && a.Diverging {
					diverging = event.EpochEnd{Epoch: a.DivergingEpoch, End: a.DivergingEnd}
				}
				add(append(named(13, t.Topic, t.TopicID), p.Partition), int16(a.Code), a.HighWatermark, a.LastStable,
					since(v, 5, a.LogStart, -1), string(bytes.Join(a.Records, nil)), false, preferred,
					0, int32(hint.Node), hint.Epoch, diverging.Epoch, diverging.End)
			}
		}
	case *event.ListOffsetsReply:
		i := 0
		for _, t := range request.(*kmsg.ListOffsetsRequest).Topics {
			for _, p := range t.Partitions {
				a := r.Partitions[i]
				i++
				if a.Code != event.CodeNone || a.Offset < 0 {
					a.Offset, a.Timestamp, a.Epoch = -1, -1, -1
				}
				add([]any{t.Topic, p.Partition}, int16(a.Code), a.Offset, a.Timestamp, since(v, 4, a.Epoch, -1))
			}
		}
	case *event.OffsetForLeaderEpochReply:
		i := 0
		for _, t := range request.(*kmsg.OffsetForLeaderEpochRequest).Topics {
			for _, p := range t.Partitions {
				a := r.Partitions[i]
				i++
				if a.Code != event.CodeNone {
					a.Epoch, a.End = -1, -1
				}
				add([]any{t.Topic, p.Partition}, int16(a.Code), a.Epoch, a.End)
			}
		}
	case *event.DescribeTopicPartitionsReply:
		for _, t := range r.Topics {
			operations := int32(3576) // all that a topic has
			if t.Code == event.CodeTopicAuthorizationFailed || t.Code == event.CodeUnknownTopicID {
				operations = math.MinInt32
			}
			add([]any{t.Name, [16]byte(t.ID)}, int16(t.Code), t.Internal, operations)
			for _, p := range t.Partitions {
				add([]any{t.Name, p.Partition}, int16(p.Code), int32(p.Leader.Node), p.Leader.Epoch, false, false,
					fmt.Sprint(p.Replicas, p.ISR, p.ELR, p.LastELR, p.Offline, p.Recovering))
			}
		}
		if r.Next != nil {
			add([]any{"next"}, r.Next.Name, r.Next.Partition)
		}
	case *event.MetadataReply:
		add([]any{"cluster"}, since(v, 2, r.ClusterID, ""), since(v, 1, int32(r.Controller), -1), int32(math.MinInt32))
		for _, b := range r.Brokers {
			if !b.Fenced {
				add([]any{"broker", int32(b.Node)}, b.Host, b.Port, since(v, 1, b.Rack, ""))
			}
		}
		for _, t := range r.Topics {
			add([]any{t.Name, since(v, 10, [16]byte(t.ID), [16]byte{})}, int16(t.Code), since(v, 1, t.Internal, false),
				int32(math.MinInt32))
			for _, p := range t.Partitions {
				add([]any{t.Name, p.Partition}, int16(p.Code), int32(p.Leader.Node), since(v, 7, p.Leader.Epoch, -1),
					len(p.Replicas), len(p.ISR), since(v, 5, len(p.Offline), 0))
			}
		}
	case *event.FindCoordinatorReply:
		for _, c := range r.Coordinators {
			at := []any{since(v, 4, c.Key, "single")}
			add(at, int16(c.Code), since(v, 1, c.Reason, ""), int32(c.Node), c.Host, c.Port)
		}
	case *event.CreateTopicsReply:
		for _, t := range r.Topics {
			if t.Code != event.CodeNone {
				t.ID, t.Partitions, t.Replicas, t.Configs = event.UUID{}, -1, -1, nil
			}
			add([]any{t.Name, since(v, 7, [16]byte(t.ID), [16]byte{})}, int16(t.Code), t.Reason,
				since(v, 5, t.Partitions, -1),
				since(v, 5, t.Replicas, -1))
			for _, c := range t.Configs {
				if secret := c.Type == event.ConfigTypePassword; v >= 5 {
					add([]any{t.Name, c.Key}, hidden(c.Value, secret), c.ReadOnly, c.Source, secret)
				}
			}
		}
	case *event.DeleteTopicsReply:
		for _, t := range r.Topics {
			add([]any{t.Name, since(v, 6, [16]byte(t.ID), [16]byte{})}, int16(t.Code), since(v, 5, t.Reason, ""))
		}
	case *event.DeleteRecordsReply:
		i := 0
		for _, t := range request.(*kmsg.DeleteRecordsRequest).Topics {
			for _, p := range t.Partitions {
				a := r.Partitions[i]
				i++
				if a.Code != event.CodeNone {
					a.LowWatermark = -1
				}
				add([]any{t.Topic, p.Partition}, int16(a.Code), a.LowWatermark)
			}
		}
	case *event.InitProducerIDReply:
		if r.Code != event.CodeNone {
			add(nil, int16(r.Code), int64(-1), int16(-1))
		} else {
			add(nil, int16(r.Code), r.ProducerID, r.ProducerEpoch)
		}
	case *event.DescribeConfigsReply:
		for _, res := range r.Resources {
			add([]any{res.Type, res.Name}, int16(res.Code), res.Reason)
			for _, c := range res.Configs {
				secret := c.Type == event.ConfigTypePassword
				add([]any{res.Name, c.Key}, hidden(c.Value, secret), c.ReadOnly, c.Source, secret,
					since(v, 3, c.Type, 0), since(v, 3, c.Doc, ""))
				for _, s := range c.Synonyms {
					add([]any{c.Key, s.Key}, hidden(s.Value, secret), s.Source)
				}
			}
		}
	case *event.CreatePartitionsReply:
		for _, t := range r.Topics {
			add([]any{t.Name}, int16(t.Code), t.Reason)
		}
	case *event.AlterConfigsReply:
		for _, res := range r.Resources {
			add([]any{res.Type, res.Name}, int16(res.Code), res.Reason)
		}
	case *event.DescribeClusterReply:
		add([]any{"cluster"}, r.ClusterID, int32(r.Controller), int8(1), int32(math.MinInt32))
		for _, b := range r.Brokers {
			if !b.Fenced {
				add([]any{int32(b.Node)}, b.Host, b.Port, b.Rack, false)
			}
		}
	case *event.DescribeQuorumReply:
		add([]any{"__cluster_metadata", int32(0)}, int16(r.Code), since(v, 2, r.Reason, ""), int16(r.Code),
			since(v, 2, r.Reason, ""), int32(r.Leader.Node),
			r.Leader.Epoch, r.HighWatermark)
		members := slices.Concat(r.Voters, r.Observers)
		for i, m := range members {
			add([]any{i < len(r.Voters), int32(m.Node)}, since(v, 2, [16]byte(m.Directory), [16]byte{}), m.End,
				since(v, 1, m.LastFetchMs, -1), since(v, 1, m.LastCaughtUpMs, -1))
		}
		for _, m := range members {
			if v >= 2 && m.Address != "" {
				add([]any{"listener", int32(m.Node)}, m.Address)
			}
		}
	case *event.ElectLeadersReply:
		add(nil, since(v, 1, int16(r.Code), 0))
		for _, p := range r.Partitions {
			add([]any{p.Name, p.Partition}, int16(p.Code), p.Reason)
		}
	case *event.AlterPartitionReassignmentsReply:
		add(nil, int16(0), "", true)
		for _, p := range r.Partitions {
			add([]any{p.Name, p.Partition}, int16(p.Code), p.Reason)
		}
	case *event.ListPartitionReassignmentsReply:
		add(nil, int16(0), "")
		for _, p := range r.Partitions {
			add([]any{p.Name, p.Partition}, fmt.Sprint(p.Replicas, p.Adding, p.Removing))
		}
	case *event.AdminReply:
		add(nil, int16(r.Code), r.Reason)
		if u, ok := request.(*kmsg.UpdateFeaturesRequest); ok && v < 2 {
			for _, one := range u.FeatureUpdates {
				add([]any{one.Feature}, int16(r.Code), r.Reason)
			}
		}
	}
	return lines
}

// expectedHint returns the leader hint that a response should carry.
func expectedHint(v, first int16, code event.Code, leader event.Leader) event.Leader {
	wrong := code == event.CodeNotLeaderOrFollower || code == event.CodeFencedLeaderEpoch
	if v < first || !wrong || leader.Node < 0 {
		return event.Leader{Node: -1, Epoch: -1}
	}
	return leader
}

func hidden(s string, secret bool) string {
	if secret {
		return ""
	}
	return s
}
