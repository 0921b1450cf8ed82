package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// absentNode is the ID of no broker.
const absentNode = 99

// useCluster sends any request that is not about the client's own membership or transaction. Even if it is allowed, it
// changes nothing that other clients use.
func (e *erratic) useCluster() {
	var req kmsg.Request
	switch e.Below(8) {
	case 0, 1:
		req = e.partitionRequest()
	case 2, 3:
		req = e.topicRequest()
	case 4:
		req = e.clusterQuery()
	case 5:
		req = e.clusterChange()
	case 6:
		req = fault.Pick(e.Seq, e.groupAdminRequest(erraticOtherGroup), e.txnAdminRequest(), e.shareAdminRequest())
	default:
		req = e.configRequest()
	}
	e.send(e.c.defaultBroker, req)
}

func (e *erratic) partitionRequest() kmsg.Request {
	names, t := e.someTopics(), &e.c.topics[0]
	switch e.Below(7) {
	case 0:
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.SessionEpoch = 12, -1
		if e.OneIn(2) {
			req.Version, names = 13, []string{t.Name}
		}
		for _, name := range names {
			p := kmsg.NewFetchRequestTopicPartition()
			req.Topics = append(req.Topics,
				kmsg.FetchRequestTopic{Topic: name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{p}})
		}
		return req
	case 1:
		req := &kmsg.ProduceRequest{Version: 12, Acks: 1, TransactionID: fault.Pick(e.Seq, nil, new(erraticID))}
		for _, name := range names {
			req.Topics = append(req.Topics,
				kmsg.ProduceRequestTopic{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{}}})
		}
		return req
	case 2:
		req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}
		for _, name := range names {
			p := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: -1, Timestamp: event.TimestampEarliest}
			req.Topics = append(req.Topics,
				kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}})
		}
		return req
	case 3:
		req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{
				Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}},
			})
		}
		return req
	case 4:
		req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 100}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{
				Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 1000}},
			})
		}
		return req
	case 5:
		req := &kmsg.DescribeProducersRequest{}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: []int32{0}})
		}
		return req
	}
	return &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
}

func (e *erratic) topicRequest() kmsg.Request {
	names := e.someTopics()
	switch e.Below(7) {
	case 0:
		return &kmsg.MetadataRequest{Version: 12}
	case 1:
		req := &kmsg.MetadataRequest{Version: 12}
		if e.OneIn(3) {
			req.Topics = []kmsg.MetadataRequestTopic{{TopicID: e.c.topics[0].id}}
			return req
		}
		if e.OneIn(2) {
			names, req.AllowAutoTopicCreation = []string{ErraticTopic}, true
		}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return req
	case 2:
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1000}
		for _, name := range names[e.Below(2):] {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		return req
	case 3:
		return &kmsg.CreateTopicsRequest{
			Version: 7, TimeoutMillis: 500, ValidateOnly: e.OneIn(2), Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: ErraticTopic, NumPartitions: 1, ReplicationFactor: max(e.c.topics[0].Replicas, 1)},
				{Topic: missingTopic, NumPartitions: 1, ReplicationFactor: absentNode},
			},
		}
	case 4:
		return &kmsg.DeleteTopicsRequest{
			Version: 5, TimeoutMillis: 500, TopicNames: []string{missingTopic, ErraticTopic},
		}
	case 5:
		req := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 500}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name})
		}
		return req
	}
	return &kmsg.FindCoordinatorRequest{
		Version: 4, CoordinatorType: int8(e.Below(2)),
		CoordinatorKeys: []string{erraticGroup, erraticID, erraticOtherID},
	}
}

func (e *erratic) configRequest() kmsg.Request {
	describe := &kmsg.DescribeConfigsRequest{Version: 4}
	alter := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true}
	replace := &kmsg.AlterConfigsRequest{ValidateOnly: true}
	for _, r := range []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fault.Pick(e.Seq, ErraticTopic, missingTopic)},
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: erraticOtherGroup},
		{ResourceType: kmsg.ConfigResourceTypeBroker},
	} {
		r.ConfigNames = []string{"missing"}
		describe.Resources = append(describe.Resources, r)
		alter.Resources = append(alter.Resources,
			kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName})
		replace.Resources = append(replace.Resources,
			kmsg.AlterConfigsRequestResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName})
	}
	return fault.Pick[kmsg.Request](e.Seq, describe, describe, alter, replace)
}

func (e *erratic) clusterQuery() kmsg.Request {
	f := e.drawFilter()
	describeACLs := &kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: f.ResourceType, ResourceName: f.ResourceName, Principal: f.Principal, Host: f.Host,
		ResourcePatternType: f.ResourcePatternType, Operation: f.Operation, PermissionType: f.PermissionType,
	}
	if e.OneIn(3) {
		e.clientID = ""
		return describeACLs
	}
	return fault.Pick[kmsg.Request](e.Seq,
		describeACLs,
		&kmsg.ApiVersionsRequest{},
		&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true},
		&kmsg.DescribeUserSCRAMCredentialsRequest{},
		&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
		}}},
		&kmsg.ListPartitionReassignmentsRequest{},
		&kmsg.DescribeLogDirsRequest{Version: 4},
		&kmsg.DescribeClientQuotasRequest{},
		&kmsg.ListConfigResourcesRequest{Version: 1},
	)
}

// clusterChange returns a request that fails or changes nothing if it is allowed.
func (e *erratic) clusterChange() kmsg.Request {
	return fault.Pick[kmsg.Request](e.Seq,
		&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: missingTopic, Principal: "User:other", Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead,
			PermissionType: kmsg.ACLPermissionTypeAllow,
		}}},
		&kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: event.ACLAny, ResourcePatternType: event.ACLAny, Operation: event.ACLAny,
			PermissionType: event.ACLAny, Principal: new("User:other"),
		}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "missing", Mechanism: 1}},
		},
		&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 500, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: missingTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{}}},
		}},
		&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 500, Topics: []kmsg.ElectLeadersRequestTopic{
			{Topic: missingTopic, Partitions: []int32{0}},
		}},
		&kmsg.UpdateFeaturesRequest{
			Version: 1, TimeoutMillis: 500, ValidateOnly: true,
			FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
				{Feature: "missing", MaxVersionLevel: 1, UpgradeType: 1},
			},
		},
		&kmsg.UnregisterBrokerRequest{BrokerID: absentNode},
		&kmsg.AddRaftVoterRequest{
			ClusterID: new("other"), TimeoutMillis: 500, VoterID: absentNode, VoterDirectoryID: [16]byte{1},
			Listeners: []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "missing", Port: 1}},
		},
		&kmsg.RemoveRaftVoterRequest{ClusterID: new("other"), VoterID: absentNode, VoterDirectoryID: [16]byte{1}},
		&kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
			Dir: "/missing", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{
				{Topic: e.anyTopic(), Partitions: []int32{0}},
			},
		}}},
		&kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: event.QuotaUser}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: event.QuotaFetch, Value: 1 << 30}},
		}}},
		&kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: missingTopic, Partitions: []int32{0}}},
		}}},
	)
}

// moveReplica asks a broker to move a replica to one of its directories. It accepts only the one that has the replica.
func (e *erratic) moveReplica() {
	broker := e.c.defaultBroker
	r, ok := e.send(broker, &kmsg.DescribeLogDirsRequest{Version: 4}).(*kmsg.DescribeLogDirsResponse)
	if !ok {
		return
	}
	dir := kmsg.AlterReplicaLogDirsRequestDir{
		Dir: "/missing", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{
			{Topic: e.anyTopic(), Partitions: allPartitions()},
		},
	}
	if i := e.Below(len(r.Dirs) + 1); i < len(r.Dirs) {
		dir.Dir = r.Dirs[i].Dir + fault.Pick(e.Seq, "", "/")
	}
	req := &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}}
	e.send(broker, req)
}

// changeACLs creates enough ACLs for about half of the tenant's requests to be allowed, or deletes some.
func (e *erratic) changeACLs() {
	var req kmsg.Request = &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{e.drawFilter()}}
	if !e.OneIn(3) {
		create := &kmsg.CreateACLsRequest{Version: 3}
		for range 10 {
			create.Creations = append(create.Creations, e.drawACL())
		}
		req = create
	}
	e.send(e.c.defaultBroker, req)
}

func (e *erratic) drawACL() kmsg.CreateACLsRequestCreation {
	const prefix = "erratic."
	a := kmsg.CreateACLsRequestCreation{
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, PermissionType: kmsg.ACLPermissionTypeAllow,
		Principal: fault.Pick(e.Seq, Tenant, Tenant, Tenant, Tenant, event.ACLEveryone, "User:other"),
		Host:      fault.Pick(e.Seq, "*", "*", "*", "*", "127.0.0.1", "127.0.0.0/8", "127.0.0.2", "10.0.0.0/8"),
	}
	operations := []event.ACLOperation{
		event.ACLRead, event.ACLRead, event.ACLDescribe, event.ACLDelete, event.ACLDescribeConfigs,
		event.ACLAlterConfigs,
	}
	switch topic := e.anyTopic(); e.Below(7) {
	case 0, 1, 2:
		a.ResourceType = kmsg.ACLResourceTypeTopic
		a.ResourceName = fault.Pick(e.Seq, topic, topic, topic[:1], ErraticTopic, "*")
		operations = append(operations, event.ACLWrite, event.ACLWrite, event.ACLCreate, event.ACLAlter)
	case 3, 4:
		a.ResourceType = kmsg.ACLResourceTypeGroup
		a.ResourceName = fault.Pick(e.Seq, e.c.spec.Group, erraticOtherGroup, prefix, "*")
	case 5:
		a.ResourceType = kmsg.ACLResourceTypeTransactionalId
		a.ResourceName = fault.Pick(e.Seq, erraticID, erraticOtherID, prefix, "*")
		operations = []event.ACLOperation{event.ACLWrite, event.ACLWrite, event.ACLDescribe, event.ACLRead}
	default:
		a.ResourceType, a.ResourceName = kmsg.ACLResourceTypeCluster, event.ACLClusterName
		operations = append(operations[2:], event.ACLCreate, event.ACLAlter, event.ACLClusterAction,
			event.ACLIdempotentWrite)
	}
	isPrefix := a.ResourceName == prefix || len(a.ResourceName) == 1 && a.ResourceName != "*"
	if isPrefix != e.OneIn(8) && a.ResourceType != kmsg.ACLResourceTypeCluster {
		a.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
	}
	a.Operation = kmsg.ACLOperation(fault.Pick(e.Seq, operations...))
	if e.OneIn(16) {
		a.Operation = kmsg.ACLOperationAll
	}
	if e.OneIn(8) {
		a.PermissionType = kmsg.ACLPermissionTypeDeny
	}
	return a
}

// drawFilter returns a filter that names some fields of a likely ACL.
func (e *erratic) drawFilter() kmsg.DeleteACLsRequestFilter {
	a := e.drawACL()
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: fault.Pick(e.Seq, event.ACLAny, a.ResourceType),
		ResourceName: fault.Pick(e.Seq, nil, &a.ResourceName),
		ResourcePatternType: fault.Pick(e.Seq, event.ACLAny, a.ResourcePatternType,
			kmsg.ACLResourcePatternTypeMatch),
		Principal:      fault.Pick(e.Seq, nil, nil, &a.Principal),
		Host:           fault.Pick(e.Seq, nil, nil, &a.Host),
		Operation:      fault.Pick(e.Seq, event.ACLAny, event.ACLAny, a.Operation),
		PermissionType: fault.Pick(e.Seq, event.ACLAny, event.ACLAny, a.PermissionType),
	}
}
