package api

import (
	"math/rand/v2"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// generator produces random bodies, including some that the core would never return.
type generator struct{ *rand.Rand }

func newGenerator(seed uint64) generator { return generator{rand.New(rand.NewPCG(seed, 1))} }

func (d generator) text() string { return strings.Repeat("x", d.IntN(12)) }

func (d generator) id() (id event.UUID) {
	for i := range id {
		id[i] = byte(d.IntN(256))
	}
	return id
}

func (d generator) code() event.Code {
	return []event.Code{
		event.CodeNone, event.CodeNone, event.CodeNone, event.CodeUnknownTopicOrPartition,
		event.CodeNotLeaderOrFollower, event.CodeInvalidRequest, event.CodeFencedLeaderEpoch,
	}[d.IntN(7)]
}

func (d generator) leader() event.Leader {
	return event.Leader{Node: event.NodeID(d.IntN(4) - 1), Epoch: int32(d.IntN(9))}
}

func (d generator) nodes() (ids []event.NodeID) {
	for range d.IntN(4) {
		ids = append(ids, event.NodeID(d.IntN(9)))
	}
	return ids
}

func (d generator) brokers() (list []event.Broker) {
	for i := range d.IntN(4) {
		list = append(list, event.Broker{
			Node: event.NodeID(i), Host: d.text(), Port: int32(d.IntN(1 << 16)), Rack: d.text(), Fenced: d.IntN(3) == 0,
		})
	}
	return list
}

func (d generator) configs() (list []event.Config) {
	for range d.IntN(3) {
		c := event.Config{
			Key: d.text(), Value: d.text(), Source: event.SourceTopic, Type: int8(d.IntN(10)),
			ReadOnly: d.IntN(2) == 0, Doc: d.text(),
		}
		for range d.IntN(3) {
			c.Synonyms = append(c.Synonyms, event.ConfigSynonym{
				Key: d.text(), Value: d.text(), Source: event.SourceDefault,
			})
		}
		list = append(list, c)
	}
	return list
}

// reply returns a random response with one result per item of body.
func (d generator) reply(body event.Body) event.Body {
	switch b := body.(type) {
	case *event.Produce:
		r := &event.ProduceReply{Leaders: d.brokers()}
		for i := range b.Partitions {
			p := event.ProducePartitionReply{
				Code: d.code(), BaseOffset: d.Int64N(100), LogAppendTime: d.Int64N(100), LogStart: d.Int64N(100),
				Reason: d.text(), Leader: d.leader(),
			}
			if rejected := b.Partitions[i].Rejected; rejected != event.CodeNone {
				p.Code, p.Reason = rejected, b.Partitions[i].Reason
			}
			r.Partitions = append(r.Partitions, p)
		}
		return r
	case *event.Fetch:
		r := &event.FetchReply{Leaders: d.brokers()}
		for range b.Partitions {
			p := event.FetchPartitionReply{
				Code: d.code(), HighWatermark: d.Int64N(100), LastStable: d.Int64N(100), LogStart: d.Int64N(100),
				Leader: d.leader(),
			}
			p.HasPreferred, p.Preferred = d.IntN(3) == 0, event.NodeID(d.IntN(4))
			if d.IntN(3) == 0 {
				p.Diverging, p.DivergingEpoch, p.DivergingEnd = true, int32(d.IntN(9)), d.Int64N(100)
			}
			for range d.IntN(3) {
				p.Records = append(p.Records, []byte(d.text()))
			}
			r.Partitions = append(r.Partitions, p)
		}
		return r
	case *event.ListOffsets:
		r := &event.ListOffsetsReply{}
		for range b.Partitions {
			r.Partitions = append(r.Partitions, event.ListOffsetsPartitionReply{
				Code: d.code(), Offset: d.Int64N(100) - 1, Timestamp: d.Int64N(100), Epoch: int32(d.IntN(9)),
			})
		}
		return r
	case *event.DescribeLogDirs, *event.AlterReplicaLogDirs:
		return b.(event.Rejectable).ErrorReply(event.Failure{Code: d.code()})
	case *event.DescribeProducers:
		return b.ErrorReply(event.Failure{Code: d.code()})
	case *event.OffsetForLeaderEpoch:
		r := &event.OffsetForLeaderEpochReply{}
		for range b.Partitions {
			r.Partitions = append(r.Partitions, event.EpochEnd{
				Code: d.code(), Epoch: int32(d.IntN(9)) - 1, End: d.Int64N(100) - 1,
			})
		}
		return r
	case *event.DescribeTopicPartitions:
		r := &event.DescribeTopicPartitionsReply{}
		for _, name := range b.Names {
			r.Topics = append(r.Topics, d.topic(name, d.id()))
		}
		if d.IntN(2) == 0 {
			r.Next = &event.TopicCursor{Name: d.text(), Partition: int32(d.IntN(9))}
		}
		return r
	case *event.Metadata:
		return d.metadata(b)
	case *event.FindCoordinator:
		r := &event.FindCoordinatorReply{}
		for _, key := range b.Keys {
			r.Coordinators = append(r.Coordinators, event.CoordinatorReply{
				Code: d.code(), Reason: d.text(), Key: key, Node: event.NodeID(d.IntN(9)), Host: d.text(),
				Port: int32(d.IntN(9)),
			})
		}
		return r
	case *event.CreateTopics:
		r := &event.CreateTopicsReply{}
		for i := range b.Topics {
			r.Topics = append(r.Topics, event.CreateTopicReply{
				Code: d.code(), Reason: d.text(), Name: b.Topics[i].Name, ID: d.id(), Partitions: int32(d.IntN(9)),
				Replicas: int16(d.IntN(4)), Configs: d.configs(),
			})
		}
		return r
	case *event.DeleteTopics:
		r := &event.DeleteTopicsReply{}
		for i := range b.Topics {
			r.Topics = append(r.Topics, event.DeleteTopicReply{
				Code: d.code(), Reason: d.text(), Name: b.Topics[i].Name, ID: b.Topics[i].ID,
			})
		}
		return r
	case *event.DeleteRecords:
		r := &event.DeleteRecordsReply{}
		for range b.Partitions {
			r.Partitions = append(r.Partitions, event.DeleteRecordsPartitionReply{
				Code: d.code(), LowWatermark: d.Int64N(100),
			})
		}
		return r
	case *event.InitProducerID:
		return &event.InitProducerIDReply{Code: d.code(), ProducerID: d.Int64N(100), ProducerEpoch: int16(d.IntN(9))}
	case *event.DescribeConfigs:
		r := &event.DescribeConfigsReply{}
		for i := range b.Resources {
			r.Resources = append(r.Resources, event.ConfigResourceReply{
				Code: d.code(), Reason: d.text(), Type: b.Resources[i].Type, Name: b.Resources[i].Name,
				Configs: d.configs(),
			})
		}
		return r
	case *event.CreatePartitions:
		r := &event.CreatePartitionsReply{}
		for i := range b.Topics {
			r.Topics = append(r.Topics, event.CreatePartitionsResult{
				Code: d.code(), Reason: d.text(), Name: b.Topics[i].Name,
			})
		}
		return r
	case *event.AlterConfigs:
		r := &event.AlterConfigsReply{}
		for i := range b.Resources {
			r.Resources = append(r.Resources, event.ConfigAlterationReply{
				Code: d.code(), Reason: d.text(), Type: b.Resources[i].Type, Name: b.Resources[i].Name,
			})
		}
		return r
	case *event.DescribeCredentials, *event.AlterCredentials, *event.ListConfigResources,
		*event.DescribeACLs, *event.CreateACLs, *event.DeleteACLs, *event.DescribeQuotas, *event.AlterQuotas:
		return securityReply(body)
	case *event.DescribeCluster:
		return &event.DescribeClusterReply{
			ClusterID: d.text(), Controller: event.NodeID(d.IntN(4)), Brokers: d.brokers(),
		}
	case *event.DescribeQuorum:
		r := &event.DescribeQuorumReply{
			Code: d.code(), Reason: d.text(), Leader: d.leader(), HighWatermark: d.Int64N(99) - 1,
		}
		for node := range event.NodeID(d.IntN(6)) {
			m := event.QuorumMember{
				End: d.Int64N(99) - 1, LastFetchMs: d.Int64N(99) - 1, LastCaughtUpMs: d.Int64N(99) - 1,
			}
			m.Node, m.Directory, m.Address = node, d.id(), d.address()
			if d.IntN(3) > 0 {
				r.Voters = append(r.Voters, m)
			} else {
				r.Observers = append(r.Observers, m)
			}
		}
		return r
	case *event.ElectLeaders:
		r := &event.ElectLeadersReply{Code: d.code()}
		sent := b.Partitions
		if b.All {
			sent = []event.PartitionNamed{{Name: "orders", Partition: 3}, {Name: "orders", Partition: 4},
				{Name: "users"}}[:d.IntN(4)]
		}
		for _, q := range sent {
			r.Partitions = append(r.Partitions, event.PartitionResult{
				PartitionNamed: q, Code: d.code(), Reason: d.text(),
			})
		}
		return r
	case *event.AlterPartitionReassignments:
		r := &event.AlterPartitionReassignmentsReply{}
		for i := range b.Partitions {
			r.Partitions = append(r.Partitions, event.PartitionResult{
				PartitionNamed: b.Partitions[i].PartitionNamed, Code: d.code(), Reason: d.text(),
			})
		}
		return r
	case *event.ListPartitionReassignments:
		r := &event.ListPartitionReassignmentsReply{}
		for _, q := range b.Partitions {
			if d.IntN(2) == 0 {
				r.Partitions = append(r.Partitions, event.OngoingReassignment{
					PartitionNamed: q, Replicas: d.nodes(), Adding: d.nodes(), Removing: d.nodes(),
				})
			}
		}
		return r
	case *event.CheckIdentity, *event.UpdateFeatures, *event.UnregisterBroker, *event.AddVoter, *event.RemoveVoter:
		return &event.AdminReply{Code: d.code(), Reason: d.text()}
	}
	return groupReply(body, d.code())
}

func (d generator) metadata(b *event.Metadata) event.Body {
	r := &event.MetadataReply{ClusterID: d.text(), Controller: event.NodeID(d.IntN(4)), Brokers: d.brokers()}
	for i := range b.Topics {
		r.Topics = append(r.Topics, d.topic(b.Topics[i].Name, b.Topics[i].ID))
	}
	return r
}

func (d generator) topic(name string, id event.UUID) event.MetadataTopicReply {
	t := event.MetadataTopicReply{Code: d.code(), Name: name, ID: id, Internal: d.IntN(2) == 0}
	for n := range d.IntN(3) {
		t.Partitions = append(t.Partitions, event.MetadataPartition{
			Code: d.code(), Partition: int32(n), Leader: d.leader(), Replicas: d.nodes(), ISR: d.nodes(),
			Offline: d.nodes(), ELR: d.nodes(), LastELR: d.nodes(), Recovering: d.IntN(3) == 0,
		})
	}
	return t
}
