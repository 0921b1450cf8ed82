// Package authztest generates an allowed and a denied request for every version of every served API. It states the
// rules independently of core/acl, and runs on both Highwater and Apache Kafka.
package authztest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/admin"
)

type grant struct {
	resource  event.ACLResource
	operation event.ACLOperation
}

func topic(op event.ACLOperation) grant   { return grant{event.ACLTopic, op} }
func group(op event.ACLOperation) grant   { return grant{event.ACLGroup, op} }
func txn(op event.ACLOperation) grant     { return grant{event.ACLTransactionalID, op} }
func cluster(op event.ACLOperation) grant { return grant{event.ACLCluster, op} }

// needs returns the permissions that a generated request needs. ok is false if the API has no rule.
func needs(key kmsg.Key, version int16) (all []grant, ok bool) {
	switch key {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster, kmsg.ListGroups,
		kmsg.ListTransactions, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
		kmsg.DescribeDelegationToken:
	case kmsg.Produce:
		all = []grant{topic(event.ACLWrite), txn(event.ACLWrite)}
	case kmsg.Fetch, kmsg.DescribeProducers:
		all = []grant{topic(event.ACLRead)}
	case kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetForLeaderEpoch, kmsg.DescribeTopicPartitions:
		all = []grant{topic(event.ACLDescribe)}
	case kmsg.CreateTopics:
		all = []grant{topic(event.ACLCreate)}
	case kmsg.DeleteTopics, kmsg.DeleteRecords:
		all = []grant{topic(event.ACLDelete)}
	case kmsg.CreatePartitions:
		all = []grant{topic(event.ACLAlter)}
	case kmsg.DescribeConfigs:
		all = []grant{topic(event.ACLDescribeConfigs)}
	case kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		all = []grant{topic(event.ACLAlterConfigs)}
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup:
		all = []grant{group(event.ACLRead)}
	case kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat:
		all = []grant{group(event.ACLRead), topic(event.ACLDescribe)}
	case kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe,
		kmsg.StreamsGroupDescribe:
		all = []grant{group(event.ACLDescribe)}
	case kmsg.DeleteGroups:
		all = []grant{group(event.ACLDelete)}
	case kmsg.OffsetCommit, kmsg.ShareFetch, kmsg.AlterShareGroupOffsets:
		all = []grant{group(event.ACLRead), topic(event.ACLRead)}
	case kmsg.OffsetFetch, kmsg.DescribeShareGroupOffsets:
		all = []grant{group(event.ACLDescribe), topic(event.ACLDescribe)}
	case kmsg.OffsetDelete, kmsg.DeleteShareGroupOffsets:
		all = []grant{group(event.ACLDelete), topic(event.ACLRead)}
	case kmsg.ShareAcknowledge: // the topics are checked as for ShareFetch, but only in a session
		all = []grant{group(event.ACLRead)}
	case kmsg.InitProducerID, kmsg.EndTxn:
		all = []grant{txn(event.ACLWrite)}
	case kmsg.AddOffsetsToTxn:
		all = []grant{txn(event.ACLWrite), group(event.ACLRead)}
	case kmsg.TxnOffsetCommit:
		all = []grant{txn(event.ACLWrite), group(event.ACLRead), topic(event.ACLRead)}
	case kmsg.DescribeTransactions:
		all = []grant{txn(event.ACLDescribe)}
	case kmsg.DescribeACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.ListPartitionReassignments:
		all = []grant{cluster(event.ACLDescribe)}
	case kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterUserSCRAMCredentials, kmsg.AlterPartitionAssignments,
		kmsg.ElectLeaders, kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
		kmsg.WriteTxnMarkers, kmsg.AlterReplicaLogDirs:
		all = []grant{cluster(event.ACLAlter)}
	case kmsg.DescribeLogDirs:
		if version >= 3 { // earlier versions have no error code, and list nothing instead
			all = []grant{cluster(event.ACLDescribe)}
		}
	case kmsg.DescribeClientQuotas, kmsg.ListConfigResources:
		all = []grant{cluster(event.ACLDescribeConfigs)}
	case kmsg.AlterClientQuotas:
		all = []grant{cluster(event.ACLAlterConfigs)}
	case kmsg.AddPartitionsToTxn:
		all = []grant{txn(event.ACLWrite), topic(event.ACLWrite)}
		if version >= 4 {
			all = []grant{cluster(event.ACLClusterAction)}
		}
	default:
		return nil, false
	}
	return all, true
}

// alternatives lists the permissions that replace the needed one.
var alternatives = map[kmsg.Key]grant{
	kmsg.CreateTopics: cluster(event.ACLCreate), kmsg.DeleteTopics: cluster(event.ACLDelete),
	kmsg.OffsetForLeaderEpoch: cluster(event.ACLClusterAction), kmsg.WriteTxnMarkers: cluster(event.ACLClusterAction),
}

var denialCodes = map[event.ACLResource]event.Code{
	event.ACLTopic: event.CodeTopicAuthorizationFailed, event.ACLCluster: event.CodeClusterAuthorizationFailed,
	event.ACLGroup: event.CodeGroupAuthorizationFailed, event.ACLTransactionalID: event.CodeTxnIDAuthorizationFailed,
}

// Trial is a request from a host that has particular permissions.
type Trial struct {
	Name    string
	Host    string // a loopback address
	Key     kmsg.Key
	Version int16
	Mixed   bool       // the request also names the topic Hidden
	Want    event.Code // the authorization error in the response, if any
}

type generator struct {
	trials []Trial
	acls   []admin.ACL
	hosts  map[string]string // by their permissions
}

// Trials returns the trials of every version of every served API, in the order in which they must run, and the ACLs
// that they need. It fails if an API has no rule.
func Trials(t testing.TB) ([]Trial, []admin.ACL) {
	g := &generator{hosts: map[string]string{}}
	for _, row := range kafka.APIs() {
		for version := row.Served; version <= row.Max; version++ {
			all, ok := needs(kmsg.Key(row.Key), version)
			if !ok {
				t.Fatalf("%s has no authorization rule: add one to core/acl/rules.go and to needs", row.Name)
			}
			g.addAPI(Trial{Key: kmsg.Key(row.Key), Version: version}, all)
		}
	}
	deletes := func(t Trial) int {
		if (t.Key == kmsg.DeleteTopics || t.Key == kmsg.DeleteGroups) && (t.Mixed || t.Want == event.CodeNone) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(g.trials, func(a, b Trial) int { return deletes(a) - deletes(b) })
	return g.trials, g.acls
}

func (g *generator) addAPI(t Trial, all []grant) {
	g.add(t, "with only what it needs", event.CodeNone, all, nil)
	var others []grant
	if other, ok := alternatives[t.Key]; ok {
		others = append(others, other)
		g.add(t, "with only the alternative", event.CodeNone, others, nil)
	}
	everything := []grant{topic(event.ACLAll), group(event.ACLAll), txn(event.ACLAll), cluster(event.ACLAll)}
	for _, need := range all {
		g.add(t, fmt.Sprintf("with all but %s on %s", need.operation, need.resource), denialCodes[need.resource],
			everything, append(others, need))
		if mixed := t; need.resource == event.ACLTopic {
			mixed.Mixed = true
			g.add(mixed, "with a second topic", event.CodeTopicAuthorizationFailed, all, nil)
		}
	}
}

func (g *generator) add(t Trial, name string, want event.Code, allow, deny []grant) {
	key := fmt.Sprint(allow, deny)
	if g.hosts[key] == "" {
		g.hosts[key] = fmt.Sprint("127.0.1.", len(g.hosts)+1)
		for i, x := range slices.Concat(allow, deny) {
			a := Allow(g.hosts[key], x.operation, x.resource, Name)
			if i >= len(allow) {
				a.Permission = kmsg.ACLPermissionTypeDeny
			}
			g.acls = append(g.acls, a)
		}
	}
	t.Name, t.Host, t.Want = t.Key.Name()+" "+name, g.hosts[key], want
	g.trials = append(g.trials, t)
}

// Allow returns a literal ACL for every principal at host. It ignores name for the cluster.
func Allow(host string, op event.ACLOperation, resource event.ACLResource, name string) admin.ACL {
	if resource == event.ACLCluster {
		name = event.ACLClusterName
	}
	return admin.ACL{
		Principal: event.ACLEveryone, Host: host, Permission: kmsg.ACLPermissionTypeAllow, Name: name,
		Operation: admin.Operation(op), Resource: kmsg.ACLResourceType(resource),
		Pattern: kmsg.ACLResourcePatternTypeLiteral,
	}
}
