package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// screen applies the rule for req's type. docs/operating/authorization.md lists the rules that Kafka lacks.
func (a access) screen(req event.Request) Decision {
	switch req := req.(type) {
	case *event.Fetch: // see Guard.CheckFetch
		return serve(req)
	case *event.ShareFetch: // see Guard.CheckShareFetch
		return whole(req, a.group(event.ACLRead, req.Group))
	case *event.Produce:
		return a.produce(req)
	case *event.ListOffsets:
		return a.listOffsets(req)
	case *event.OffsetForLeaderEpoch:
		return a.epochEnds(req)
	case *event.DeleteRecords:
		return a.deleteRecords(req)
	case *event.DescribeProducers:
		return a.describeProducers(req)
	case *event.Metadata:
		return a.metadata(req)
	case *event.DescribeTopicPartitions:
		return a.describeTopics(req)
	case *event.CreateTopics:
		return a.createTopics(req)
	case *event.AutoCreate:
		return a.autoCreate(req)
	case *event.DeleteTopics:
		return a.deleteTopics(req)
	case *event.CreatePartitions:
		return a.createPartitions(req)
	case *event.DescribeConfigs:
		return a.describeConfigs(req)
	case *event.AlterConfigs:
		return a.alterConfigs(req)
	case *event.FindCoordinator:
		return a.findCoordinator(req)
	case *event.GroupBatch:
		return a.batch(req)
	case *event.ListGroups:
		return a.listGroups(req)
	case *event.ListTransactions:
		return a.listTransactions(req)
	case *event.DescribeCredentials:
		if req.Export {
			return whole(req, a.cluster(event.ACLAlter))
		}
	case event.KeyedRequest:
		return a.screenKeyed(req)
	}
	return a.screenCluster(req)
}

func (a access) screenCluster(req event.Request) Decision {
	switch req.(type) {
	case *event.CheckIdentity, *event.DescribePrincipal:
		return serve(req)
	case event.Diagnostic: // Package diagnostics has the rules, and the router only refuses these.
		return serve(req)
	case *event.DescribeCluster:
		return then(serve(req), func(r *event.DescribeClusterReply) { r.Denied = a.deniedOnCluster() })
	case *event.DescribeACLs, *event.DescribeCredentials, *event.DescribeQuorum, *event.ListPartitionReassignments,
		*event.DescribeLogDirs, *event.DescribeNode:
		return whole(req, a.cluster(event.ACLDescribe))
	case *event.CreateACLs, *event.DeleteACLs, *event.AlterCredentials, *event.AlterPartitionReassignments,
		*event.ElectLeaders, *event.UpdateFeatures, *event.UnregisterBroker, *event.AddVoter, *event.RemoveVoter,
		*event.AlterReplicaLogDirs:
		return whole(req, a.cluster(event.ACLAlter))
	case *event.DescribeQuotas, *event.ListConfigResources:
		return whole(req, a.cluster(event.ACLDescribeConfigs))
	case *event.AlterQuotas:
		return whole(req, a.cluster(event.ACLAlterConfigs))
	case *event.WriteTxnMarkers:
		if a.mayOnCluster(event.ACLClusterAction) {
			return serve(req)
		}
		return whole(req, a.cluster(event.ACLAlter))
	}
	return a.screenOperation(req)
}

func (a access) deniedOnCluster() event.ACLOperations {
	if !a.mayOnCluster(event.ACLDescribe) {
		return allOperations
	}
	return ^a.operations(event.ACLCluster, event.ACLClusterName)
}

func (a access) screenKeyed(req event.KeyedRequest) Decision {
	key := req.CoordinatorKey()
	switch req := req.(type) {
	case *event.JoinGroup, *event.SyncGroup, *event.Heartbeat, *event.LeaveGroup:
		return whole(req, a.group(event.ACLRead, key))
	case *event.DeleteGroup:
		return whole(req, a.group(event.ACLDelete, key))
	case *event.DescribeGroup:
		return then(whole(req, a.group(event.ACLDescribe, key)), func(r *event.DescribeGroupReply) {
			r.Denied = ^a.operations(event.ACLGroup, key)
		})
	case *event.ConsumerHeartbeat:
		return a.heartbeat(req, req.Topics)
	case *event.ShareHeartbeat:
		return a.heartbeat(req, req.Topics)
	case *event.StreamsHeartbeat:
		return a.heartbeat(req, req.Topology.Topics())
	case *event.DescribeStreamsGroup:
		return a.describeStreamsGroup(req)
	case *event.CopyShareOffsets:
		return whole(req, cmp.Or(a.cluster(event.ACLAlterConfigs), a.group(event.ACLRead, key)))
	case *event.ShareOffsets:
		return a.shareOffsets(req)
	case *event.DescribeConsumerGroup, *event.DescribeShareGroup:
		return a.describeConsumerGroup(req)
	case *event.OffsetFetch:
		return a.fetchOffsets(req)
	case *event.OffsetDelete:
		return a.deleteOffsets(req)
	case *event.InitProducerID:
		return a.initProducerID(req)
	case *event.AddPartitionsToTxn:
		return a.addPartitions(req)
	case *event.OffsetCommit:
		part := new(*req)
		return a.commitOffsets(part, &part.Topics)
	case *event.TxnOffsetCommit:
		if f := a.transaction(event.ACLWrite, string(req.TransactionalID)); f.Code != event.CodeNone {
			return whole(req, f)
		}
		part := new(*req)
		return a.commitOffsets(part, &part.Topics)
	case *event.AddOffsetsToTxn:
		return whole(req, cmp.Or(a.transaction(event.ACLWrite, key), a.group(event.ACLRead, req.Group)))
	case *event.EndTxn:
		return whole(req, a.transaction(event.ACLWrite, key))
	case *event.DescribeTransaction:
		return then(whole(req, a.transaction(event.ACLDescribe, key)), func(r *event.DescribeTransactionReply) {
			r.Topics = slices.DeleteFunc(r.Topics, a.hidden)
		})
	}
	return Decision{}
}
