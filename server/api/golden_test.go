package api

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// TestGoldenFrames pins the bytes of one request and response per API, in the first, first flexible and last version.
// To regenerate:
//
//	go test ./server/api -run Golden -update
func TestGoldenFrames(t *testing.T) {
	a := New(Config{})
	for _, row := range kafka.APIs() {
		var out strings.Builder
		for _, v := range []int16{row.Served, row.Flexible, row.Max} {
			if !row.Serves(v) || strings.Contains(out.String(), fmt.Sprintf("=== %s v%d\n", row.Name, v)) {
				continue
			}
			fmt.Fprintf(&out, "=== %s v%d\n", row.Name, v)
			dumpExchange(&out, a, row.Key, v)
		}
		golden.File(t, filepath.Join("testdata", fmt.Sprintf("%02d_%s.txt", row.Key, strings.ToLower(row.Name))),
			out.String())
	}
}

// TestGoldenFrames_BetweenBrokers pins the bytes of each inter-broker API, which must stay compatible for rolling
// upgrades.
func TestGoldenFrames_BetweenBrokers(t *testing.T) {
	a := NewForBrokers()
	var out strings.Builder
	eachPeerCase(func(row peerCase) {
		d := newGenerator(7)
		request := row.draw(d)
		frame := NewPeerRequest(senderID, request).Frame(correlation)
		fmt.Fprintf(&out, "=== %s v%d\n--- request %s\n%s", row.Name, row.Max, formatBody(request), hex.Dump(frame))
		o := a.Decode(requestID, frame[4:])
		result := d.peerResponse(o.Body)
		bufs, _ := a.Encode(o.Pending, result)
		fmt.Fprintf(&out, "--- response %s\n%s", formatBody(result), hex.Dump(bytes.Join(bufs, nil)))
	})
	golden.Frozen(t, filepath.Join("testdata", "between_brokers.txt"), out.String())
}

// dumpExchange writes a request, its decoded body and the response.
func dumpExchange(out *strings.Builder, a *API, key kafka.Key, v int16) {
	frame := frameOf(example(key, v))
	fmt.Fprintf(out, "--- request\n%s", hex.Dump(frame))
	o := a.Decode(requestID, frame)
	if o.Body == nil {
		fmt.Fprintf(out, "--- response\n%s", hex.Dump(bytes.Join(o.Response, nil)))
		return
	}
	fmt.Fprintf(out, "--- body\n%s\n", formatRequest(o.Body))
	bufs, _ := a.Encode(o.Pending, goldenReply(o.Body))
	fmt.Fprintf(out, "--- reply\n%s", hex.Dump(bytes.Join(bufs, nil)))
}

// formatRequest formats body with one item per line, showing batches by size.
func formatRequest(body event.Body) string {
	if batch, ok := body.(*event.GroupBatch); ok {
		var items []string
		for _, item := range batch.Items {
			items = append(items, formatRequest(item))
		}
		return strings.Join(items, "\n")
	}
	if p, ok := body.(*event.Produce); ok {
		short := *p
		short.Partitions = slices.Clone(p.Partitions)
		for i := range short.Partitions {
			short.Partitions[i].Batch = []byte{byte(len(p.Partitions[i].Batch))}
		}
		body = &short
	}
	text := pointerAddress.ReplaceAllString(fmt.Sprintf("%+v", body), ":set")
	return strings.ReplaceAll(strings.TrimPrefix(text, "&"), "} {", "}\n{")
}

// pointerAddress matches a printed pointer field, which differs between runs.
var pointerAddress = regexp.MustCompile(`:0x[0-9a-f]{8,}`)

// goldenReply returns a fixed response that mixes successes and errors.
func goldenReply(body event.Body) event.Body {
	if reply := groupReply(body, event.CodeNone); reply != nil {
		return reply
	}
	id := event.UUID{0xaa, 15: 0xbb}
	where := []event.Broker{{Node: 2, Host: "two.example", Port: 9092, Rack: "b"}}
	switch b := body.(type) {
	case *event.Produce:
		return &event.ProduceReply{Leaders: where, Partitions: []event.ProducePartitionReply{
			{BaseOffset: 41, LogAppendTime: -1, LogStart: 7},
			{
				Code: event.CodeNotLeaderOrFollower, BaseOffset: -1, LogAppendTime: -1, LogStart: -1,
				Leader: event.Leader{Node: 2, Epoch: 9},
			},
			{Code: event.CodeMessageTooLarge, BaseOffset: -1, LogAppendTime: -1, LogStart: -1, Reason: "too large"},
			{BaseOffset: 42, LogAppendTime: 1700000000000, LogStart: 0},
		}}
	case *event.Fetch:
		return &event.FetchReply{Leaders: where, Partitions: []event.FetchPartitionReply{
			{HighWatermark: 102, LastStable: 102, LogStart: 7, Records: [][]byte{batch(1), batch(1)}},
			{HighWatermark: 100, LastStable: 100, LogStart: 7, Diverging: true, DivergingEpoch: 5, DivergingEnd: 90},
			{Code: event.CodeOffsetOutOfRange, HighWatermark: -1, LastStable: -1, LogStart: -1},
			{
				Code: event.CodeFencedLeaderEpoch, HighWatermark: -1, LastStable: -1, LogStart: -1,
				Leader: event.Leader{Node: 2, Epoch: 9},
			},
		}}
	case *event.ListOffsets:
		return &event.ListOffsetsReply{Partitions: []event.ListOffsetsPartitionReply{
			{Offset: 99, Timestamp: -1, Epoch: 3}, {Batch: batch(2), Epoch: 3}, {
				Code: event.CodeUnknownTopicOrPartition,
			},
			{Offset: -1, Timestamp: -1, Epoch: -1},
		}}
	case *event.AlterReplicaLogDirs:
		return &event.AlterReplicaLogDirsReply{Codes: []event.Code{event.CodeNone, event.CodeReplicaNotAvailable}}
	case *event.DescribeLogDirs:
		return &event.DescribeLogDirsReply{Dirs: []event.LogDirDescription{
			{Path: "/a", Replicas: []event.ReplicaSize{{PartitionNamed: event.PartitionNamed{Name: "t"}, Bytes: 70}}},
			{Path: "/b", Code: event.CodeKafkaStorageError},
		}}
	case *event.DescribeProducers:
		return &event.DescribeProducersReply{Partitions: []event.PartitionProducers{
			{Producers: []event.ProducerState{{
				Producer: event.Producer{ID: 7, Epoch: 2}, LastSequence: 9, CoordinatorEpoch: 3, LastTimestamp: 1000,
				TxnStart: 40,
			}}},
			{Code: event.CodeNotLeaderOrFollower},
		}}
	case *event.OffsetForLeaderEpoch:
		return &event.OffsetForLeaderEpochReply{Partitions: []event.EpochEnd{
			{Epoch: 5, End: 99}, {Epoch: 4, End: 60}, {Code: event.CodeFencedLeaderEpoch, Epoch: -1, End: -1},
			{Epoch: -1, End: -1},
		}}
	case *event.DescribeTopicPartitions:
		return &event.DescribeTopicPartitionsReply{
			Topics: []event.MetadataTopicReply{
				{Name: b.Names[0], ID: id, Partitions: []event.MetadataPartition{{
					Partition: 1, Leader: event.Leader{Node: 1, Epoch: 3}, Replicas: []event.NodeID{1, 2, 3},
					ISR: []event.NodeID{1}, ELR: []event.NodeID{2},
					Offline: []event.NodeID{2, 3},
				}}},
				{Code: event.CodeUnknownTopicOrPartition, Name: b.Names[1]},
			},
			Next: &event.TopicCursor{Name: b.Names[0], Partition: 2},
		}
	case *event.Metadata:
		return &event.MetadataReply{
			ClusterID: "highwater", Controller: 1,
			Brokers: []event.Broker{{Node: 1, Host: "localhost", Port: 9092}, {
				Node: 2, Host: "::1", Port: 9093, Rack: "r1",
			}},
			Topics: []event.MetadataTopicReply{
				{Name: b.Topics[0].Name, ID: id, Partitions: []event.MetadataPartition{{
					Leader: event.Leader{Node: 1, Epoch: 3}, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1},
					Offline: []event.NodeID{2},
				}}},
				{Code: event.CodeUnknownTopicOrPartition, Name: b.Topics[1].Name},
			},
		}
	case *event.FindCoordinator:
		r := &event.FindCoordinatorReply{Coordinators: []event.CoordinatorReply{
			{Key: b.Keys[0], Node: 1, Host: "localhost", Port: 9092},
			{
				Code: event.CodeCoordinatorNotAvailable, Reason: "no groups yet", Key: b.Keys[len(b.Keys)-1], Node: -1,
				Port: -1,
			},
		}}
		r.Coordinators = r.Coordinators[:len(b.Keys)]
		return r
	case *event.CreateTopics:
		return &event.CreateTopicsReply{Topics: []event.CreateTopicReply{
			{
				Name: "orders", ID: id, Partitions: 4, Replicas: 1,
				Configs: []event.Config{{Key: "retention.ms", Value: "1000", Source: event.SourceTopic}},
			},
			{Code: event.CodeTopicAlreadyExists, Reason: "it is there"},
		}}
	case *event.DeleteTopics:
		return &event.DeleteTopicsReply{Topics: []event.DeleteTopicReply{
			{Name: "orders", ID: id}, {Code: event.CodeUnknownTopicID, Reason: "no such id", ID: b.Topics[1].ID},
		}}
	case *event.DeleteRecords:
		return &event.DeleteRecordsReply{Partitions: []event.DeleteRecordsPartitionReply{
			{LowWatermark: 99}, {LowWatermark: 1234}, {Code: event.CodeOffsetOutOfRange, LowWatermark: -1},
			{Code: event.CodePolicyViolation, LowWatermark: -1},
		}}
	case *event.InitProducerID:
		return &event.InitProducerIDReply{ProducerID: 4000, ProducerEpoch: 1}
	case *event.DescribeConfigs:
		return &event.DescribeConfigsReply{Resources: []event.ConfigResourceReply{
			{Type: 2, Name: "orders", Configs: []event.Config{{
				Key: "retention.ms", Value: "1000", Source: event.SourceTopic, Type: event.ConfigTypeLong,
				Doc: "how long",
				Synonyms: []event.ConfigSynonym{{
					Key: "log.retention.ms", Value: "604800000", Source: event.SourceDefault,
				}},
			}}},
			{Code: event.CodeInvalidRequest, Reason: "no such broker", Type: 4, Name: "1"},
		}}
	case *event.CreatePartitions:
		return &event.CreatePartitionsReply{Topics: []event.CreatePartitionsResult{
			{Name: "orders"}, {Code: event.CodeInvalidPartitions, Reason: "not an increase", Name: "users"},
		}}
	case *event.AlterConfigs:
		return &event.AlterConfigsReply{Resources: []event.ConfigAlterationReply{
			{Type: 2, Name: "orders"}, {Code: event.CodeInvalidRequest, Reason: "no such broker", Type: 4, Name: "1"},
		}}
	case *event.DescribeCredentials, *event.AlterCredentials, *event.ListConfigResources,
		*event.DescribeACLs, *event.CreateACLs, *event.DeleteACLs, *event.DescribeQuotas, *event.AlterQuotas:
		return securityReply(body)
	case *event.DescribeCluster:
		return &event.DescribeClusterReply{
			ClusterID: "highwater", Controller: 1,
			Brokers: []event.Broker{{Node: 1, Host: "localhost", Port: 9092, Rack: "r1"}},
		}
	case *event.DescribeQuorum:
		member := func(n event.NodeID, address string) event.QuorumMember {
			return event.QuorumMember{
				Voter: event.Voter{VoterID: event.VoterID{Node: n, Directory: id}, Address: address}, End: 40,
				LastFetchMs: 1700000000000, LastCaughtUpMs: -1,
			}
		}
		return &event.DescribeQuorumReply{
			Leader: event.Leader{Node: 1, Epoch: 4}, HighWatermark: 41,
			Voters:    []event.QuorumMember{member(1, "localhost:9192"), member(2, "[::1]:9193")},
			Observers: []event.QuorumMember{member(3, "")},
		}
	case *event.ElectLeaders:
		return &event.ElectLeadersReply{Partitions: partitionResults(b.Partitions)}
	case *event.AlterPartitionReassignments:
		var names []event.PartitionNamed
		for i := range b.Partitions {
			names = append(names, b.Partitions[i].PartitionNamed)
		}
		return &event.AlterPartitionReassignmentsReply{Partitions: partitionResults(names)}
	case *event.ListPartitionReassignments:
		return &event.ListPartitionReassignmentsReply{Partitions: []event.OngoingReassignment{{
			PartitionNamed: b.Partitions[1], Replicas: []event.NodeID{4, 1, 2, 3}, Adding: []event.NodeID{4},
			Removing: []event.NodeID{3},
		}}}
	case *event.UpdateFeatures:
		return &event.AdminReply{Code: event.CodeInvalidUpdateVersion, Reason: "no such level"}
	case *event.UnregisterBroker, *event.AddVoter, *event.RemoveVoter:
		return &event.AdminReply{Code: event.CodeInvalidRequest, Reason: "not now"}
	}
	return nil
}

// partitionResults returns success for the first partition and an error for the others.
func partitionResults(names []event.PartitionNamed) (list []event.PartitionResult) {
	for i, q := range names {
		d := event.PartitionResult{PartitionNamed: q}
		if i > 0 {
			d.Code, d.Reason = event.CodeNoReassignmentInProgress, "not now"
		}
		list = append(list, d)
	}
	return list
}
