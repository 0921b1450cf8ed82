package verify

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/retry"
)

// MaxRetain is the largest Config.Retain. It is far below the retention time of the topics.
const MaxRetain = 24 * time.Hour

// ReservedConfigs returns the topic configs that a run sets, so that the cluster deletes no record on its own.
func ReservedConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy": "delete", "retention.bytes": "-1",
		"retention.ms": strconv.FormatInt((7 * MaxRetain).Milliseconds(), 10),
	}
}

// segmentBytes is the default segment size of the topics. A broker frees only whole segments.
const segmentBytes = 64 << 20

// resources are what a run has created, or may have created.
type resources struct {
	topics []*topic
	groups []string
}

// topic is a topic that did not exist before the run asked for it.
type topic struct {
	name       string
	id         [16]byte // zero if the cluster has no topic IDs, or has not confirmed the creation
	partitions int32
	replicas   int

	minISR, timestampType string // empty if the cluster does not tell

	retained atomic.Int64 // a lower bound of the acknowledged records that the run has not deleted
	lost     atomic.Bool  // the cluster no longer has the topic
}

var (
	errReplaced = errors.New("another topic has taken its name")
	errShrunk   = errors.New("the topic has fewer partitions than it was created with")
)

// lookup asks any broker for the leaders of t.
func (t *topic) lookup(ctx context.Context, cl *kgo.Client) (*logs.Topic, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	return t.find(resp)
}

// find returns what a response says about t.
func (t *topic) find(resp *kmsg.MetadataResponse) (*logs.Topic, error) {
	i := slices.IndexFunc(resp.Topics, func(listed kmsg.MetadataResponseTopic) bool {
		return listed.Topic != nil && *listed.Topic == t.name
	})
	if i < 0 {
		return nil, errOmitted
	}
	from := resp.Topics[i]
	if err := kerr.ErrorForCode(from.ErrorCode); err != nil {
		return nil, err
	}
	switch {
	case t.id != [16]byte{} && from.TopicID != [16]byte{} && from.TopicID != t.id:
		return nil, errReplaced
	case len(from.Partitions) < int(t.partitions):
		return nil, errShrunk
	}
	return logs.NewTopic(t.name, &from), nil
}

// persist repeats attempt until it succeeds, fails for good or ctx is done.
func persist(ctx context.Context, attempt func() error) error {
	return retry.Do(ctx, retry.Backoff{First: retryPause, Max: time.Second}, func() (bool, error) {
		err := attempt()
		return err != nil && !isPermanent(err), err
	})
}

// isPermanent reports whether err is a refusal that the same request would meet again.
func isPermanent(err error) bool {
	code, refused := errors.AsType[*kerr.Error](err)
	return refused && !code.Retriable || errors.Is(err, errReplaced)
}

func (r *Run) createTopics(ctx context.Context) error {
	cl, err := admin.NewClient(ctx, clientID, r.config.Options...)
	if err != nil {
		return err
	}
	defer cl.Close()
	brokers, err := admin.RunningBrokers(ctx, cl)
	if err != nil {
		return fmt.Errorf("list the brokers: %w", err)
	}
	if reply, err := admin.Call[*event.DescribePrincipalReply](ctx, cl, &event.DescribePrincipal{}); err == nil {
		r.highwater, r.principal = true, reply.Principal
	}
	names := []string{r.config.Name}
	if !r.config.NoTransactions {
		names = append(names, r.config.Name+"-txn")
	}
	for _, name := range names {
		t := &topic{name: name, partitions: cmp.Or(r.config.Partitions, int32(max(2, len(brokers))))}
		err := r.createTopic(ctx, cl, t)
		if kind := deniedResource(err); kind != 0 {
			return fmt.Errorf("create topic %s: %w\n%s", name, err, r.denialRemedy(kind))
		}
		if err != nil {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
		r.checkSettings(t)
	}
	return nil
}

// checkSettings prevents a pass if the cluster says that t has other settings than the run is meant to test.
func (r *Run) checkSettings(t *topic) {
	compare := func(name, got, want string) {
		if got != "" && want != "" && !strings.EqualFold(strings.TrimSpace(got), strings.TrimSpace(want)) {
			r.results.addUnknown("The %s of topic %s is %s, so %s was not tested.", name, t.name, got, want)
		}
	}
	compare("min.insync.replicas", t.minISR, r.config.TopicConfigs["min.insync.replicas"])
	compare("message.timestamp.type", t.timestampType, r.config.TopicConfigs["message.timestamp.type"])
	if r.config.Replicas > 0 {
		compare("replication factor", strconv.Itoa(t.replicas), strconv.Itoa(int(r.config.Replicas)))
	}
}

func (r *Run) createTopic(ctx context.Context, cl *kgo.Client, t *topic) error {
	// Once the name is known to be free, a topic with that name is the result of a request whose response was lost.
	if _, err := t.lookup(ctx, cl); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return cmp.Or(err, error(kerr.TopicAlreadyExists))
	}
	values := map[string]string{"segment.bytes": strconv.Itoa(segmentBytes)}
	maps.Copy(values, r.config.TopicConfigs)
	maps.Copy(values, ReservedConfigs())
	configs := map[string]*string{}
	for key, value := range values {
		configs[key] = &value
	}
	replicas := cmp.Or(r.config.Replicas, -1)
	err := persist(ctx, func() error {
		created, err := kadm.NewClient(cl).CreateTopic(ctx, t.partitions, replicas, configs, t.name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		if code, refused := errors.AsType[*kerr.Error](err); refused {
			return admin.ResponseError(code.Code, &created.ErrMessage)
		}
		if minISR := created.Configs["min.insync.replicas"].Value; minISR != nil {
			t.minISR = *minISR
		}
		if timestampType := created.Configs["message.timestamp.type"].Value; timestampType != nil {
			t.timestampType = *timestampType
		}
		t.id = created.ID
		return err
	})
	if !isPermanent(err) {
		r.owned.topics = append(r.owned.topics, t)
	}
	if err != nil {
		return err
	}
	return persist(ctx, func() error { // Kafka responds before its brokers know the topic.
		found, err := t.lookup(ctx, cl)
		if err == nil {
			t.id, t.replicas = found.ID, len(found.Partitions[0].Replicas)
		}
		return err
	})
}

// Cleanup deletes the groups and topics of a run that has finished. It returns an error with a remedy for each one
// that may be left. Transactional IDs cannot be deleted, and expire.
func (r *Run) Cleanup(ctx context.Context) (left []error) {
	cl, err := admin.NewClient(ctx, clientID, r.clientOptions()...)
	if err != nil {
		return []error{err}
	}
	defer cl.Close()
	// The deletions run at once, so that one coordinator that is down does not use up the time of the others.
	failures := make(chan error)
	remove := func(kind, name string, attempt func() error) {
		err := persist(ctx, attempt)
		if err != nil {
			err = fmt.Errorf("%s %s may be left (%s): delete it with 'highwater %[1]s delete %[2]s'", kind, name,
				describeError(err))
		}
		failures <- err
	}
	for _, group := range r.owned.groups {
		go remove("group", group, func() error { return deleteGroup(ctx, cl, group) })
	}
	for _, t := range r.owned.topics {
		go remove("topic", t.name, func() error { return t.delete(ctx, cl) })
	}
	for range len(r.owned.groups) + len(r.owned.topics) {
		if err := <-failures; err != nil {
			left = append(left, err)
		}
	}
	slices.SortFunc(left, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return left
}

func deleteGroup(ctx context.Context, cl *kgo.Client, group string) error {
	_, err := kadm.NewClient(cl).DeleteGroup(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

// delete deletes t. It succeeds if t is gone already.
func (t *topic) delete(ctx context.Context, cl *kgo.Client) (err error) {
	id := t.id
	if id == [16]byte{} {
		var found *logs.Topic
		found, err = t.lookup(ctx, cl)
		if err == nil {
			id = found.ID
		}
	}
	if err == nil {
		err = DeleteTopic(ctx, cl, t.name, id)
	}
	if errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return err
}

// DeleteTopic deletes the topic with the given ID, and never a later one with the same name. It bypasses Highwater's
// trash. On a cluster that has no topic IDs, id is zero and the name decides.
func DeleteTopic(ctx context.Context, cl *kgo.Client, name string, id [16]byte) error {
	if id == [16]byte{} {
		return admin.DeleteTopic(ctx, cl, name)
	}
	err := admin.PurgeLive(ctx, cl, &admin.Topic{Name: name, ID: base64.RawURLEncoding.EncodeToString(id[:])}, false)
	if !errors.Is(err, admin.ErrNotHighwater) {
		return err
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errOmitted
	}
	return admin.ResponseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}
