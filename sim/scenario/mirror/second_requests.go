package mirror

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/workload"
)

// idleName is a mirror that is always paused and has no topics, so that any change of it is harmless.
const idleName = "idle"

// mirrorValues has configs of a mirror, each with valid and invalid values.
var mirrorValues = [][]string{
	{metadata.MirrorServers, "a:9092", "a:9092,b:9092", "a", "a:9092,:9092", "a:0", ""},
	{metadata.MirrorProtocol, "PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT", "TLS"},
	{metadata.MirrorMechanism, "PLAIN", "OAUTHBEARER", "OAUTHBEARER", "GSSAPI"},
	{metadata.MirrorUser, "user", "other", ""},
	{metadata.MirrorPassword, "secret", "guess", ""},
	{metadata.MirrorToken, "token", ""},
	{metadata.MirrorTokenEndpoint, "https://tokens", ""},
	{metadata.MirrorKey, "key", ""},
	{metadata.MirrorChain, "chain"},
	{metadata.MirrorRoots, "roots"},
	{metadata.MirrorScope, "scope"},
	{metadata.MirrorHostnameCheck, "none", "https"},
	{metadata.MirrorRegistry, "https://registry", "registry", "http://user@registry", "http://registry?q", ""},
	{metadata.MirrorRegistryUser, "user:secret", ""},
	{metadata.MirrorCopy, "users", "users,acls,quotas", "acls,groups", ""},
	{metadata.MirrorTopics, "none", "(", ""},
	{metadata.MirrorExclude, "a", "("},
	{metadata.MirrorGroups, "a", "("},
	{metadata.MirrorExcludeGroups, "a", "("},
	{metadata.MirrorSkipDeleted, "a", "("},
	{metadata.MirrorSkipCompacted, "a", "("},
	{metadata.MirrorLocal, "a", "(", strings.Repeat("a", 100)},
	{metadata.MirrorRate, "0", "1000", "-1"},
	{metadata.MirrorReplicas, "1", "0"},
	{metadata.MirrorRefresh, "100", "99", "3600001"},
	{metadata.MirrorQuietPeriod, "1000", "999"},
	{"state", "promoted"},
	{"unknown", "1"},
}

// sendAny sends requests of one random kind to the target.
func (d *administrator) sendAny() {
	topic := pick(d.rand, firstTopic, firstTopic, secondTopic, laterTopic)
	switch n := d.rand.IntN(20); {
	case n < 5:
		d.changeIdle()
		d.changeIdle()
		d.changeIdle()
	case n < 8:
		d.validateChange(topic)
		d.validateChange(topic)
	case n < 10:
		d.describe(topic)
		d.describe(topic)
	case n < 11:
		d.changePermission()
	case n < 13:
		d.changeCopy(topic)
	case n < 15:
		d.intrude(topic)
	case n < 18:
		d.commitLocally(topic)
	default:
		d.join(topic)
	}
}

// anyClient returns a client ID. The tenant is subject to ACLs.
func (d *administrator) anyClient() string { return pick(d.rand, "", "", workload.Tenant) }

// changeIdle creates, changes or deletes the idle mirror. Many of the changes are invalid.
func (d *administrator) changeIdle() {
	var changes []event.ConfigEntry
	set := func(key, value string) { changes = append(changes, event.ConfigEntry{Key: key, Value: value}) }
	setAny := func(choices [][]string) {
		values := pick(d.rand, choices...)
		set(values[0], pick(d.rand, values[1], pick(d.rand, values[1:]...), pick(d.rand, values[1:]...)))
	}
	m, exists := d.target.Ledger().Image().Mirror(idleName)
	creates := exists == d.oneIn(12) // Some requests create a mirror that exists, or alter one that does not.
	switch n := d.rand.IntN(12); {
	case creates:
		set(metadata.MirrorServers, "a:9092")
		set(metadata.MirrorTopics, "none")
		if d.oneIn(4) {
			changes = slices.Delete(changes, n%2, n%2+1)
		}
		for range d.rand.IntN(3) {
			secret := pick(d.rand,
				metadata.MirrorPassword, metadata.MirrorToken, metadata.MirrorKey, metadata.MirrorRegistryUser)
			set(secret, "secret")
		}
	case n < 1:
		d.sendOperation(&event.DeleteMirror{Mirror: idleName})
		return
	case n < 2:
		key := pick(d.rand, mirrorValues...)[0]
		changes = append(changes, event.ConfigEntry{Key: key, Value: "1", Null: !d.oneIn(4)})
	case n < 4:
		set(metadata.MirrorProtocol, pick(d.rand, "SASL_SSL", "SASL_PLAINTEXT"))
		for _, values := range mirrorValues[2:7] {
			if !d.oneIn(3) {
				setAny([][]string{values})
			}
		}
	case n < 7:
		setAny(mirrorValues[:14]) // how it connects
	default:
		setAny(mirrorValues[12:])
	}
	if d.oneIn(2) { // A change of the connection must repeat the credentials.
		for _, c := range [...][2]string{
			{metadata.MirrorPassword, m.Source.Password}, {metadata.MirrorToken, m.Source.Token},
			{metadata.MirrorKey, m.Source.Key}, {metadata.MirrorRegistryUser, m.Source.RegistryUser},
		} {
			if c[1] != "" && !slices.ContainsFunc(changes, func(e event.ConfigEntry) bool { return e.Key == c[0] }) {
				set(c[0], c[1])
			}
		}
	}
	name := idleName
	if d.oneIn(30) {
		name = "no name"
	}
	if creates {
		d.sendOperation(&event.CreateMirror{
			Mirror: name, State: metadata.MirrorPaused, Configs: changes, ValidateOnly: d.oneIn(6),
		})
		return
	}
	d.sendOperation(&event.AlterMirror{Mirror: name, Configs: changes, ValidateOnly: d.oneIn(3)})
}

// validateChange asks whether a mirror could be deleted or changed, or a topic promoted or failed back.
func (d *administrator) validateChange(topic string) {
	name := pick(d.rand, secondName, secondName, idleName, mirrorName)
	switch d.rand.IntN(7) {
	case 0:
		d.sendOperation(&event.DeleteMirror{Mirror: name, ValidateOnly: true})
	case 1:
		state := pick(d.rand, metadata.MirrorRunning, metadata.MirrorPromoted)
		d.sendOperation(&event.AlterMirror{Mirror: name, State: state, ValidateOnly: true})
	case 2:
		revision := d.target.mirror(name).Revision + pick[int64](d.rand, 0, 0, -1, 1)
		d.sendOperation(&event.PromoteMirror{Mirror: name, Force: d.oneIn(2), Revision: revision, ValidateOnly: true})
	case 3, 4:
		d.validateFailback(name, topic)
	default:
		d.sendOperation(&event.PromoteTopic{Mirror: name, Topic: topic, ValidateOnly: true})
	}
}

// validateFailback asks whether the named mirror accepts a failback that may have one flaw.
func (d *administrator) validateFailback(name, topic string) {
	t := d.target.Ledger().Image().TopicNamed(topic)
	if t == nil {
		return
	}
	origin := event.Origin{Mirror: name, Clusters: []string{scriptedCluster}}
	f := &event.FailBack{Topic: t.ID, Origin: origin, ValidateOnly: true}
	for p := range t.Partitions() {
		f.Partitions = append(f.Partitions, event.Truncation{Epoch: p.LeaderEpoch + 1})
	}
	switch d.rand.IntN(7) {
	case 0:
		f.Topic[0]++
	case 1:
		f.Partitions = append(f.Partitions, f.Partitions[0])
	case 2:
		f.Partitions[0].Epoch += pick[int32](d.rand, -1, 1)
	case 3:
		f.Partitions[0].Offset = -1
	case 4:
		f.Origin.Clusters[0] = d.target.Ledger().Image().ClusterID()
	}
	d.sendOperation(f)
}

// describe describes mirrors or a topic.
func (d *administrator) describe(topic string) {
	if d.oneIn(4) {
		d.describeTopic(topic)
		return
	}
	d.sendOperation(&event.DescribeMirrors{Mirror: pick(d.rand, "", secondName, idleName, idleName)})
}

func (d *administrator) describeTopic(topic string) {
	if t := d.target.topic(topic); t != nil && d.oneIn(2) {
		d.tryOperation(d.target, &event.DescribeOrigins{Topics: []event.UUID{t.ID}})
		return
	}
	d.send("", protocol.Encode(&event.DescribeConfigs{
		Resources: []event.ConfigResource{{Type: event.ResourceTopic, Name: topic}},
	}))
}

// changePermission allows the tenant an operation on the cluster, or revokes that.
func (d *administrator) changePermission() {
	operation := pick(d.rand, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs)
	for a := range d.target.Ledger().Image().ACLs() {
		if a.Operation == event.ACLOperation(operation) {
			d.send("", &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
				ResourceType: kmsg.ACLResourceTypeCluster, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
				Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
			}}})
			return
		}
	}
	d.allow(operation)
}

func (d *administrator) allow(operation kmsg.ACLOperation) {
	d.send("", &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: event.ACLClusterName,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: workload.Tenant, Host: event.ACLWildcard,
		Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
}

// changeCopy changes the configs of a topic in the target. The mirror reverts some, and must keep the others.
func (d *administrator) changeCopy(topic string) {
	values := pick(d.rand, scriptedConfigs[0], scriptedConfigs[3], scriptedConfigs[8], scriptedConfigs[14])
	value := pick(d.rand, values[1:]...)
	switch d.rand.IntN(6) {
	case 0: // This request replaces all configs, except for the origin.
		d.send("", &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: values[0], Value: &value}},
		}}})
	case 1:
		d.tryConfigure(d.target, event.ResourceTopic, topic, metadata.RemoteEnable, "false")
	default:
		d.tryConfigure(d.target, event.ResourceTopic, topic, values[0], value)
	}
}

// intrude sends a request that only the mirror may send. After a promotion, some of them succeed.
func (d *administrator) intrude(topic string) {
	m, at := d.second(), place{topic, 0}
	switch d.rand.IntN(6) {
	case 0:
		d.produceLocal(at)
	case 1:
		d.deleteRecords(d.target, at, 0)
	case 2:
		d.send("", &kmsg.CreatePartitionsRequest{
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 4}}, ValidateOnly: true,
		})
	case 3:
		origin := event.Origin{Mirror: secondName, MirrorID: m.ID, Clusters: []string{scriptedCluster}}
		d.tryOperation(d.target, &event.CreateMirrorTopic{Name: "forged", Partitions: 1, Replicas: 1, Origin: origin})
	default:
		d.commit(d.target, metadata.MirrorGroupPrefix+pick(d.rand, secondName, idleName), at, 0)
	}
}

// commitLocally commits an offset in the target that is near the one in the source. It may also repeat a commit of the
// mirror, as if that had been delayed.
func (d *administrator) commitLocally(topic string) {
	g := d.source.anyGroup()
	o := event.PartitionOffset{}
	if len(g.offsets) > 0 {
		t := pick(d.rand, g.offsets...)
		topic, o = t.Name, t.Partitions[0]
	}
	o.Offset, o.Metadata = max(0, o.Offset+pick[int64](d.rand, -1, 0, 0, 1, 100)), localKey
	d.commitOffset(d.target, g.ID, topic, o)

	m := d.second()
	m.Revision -= pick[int64](d.rand, 0, 0, 1)
	o.Offset, o.Metadata = max(0, o.Offset+pick[int64](d.rand, -1, 0, 1)), "delayed"
	d.exchange(d.target.DialInternal, d.coordinator(d.target, g.ID), protocol.Encode(&event.OffsetCommit{
		GroupID: event.GroupID(g.ID), Member: event.Member{MemberID: m.MemberID()}, Generation: -1,
		Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: topic}, Partitions: []event.PartitionOffset{o},
		}},
	}))
}

// join adds a member to a group in the target, until its session ends. It is a consumer of topic, or a classic member
// whose subscription the coordinator cannot read.
func (d *administrator) join(topic string) {
	g := d.source.anyGroup()
	group := g.ID
	var req kmsg.Request = &kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, MemberID: "consumer", RebalanceTimeoutMillis: 500, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if d.oneIn(3) {
		req = &kmsg.JoinGroupRequest{
			Group: group, InstanceID: new("worker"), SessionTimeoutMillis: 700, RebalanceTimeoutMillis: 700,
			ProtocolType: "connect", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "default"}},
		}
	}
	d.exchange(d.target.Dial, d.coordinator(d.target, group), req)
	d.source.commitIn(g, d.source.topic(topic))
}
