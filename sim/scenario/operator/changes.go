package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/fault"
)

// change returns a command that changes a topic, a user, an ACL, a quota or a group.
func (o *Operator) change(line *fault.Op, s *fault.Seq) command {
	return func(ctx context.Context, p *proc) (any, error) {
		cl := p.connect(o.source) // Applications have their own way to the cluster, which no other can take over.
		cl.preferred = int32(p.rand.Below(o.nodes()))
		switch line.Do {
		case fault.DoTopicCreate:
			return nil, persist(ctx, func() error { return o.createTopic(ctx, cl, line) })
		case fault.DoTopicWrite:
			return nil, write(ctx, cl, line, s)
		case fault.DoTopicTrim:
			return admin.DeleteRecords(ctx, cl, line.Key, event.HighWatermark, nil)
		case fault.DoTopicRetain:
			return nil, setConfig(ctx, cl, kmsg.ConfigResourceTypeTopic, line.Key, "retention.ms", line.Value)
		case fault.DoTopicDelete:
			return nil, admin.DeleteTopic(ctx, cl, line.Key)
		case fault.DoTopicUndelete:
			deleted, err := admin.ListDeleted(ctx, cl, fault.Pick(s, line.Key, "", ""))
			deleted = slices.DeleteFunc(deleted, func(t admin.DeletedTopic) bool {
				return !strings.HasPrefix(t.Name, fault.OperatorPrefix)
			})
			if err != nil || len(deleted) == 0 {
				return nil, cmp.Or(err, error(kerr.UnknownTopicOrPartition))
			}
			t := fault.Pick(s, deleted...)
			name := fault.Pick(s, t.Name, t.Name, line.Key+"-undeleted")
			return Undeleted{t.ID, name}, admin.Undelete(ctx, cl, &t, name, nil, false)
		}
		var err error
		for range 3 {
			err = errors.Join(err, changeAccess(ctx, cl, s))
		}
		return nil, err
	}
}

// Undeleted is the Command.Result of an undelete.
type Undeleted struct{ ID, Name string }

// persist repeats a request of an application until it succeeds or is refused.
func persist(ctx context.Context, attempt func() error) error {
	return retry.Do(ctx, retry.Backoff{First: retryPause, Max: 8 * retryPause}, func() (bool, error) {
		err := attempt()
		passes := errors.Is(err, actor.ErrNoResponse) || kerr.IsRetriable(err) ||
			errors.Is(err, kerr.InvalidReplicationFactor)
		return passes, err
	})
}

func (o *Operator) createTopic(ctx context.Context, cl *client, line *fault.Op) error {
	like := &o.plan.Header.Topics[0]
	t := kmsg.CreateTopicsRequestTopic{
		Topic: line.Key, NumPartitions: max(line.Partition, 1), ReplicationFactor: max(like.Replicas, 1),
	}
	for _, c := range [][2]string{
		{"cleanup.policy", line.Value}, {"segment.bytes", "4096"},
		{"retention.bytes", strconv.Itoa(cmp.Or(line.Bytes, -1))},
		{"min.insync.replicas", fmt.Sprint(max(like.MinInsync, 1))},
	} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c[0], Value: &c[1]})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// write produces batches with one record each. Most keys recur, and the others are written once.
func write(ctx context.Context, cl *client, line *fault.Op, s *fault.Seq) error {
	for i := range line.Records {
		serial := fmt.Sprintf("%d-%d", cl.proc.pid, i)
		timestamp, partition, misses := cl.proc.Now().UnixMilli(), int32(s.Below(3)/2), 0
		if i == 0 {
			timestamp += line.Timestamp
		}
		b := record.NewBuilder()
		b.Add(timestamp, []byte(fault.Pick(s, "x", "x", "y", serial)), fmt.Appendf(nil, "%*s", s.Below(2500), serial))
		batch := b.Build()
		err := persist(ctx, func() error {
			err := produce(ctx, cl, line.Key, partition, batch)
			if errors.Is(err, kerr.UnknownTopicOrPartition) { // The topic may have only one partition, or be new.
				partition = 0
				misses++
			}
			if misses > 2 {
				return fmt.Errorf("topic %s does not exist", line.Key)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func produce(ctx context.Context, cl *client, topic string, partition int32, batch record.Batch) error {
	leader, id, err := cl.findLeader(ctx, topic, partition)
	if err != nil {
		return err
	}
	resp, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}}).RequestWith(ctx, cl.To(leader))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// setConfig sets a config, or deletes it if value is empty.
func setConfig(ctx context.Context, cl *client, kind kmsg.ConfigResourceType, name, key, value string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
	if value != "" {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &value
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// changeAccess sets or deletes one user, ACL, quota or config of a group.
func changeAccess(ctx context.Context, cl *client, s *fault.Seq) error {
	name, deletes := fault.OperatorPrefix+fault.Pick(s, "alice", "bob"), s.OneIn(4)
	switch s.Below(4) {
	case 0:
		if deletes {
			deletion := kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: 1}
			req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
			req.Deletions = append(req.Deletions, deletion)
			_, err := req.RequestWith(ctx, cl)
			return err
		}
		c := access.Credential{Mechanism: 1, Iterations: 4096, Salt: make([]byte, 16), Keys: make([]byte, 64)}
		cl.proc.Random(c.Salt)
		cl.proc.Random(c.Keys)
		return access.PutUsers(ctx, cl, []access.User{{Name: name, Credentials: []access.Credential{c}}})
	case 1:
		acl := admin.ACL{
			Principal: "User:" + name, Host: "*", Operation: admin.Operation(event.ACLRead),
			Permission: fault.Pick(s, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny),
			Resource:   kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypePrefixed,
			Name: fault.OperatorPrefix,
		}
		if deletes {
			_, err := admin.DeleteACLs(ctx, cl, acl)
			return err
		}
		return access.PutACLs(ctx, cl, []admin.ACL{acl})
	case 2:
		q := admin.Quota{Entity: admin.QuotaEntity{"user": &name}}
		key := fault.Pick(s, "producer_byte_rate", "consumer_byte_rate")
		if deletes {
			return admin.AlterQuota(ctx, cl, q, key)
		}
		q.Values = map[string]float64{key: float64(s.Between(1, 9) << 20)}
		return admin.AlterQuota(ctx, cl, q)
	}
	value := fault.Pick(s, "earliest", "latest")
	if deletes {
		value = ""
	}
	return setConfig(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, name, "share.auto.offset.reset", value)
}
