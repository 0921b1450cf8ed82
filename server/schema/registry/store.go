package registry

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/schema"
)

const (
	attemptTimeout = 5 * time.Second
	// reloadAfter is half of the topic's delete.retention.ms. A reader that pauses for longer could miss a tombstone.
	reloadAfter = 12 * time.Hour
)

// store keeps a copy of the registry's topic and appends to it. It is safe for concurrent use.
type store struct {
	image   func() *metadata.Image
	client  *kgo.Client
	voters  int
	process string // prefix of this process's write identifiers

	current atomic.Pointer[state]

	writing  *schema.Pool // guards attempts
	attempts int

	reading   *schema.Pool // guards the rest
	loading   *state       // not published until it reaches the log end, because a compacted prefix is inconsistent
	synced    time.Time    // when the last successful read began
	reached   time.Time    // when the leader last responded
	fetchSize fetchsize.Limit
}

func newStore(c Config, client *kgo.Client) *store {
	s := &store{
		image: c.Image, client: client, voters: c.Voters, process: cryptorand.Text(),
		writing: schema.NewPool(1, nil, nil), reading: schema.NewPool(1, nil, nil),
		fetchSize: fetchsize.New(16<<10, 1<<20),
	}
	s.current.Store(newState())
	return s
}

// backoff has jitter, because the brokers compete for each write.
var backoff = retry.Backoff{First: 8 * time.Millisecond, Max: 512 * time.Millisecond, Jitter: true}

func unavailable(err error) error {
	return errorf(codeStore, "The registry's topic %s is unavailable: %v. Retry, or see 'highwater cluster status'.",
		metadata.SchemasTopic, err)
}

// sync returns a state with the writes that the leader had committed by the given time. Concurrent calls share a read.
func (s *store) sync(ctx context.Context, since time.Time) (*state, error) {
	if err := s.reading.Acquire(ctx, event.BrokerPrincipal, 1); err != nil {
		return nil, unavailable(err)
	}
	defer s.reading.Release(event.BrokerPrincipal, 1)
	for attempt := 0; s.synced.Before(since); attempt++ {
		began := time.Now()
		if err := s.read(ctx); err == nil {
			s.synced = began
		} else if retry.Sleep(ctx, backoff.Pause(attempt)) != nil {
			return nil, unavailable(err)
		}
	}
	return s.current.Load(), nil
}

func (s *store) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	im := s.image()
	if im == nil {
		return errors.New("the broker is starting")
	}
	t := im.TopicNamed(metadata.SchemasTopic)
	if t == nil {
		s.current.Store(newState())
		return nil
	}
	end, err := s.endOffset(ctx, t)
	if err != nil {
		return err
	}
	current := s.current.Load()
	at, truncation := cmp.Or(s.loading, current), t.Partition(0).Truncation
	if at.topic != t.ID || at.truncation != truncation || at.next > end || time.Since(s.reached) > reloadAfter {
		s.loading = newState()
		s.loading.topic, s.loading.truncation = t.ID, truncation
	}
	s.reached = time.Now()
	if s.loading == nil {
		if end == current.next {
			return nil
		}
		s.loading = current.clone()
	}
	for s.loading.next < end {
		highWatermark, err := s.fetch(ctx, t)
		if err != nil {
			return err
		}
		end = max(end, highWatermark)
	}
	s.current.Store(s.loading)
	s.loading = nil
	return nil
}

// leader returns a handle that sends each request once.
func (s *store) leader(t *metadata.Topic) *kgo.Broker {
	return s.client.Broker(int(t.Partition(0).Leader))
}

func (s *store) endOffset(ctx context.Context, t *metadata.Topic) (int64, error) {
	if t.Partition(0).Leader == metadata.NoLeader {
		return 0, kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{CurrentLeaderEpoch: t.Partition(0).LeaderEpoch, Timestamp: -1},
	}}}
	resp, err := req.RequestWith(ctx, s.leader(t))
	if err != nil {
		s.client.ForceMetadataRefresh() // the leader may have a new address
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// fetch applies the next records to s.loading.
func (s *store) fetch(ctx context.Context, t *metadata.Topic) (highWatermark int64, err error) {
	req, from := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	from.CurrentLeaderEpoch, from.FetchOffset = t.Partition(0).LeaderEpoch, s.loading.next
	from.PartitionMaxBytes = s.fetchSize.Bytes()
	req.MinBytes, req.MaxWaitMillis = 1, 100
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{from}},
	}
	began := time.Now()
	resp, err := req.RequestWith(ctx, s.leader(t))
	took := event.Time(time.Since(began))
	if err != nil {
		s.fetchSize.OnFailure(took)
		return 0, err
	}
	s.fetchSize.OnResponse(took, event.Time(attemptTimeout))
	if len(resp.Topics) == 0 {
		return 0, kerr.ErrorForCode(resp.ErrorCode)
	}
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from.FetchOffset},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	for _, r := range p.Records {
		write, err := s.loading.apply(r.Offset, r.Key, r.Value)
		if err != nil {
			return 0, fmt.Errorf("the record at offset %d is not the registry's: %w", r.Offset, err)
		}
		s.loading.next = r.Offset + 1
		if strings.HasPrefix(write, s.process) {
			s.loading.ownWrite = write
		}
	}
	s.loading.next = max(s.loading.next, next)
	return p.HighWatermark, p.Err
}

// update calls decide with the latest state, and appends its changes. If another write comes first, it starts again.
// The changed entries count against principal.
func (s *store) update(
	ctx context.Context, principal string, decide func(*state) (result any, _ []change, _ error),
) (any, error) {
	if err := s.writing.Acquire(ctx, principal, 1); err != nil {
		return nil, unavailable(err)
	}
	defer s.writing.Release(principal, 1)
	results := map[string]any{} // by write, because an attempt that timed out can still succeed
	for attempt := 0; ; attempt++ {
		st, err := s.sync(ctx, time.Now())
		if err != nil {
			return nil, err
		}
		if result, ok := results[st.ownWrite]; ok {
			return result, nil
		}
		result, changes, err := decide(st)
		if err != nil || len(changes) == 0 {
			return result, err
		}
		if s.image().IsMirrored(metadata.SchemasTopic) {
			return nil, errorf(codeNotPermitted, "The registry is a read-only mirror: change the schema at its source.")
		}
		if s.image().TopicNamed(metadata.SchemasTopic).IsFenced() {
			return nil, errorf(codeNotPermitted, "The registry is read-only during a failback: finish or cancel that.")
		}
		s.attempts++
		write := fmt.Sprint(s.process, "-", s.attempts, writerSeparator, writerDigest(principal))
		results[write] = result
		err = s.append(ctx, st, changes, write)
		if _, final := errors.AsType[*apiError](err); final {
			return nil, err
		}
		if err != nil && retry.Sleep(ctx, backoff.Pause(attempt)) != nil {
			return nil, unavailable(err)
		}
	}
}

var (
	errConflict = errors.New("other brokers are writing to it")
	compacted   = event.ConfigEntry{Key: "cleanup.policy", Value: "compact"}
)

func (s *store) append(ctx context.Context, st *state, changes []change, write string) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	t := s.image().Topic(st.topic)
	if t == nil {
		return s.create(ctx)
	}
	if !slices.Contains(s.image().Configs(event.ResourceTopic, t.Name), compacted) {
		return errorf(codeNotPermitted, "Retention could delete schemas: set cleanup.policy=compact on %s.", t.Name)
	}
	batch, now := record.NewBuilder(), time.Now().UnixMilli()
	if err := st.encode(changes, write, func(key, value []byte) { batch.Add(now, key, value) }); err != nil {
		return err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(attemptTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Build()}}},
	}
	resp, err := req.RequestWith(ctx, s.leader(t)) // never resent: under compaction, a copy would replace the original
	if err != nil {
		return err
	}
	switch p := resp.Topics[0].Partitions[0]; {
	case p.ErrorCode == kerr.MessageTooLarge.Code:
		return errorf(codeTooLarge, "The change exceeds max.message.bytes of %s.", t.Name)
	case p.ErrorCode == 0 && p.BaseOffset != st.next:
		return errConflict
	default:
		return kerr.ErrorForCode(p.ErrorCode)
	}
}

func (s *store) create(ctx context.Context) error {
	t, configs := s.image().SchemasTopicDefinition(s.voters), map[string]*string{}
	for _, c := range t.Configs {
		configs[c.Key] = &c.Value
	}
	_, err := kadm.NewClient(s.client).CreateTopic(ctx, t.Partitions, t.Replicas, configs, t.Name)
	return err
}
