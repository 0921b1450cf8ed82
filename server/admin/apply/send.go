package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/retry"
)

// step orders the changes, such that a run that stops has deleted as little as possible, and has allowed nothing that
// neither the old nor the new ACLs allow. ACLs come last because they can take away the caller's own permissions.
type step int

const (
	alterTopics step = iota
	alterDynamic
	followDefaults // which needs no request
	alterTopicsLate
	createTopics
	addPartitions
	alterQuotas
	deleteTopics
	createDenials
	createAllows
	deleteAllows
	deleteDenials
)

// Limits on one request, whose records must fit in one metadata batch.
const (
	batchChanges    = 100
	batchPartitions = 2000
)

// batches splits the changes into those of one request each.
func (p *Plan) batches() (all [][]*Change) {
	partitions := 0
	for i, c := range p.Changes {
		weight := 0
		if c.topic != nil {
			weight = c.topic.Partitions
		}
		partitions += weight
		if i == 0 || c.step != p.Changes[i-1].step || len(all[len(all)-1]) == batchChanges ||
			partitions > batchPartitions {
			all, partitions = append(all, nil), weight
		}
		all[len(all)-1] = append(all[len(all)-1], c)
	}
	return all
}

// validate adds the problems that the brokers find. The protocol cannot validate a deletion or an ACL.
func (p *Plan) validate(ctx context.Context, cl *kgo.Client) error {
	for _, batch := range p.batches() {
		if batch[0].step >= deleteTopics {
			break
		}
		results, err := send(ctx, cl, batch, true)
		if err != nil {
			return err
		}
		for _, c := range batch {
			if err := results[c.Name]; err != nil {
				p.refuse("%s: %s", c, admin.ErrorText(err))
			}
		}
	}
	return nil
}

// Apply makes the changes, and sets Applied of each before it calls progress. It stops after the first request in which
// a change fails, or that takes longer than timeout.
func (p *Plan) Apply(ctx context.Context, cl *kgo.Client, timeout time.Duration, progress func()) error {
	if len(p.Problems) > 0 {
		return errors.New("the plan has problems")
	}
	for _, batch := range p.batches() {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		err := retry.Do(ctx, retry.Every(100*time.Millisecond), func() (again bool, failure error) {
			results, err := send(ctx, cl, batch, false)
			if err != nil {
				return false, err
			}
			for _, c := range batch {
				if err, answered := results[c.Name]; answered && err == nil {
					c.Applied = true
					progress()
				} else if failure == nil || errors.Is(failure, kerr.ThrottlingQuotaExceeded) {
					failure = fmt.Errorf("%s: %w", c, cmp.Or(err, errors.New("the response omits it")))
				}
			}
			batch = slices.DeleteFunc(batch, func(c *Change) bool { return c.Applied })
			return errors.Is(failure, kerr.ThrottlingQuotaExceeded), failure
		})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// results has the outcome of each change of a batch, by its name.
type results map[string]error

// send sends one request for changes that have the same step.
func send(ctx context.Context, cl *kgo.Client, batch []*Change, validate bool) (results, error) {
	r, timeout := results{}, admin.TimeoutMillis(ctx)
	if batch[0].step == followDefaults {
		for _, c := range batch {
			r[c.Name] = nil
		}
		return r, nil
	}
	resp, err := cl.Request(ctx, newRequest(batch, validate, timeout))
	if err != nil {
		return nil, err
	}
	switch resp := resp.(type) {
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, t := range resp.Resources {
			r[t.ResourceName] = admin.ResponseError(t.ErrorCode, t.ErrorMessage)
		}
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			r[t.Topic] = admin.ResponseError(t.ErrorCode, t.ErrorMessage)
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range resp.Topics {
			r[t.Topic] = admin.ResponseError(t.ErrorCode, t.ErrorMessage)
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			r[*cmp.Or(t.Topic, new(""))] = admin.ResponseError(t.ErrorCode, t.ErrorMessage)
		}
	case *kmsg.AlterClientQuotasResponse:
		for _, e := range resp.Entries {
			entity := admin.QuotaEntity{}
			for _, c := range e.Entity {
				entity[c.Type] = c.Name
			}
			parsed, _ := parseEntity(entity) // An invalid one matches no change.
			r[clusterfile.FormatEntity(parsed)] = admin.ResponseError(e.ErrorCode, e.ErrorMessage)
		}
	case *kmsg.CreateACLsResponse:
		for i, a := range resp.Results[:min(len(resp.Results), len(batch))] {
			r[batch[i].Name] = admin.ResponseError(a.ErrorCode, a.ErrorMessage)
		}
	case *kmsg.DeleteACLsResponse:
		for i, a := range resp.Results[:min(len(resp.Results), len(batch))] {
			err := admin.ResponseError(a.ErrorCode, a.ErrorMessage)
			for _, match := range a.MatchingACLs {
				err = cmp.Or(err, admin.ResponseError(match.ErrorCode, match.ErrorMessage))
			}
			r[batch[i].Name] = err
		}
	}
	return r, nil
}

func newRequest(batch []*Change, validate bool, timeout int32) kmsg.Request {
	switch batch[0].step {
	case createTopics:
		return &kmsg.CreateTopicsRequest{
			ValidateOnly: validate, TimeoutMillis: timeout, Topics: convert(batch, (*Change).newTopic),
		}
	case addPartitions:
		return &kmsg.CreatePartitionsRequest{
			ValidateOnly: validate, TimeoutMillis: timeout, Topics: convert(batch, (*Change).newPartitions),
		}
	case deleteTopics:
		return &kmsg.DeleteTopicsRequest{
			TimeoutMillis: timeout, TopicNames: convert(batch, func(c *Change) string { return c.Name }),
			Topics: convert(batch, func(c *Change) kmsg.DeleteTopicsRequestTopic {
				return kmsg.DeleteTopicsRequestTopic{Topic: &c.Name}
			}),
		}
	case alterQuotas:
		return &kmsg.AlterClientQuotasRequest{ValidateOnly: validate, Entries: convert(batch, (*Change).quotaEntry)}
	case createDenials, createAllows:
		return &kmsg.CreateACLsRequest{Creations: convert(batch,
			func(c *Change) kmsg.CreateACLsRequestCreation { return c.adminACL().Creation() })}
	case deleteAllows, deleteDenials:
		return &kmsg.DeleteACLsRequest{Filters: convert(batch, func(c *Change) kmsg.DeleteACLsRequestFilter {
			f := c.adminACL().Filter()
			f.Host = &c.acl.Host // A stored host can be empty, which must not match the others.
			return f
		})}
	default:
		return &kmsg.IncrementalAlterConfigsRequest{
			ValidateOnly: validate, Resources: convert(batch, (*Change).resource),
		}
	}
}

func convert[From, To any](list []From, f func(From) To) (converted []To) {
	for _, v := range list {
		converted = append(converted, f(v))
	}
	return converted
}

func (c *Change) newTopic() kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{
		Topic: c.Name, NumPartitions: int32(cmp.Or(c.topic.Partitions, -1)),
		ReplicationFactor: int16(cmp.Or(c.topic.Replicas, -1)),
	}
	for i, replicas := range c.topic.Placement {
		t.NumPartitions = -1
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	for key, value := range c.topic.Configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return t
}

func (c *Change) newPartitions() kmsg.CreatePartitionsRequestTopic {
	t := kmsg.CreatePartitionsRequestTopic{Topic: c.Name, Count: int32(c.topic.Partitions)}
	for _, replicas := range c.topic.Placement {
		t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
	}
	return t
}

func (c *Change) resource() kmsg.IncrementalAlterConfigsRequestResource {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.Name}
	if c.step == alterDynamic {
		r.ResourceType = kmsg.ConfigResourceTypeBroker
	}
	for _, a := range c.configs() {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: a.Name, Op: kmsg.IncrementalAlterConfigOp(a.Op), Value: a.Value,
		})
	}
	return r
}

func (c *Change) quotaEntry() (e kmsg.AlterClientQuotasRequestEntry) {
	kinds := []string{event.QuotaUser, event.QuotaClientID, event.QuotaIP}
	for i, name := range []string{c.entity.User, c.entity.ClientID, c.entity.IP} {
		if name == metadata.QuotaDefault {
			e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kinds[i]})
		} else if name != "" {
			e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kinds[i], Name: &name})
		}
	}
	for _, f := range c.Fields {
		value, _ := strconv.ParseFloat(*cmp.Or(f.After, new("0")), 64) // compareQuotas has formatted it
		e.Ops = append(e.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: f.Key, Value: value, Remove: f.After == nil})
	}
	return e
}

func (c *Change) adminACL() admin.ACL {
	a := &c.acl
	return admin.ACL{
		Principal: a.Principal, Host: a.Host, Permission: kmsg.ACLPermissionType(a.Permission), Name: a.Name,
		Operation: admin.Operation(a.Operation), Resource: kmsg.ACLResourceType(a.Resource),
		Pattern: kmsg.ACLResourcePatternType(a.Pattern),
	}
}
