package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	pollInterval = 100 * time.Millisecond
	// spreadTimeout is how long a change waits for the other brokers to see it, and settleTimeout how long a forced
	// promotion waits for the leaders' last checkpoints. Neither is an error, because a broker may be down.
	spreadTimeout = 3 * time.Second
	settleTimeout = 5 * time.Second
)

// Configs holds changes to the configs of a mirror, by the names in core/metadata. A nil value deletes a config.
type Configs map[string]*string

// Client changes mirrors.
type Client struct {
	Kafka   admin.Client
	Timeout time.Duration // of each request
}

// Describe is like the function Describe.
func (c Client) Describe(ctx context.Context, name string) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return Describe(ctx, c.Kafka, name)
}

// Definition is like Describe without the progress, so it needs no group coordinator.
func (c Client) Definition(ctx context.Context, name string) (*Status, error) {
	ctx, cancel := process.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return readDefinition(ctx, c.Kafka, name)
}

// Create creates a mirror. If the name is in use, the error wraps kerr.DuplicateResource.
func (c Client) Create(ctx context.Context, op *event.CreateMirror) error {
	return c.apply(ctx, op.Mirror, op, func(s *Status) bool { return s != nil })
}

// Alter changes the configs of an existing mirror.
func (c Client) Alter(ctx context.Context, name string, configs Configs) error {
	before, err := c.Definition(ctx, name)
	if err != nil {
		return err
	}
	op := &event.AlterMirror{Mirror: name, Configs: admin.ConfigEntries(configs)}
	return c.apply(ctx, name, op, func(s *Status) bool { return s != nil && s.revision > before.revision })
}

// SetState makes a mirror running or paused.
func (c Client) SetState(ctx context.Context, name, state string) error {
	return c.apply(ctx, name, &event.AlterMirror{Mirror: name, State: state}, hasState(state))
}

// PromoteNow makes the topics of a mirror writable as they are.
func (c Client) PromoteNow(ctx context.Context, name string) error {
	return c.apply(ctx, name, &event.PromoteMirror{Mirror: name, Force: true}, hasState(metadata.MirrorPromoted))
}

func hasState(states ...string) func(*Status) bool {
	return func(s *Status) bool { return s != nil && slices.Contains(states, s.State) }
}

// Delete deletes a mirror that has been promoted or has no topics, and its checkpoints.
func (c Client) Delete(ctx context.Context, name string) error {
	if err := c.DeleteDefinition(ctx, name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	_, _ = admin.Kadm(c.Kafka).DeleteGroup(ctx, metadata.MirrorGroupPrefix+name) // otherwise it expires
	return nil
}

// DeleteDefinition is Delete for a mirror that has no checkpoints. It needs no group coordinator.
func (c Client) DeleteDefinition(ctx context.Context, name string) error {
	return c.apply(ctx, name, &event.DeleteMirror{Mirror: name}, func(s *Status) bool { return s == nil })
}

// Do sends an operation on the named mirror, such as a dry run. It does not wait for other brokers to see a change.
func (c Client) Do(ctx context.Context, name string, op event.Operation) error {
	ctx, cancel := process.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return mirrorError(name, admin.Do(ctx, c.Kafka, op))
}

// apply commits a change, and waits for the brokers to see it.
func (c Client) apply(ctx context.Context, name string, op event.Operation, visible func(*Status) bool) error {
	if err := c.Do(ctx, name, op); err != nil {
		return err
	}
	c.awaitBrokers(ctx, name, visible)
	return nil
}

type rejection struct {
	code    error
	message string
}

func (e *rejection) Error() string { return e.message }
func (e *rejection) Unwrap() error { return e.code }

// awaitBrokers waits until visible is true on every broker that responds. Its argument is nil if there is no mirror.
func (c Client) awaitBrokers(ctx context.Context, name string, visible func(*Status) bool) {
	ctx, cancel := process.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	brokers, _ := admin.RunningBrokers(ctx, c.Kafka) // the change is committed in any case
	all := process.NewGroup(ctx)
	for _, b := range brokers {
		all.Go(func() {
			_ = retry.Do(ctx, retry.Every(pollInterval/5), func() (bool, error) { // a broker that fails is skipped
				s, err := readDefinition(ctx, admin.To(c.Kafka, b), name)
				responded := err == nil || errors.Is(err, ErrNotFound)
				return responded && !visible(s), err
			})
		})
	}
	all.Wait()
}

// Await polls the status of a mirror until done returns true. It tolerates errors until ctx ends, and then returns the
// last status, which may be nil.
func (c Client) Await(ctx context.Context, name string, done func(*Status) bool) (last *Status, err error) {
	for {
		s, err := c.Describe(ctx, name)
		switch {
		case errors.Is(err, ErrNotFound), errors.Is(err, kerr.GroupAuthorizationFailed):
			return last, err
		case err == nil:
			last = s
			if done(s) {
				return s, nil
			}
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return last, err
		}
	}
}

// ErrIncomplete is wrapped by the error for a promotion that was withdrawn.
var ErrIncomplete = errors.New("was not promoted")

// Promote makes the topics of a mirror writable once they have all records and offsets of a source that has not
// changed for the quiet period. It passes each status to progress. If ctx ends first or a partition has stopped, it
// restores the previous state, so that the mirror is not promoted unattended.
func (c Client) Promote(
	ctx context.Context, name string, quiet time.Duration, progress func(*Status),
) (*Status, error) {
	before, err := c.Describe(ctx, name)
	if err != nil || before.State == metadata.MirrorPromoted {
		return before, err
	}
	if err := before.CheckHasTopics(); err != nil {
		return before, err
	}
	promoted := hasState(metadata.MirrorPromoted)
	stopped := func(p Partition) bool { return p.State == mirror.Stopped }
	s := before
	op := &event.PromoteMirror{Mirror: name, QuietPeriodMs: quiet.Milliseconds()}
	err = c.apply(ctx, name, op, hasState(metadata.MirrorPromoting, metadata.MirrorPromoted))
	if refusal, refused := errors.AsType[*kerr.Error](err); refused && !refusal.Retriable {
		return before, err
	}
	if err == nil {
		s, err = c.Await(ctx, name, func(s *Status) bool {
			progress(s)
			return promoted(s) || slices.ContainsFunc(s.Partitions, stopped)
		})
	}
	ctx = context.WithoutCancel(ctx)
	if !promoted(s) {
		previous := before.State
		if previous == metadata.MirrorPromoting {
			previous = metadata.MirrorRunning
		}
		switch undo := c.SetState(ctx, name, previous); {
		case errors.Is(undo, kerr.PolicyViolation): // it has just been promoted
		case undo != nil:
			return s, fmt.Errorf("mirror %q may still be promoted: withdraw that with highwater mirror resume: %w",
				name, errors.Join(err, undo))
		default:
			return s, incomplete(name, previous, s, err)
		}
	}
	c.awaitBrokers(ctx, name, promoted)
	return c.Describe(ctx, name)
}

// CheckHasTopics returns an error that wraps ErrIncomplete if an unforced promotion would leave nothing to write to.
func (s *Status) CheckHasTopics() error {
	if s.Checked && s.Healthy() && len(s.Partitions) == 0 {
		return fmt.Errorf("mirror %q %w: it has no topics; check its pattern and its user's ACLs, or delete it",
			s.Name, ErrIncomplete)
	}
	return nil
}

func incomplete(name, state string, last *Status, cause error) error {
	reason := "its brokers have not checked the source"
	if last != nil && last.Waiting != "" {
		reason = last.Waiting
	}
	for i := 0; last != nil && i < len(last.Partitions); i++ {
		if p := &last.Partitions[i]; p.State == mirror.Stopped {
			reason = fmt.Sprintf("%s-%d has stopped: %s", p.Topic, p.Partition, p.Reason)
			break
		}
	}
	return &rejection{errors.Join(ErrIncomplete, cause),
		fmt.Sprintf("mirror %q %v, and is %s again: %s", name, ErrIncomplete, state, reason)}
}

// Force makes the topics of a mirror writable without asking the source. It pauses the mirror first, so that the result
// has the exact end of each copy, unless its leader is unavailable. It needs only the active controller.
func (c Client) Force(ctx context.Context, name string) (*Status, error) {
	s, err := c.Definition(ctx, name)
	if err != nil {
		return nil, err
	}
	var open *openTransactions
	if s.State != metadata.MirrorPromoted {
		open, err = c.pauseAndPromote(ctx, name)
		if err != nil {
			return nil, err
		}
	}
	s, err = c.Describe(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("mirror %q has been promoted, but its last offsets are unavailable: %w", name, err)
	}
	open.addTo(s)
	return s, nil
}

// pauseAndPromote returns the transactions that the promotion aborts.
func (c Client) pauseAndPromote(ctx context.Context, name string) (*openTransactions, error) {
	if err := c.SetState(ctx, name, metadata.MirrorPaused); err != nil {
		return nil, err
	}
	settle, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	settled, _ := c.Await(settle, name, func(s *Status) bool { // the result shows which partitions are not final
		return !slices.ContainsFunc(s.Partitions, func(p Partition) bool { return !p.Final })
	})
	op := &event.PromoteMirror{Mirror: name, Force: true}
	open := &openTransactions{}
	if hasState(metadata.MirrorPaused)(settled) {
		op.Revision = settled.revision // The ends are exact only if the mirror has not been resumed since.
		open = c.findOpenTransactions(ctx, settled.Partitions)
	}
	return open, c.apply(ctx, name, op, hasState(metadata.MirrorPromoted))
}

// openTransactions is what the leaders of some copies have reported about their producers.
type openTransactions struct{ topics kadm.DescribedProducersTopics }

func (c Client) findOpenTransactions(ctx context.Context, partitions []Partition) *openTransactions {
	if len(partitions) == 0 { // An empty set would select all topics.
		return &openTransactions{}
	}
	var set kadm.TopicsSet
	for _, p := range partitions {
		set.Add(p.Topic, p.Partition)
	}
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	topics, _ := admin.Kadm(c.Kafka).DescribeProducers(ctx, set) // addTo counts the partitions that are missing.
	return &openTransactions{topics}
}

// addTo adds the transactions to the result of a promotion. o may be nil.
func (o *openTransactions) addTo(s *Status) {
	for i := 0; o != nil && i < len(s.Partitions); i++ {
		p := &s.Partitions[i]
		described, found := o.topics[p.Topic].Partitions[p.Partition]
		if !found || described.Err != nil {
			s.AbortsUnknown++
		}
		for _, producer := range described.ActiveProducers {
			if producer.CurrentTxnStartOffset >= 0 {
				p.Aborted = append(p.Aborted, producer.CurrentTxnStartOffset)
			}
		}
		slices.Sort(p.Aborted)
	}
}

// FencedTopics returns the topics that failbacks have made read-only and not truncated, by the names of their mirrors.
func (c Client) FencedTopics(ctx context.Context) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	reply, err := admin.Call[*event.ListFencesReply](ctx, c.Kafka, &event.ListFences{})
	if err != nil {
		return nil, fmt.Errorf("list the topics of unfinished failbacks: %w", err)
	}
	topics := map[string][]string{}
	for _, t := range reply.Topics {
		topics[t.Fence.Mirror] = append(topics[t.Fence.Mirror], t.Name)
	}
	return topics, nil
}

// ForceTopic makes one topic of a mirror writable without asking the source, while the mirror continues with the
// others. The result has only that topic's partitions, as they were last reported.
func (c Client) ForceTopic(ctx context.Context, name, topic string) (*Status, error) {
	s, err := c.Describe(ctx, name)
	if err != nil {
		return nil, err
	}
	inTopic := func(p Partition) bool { return p.Topic == topic }
	s.Partitions = slices.DeleteFunc(s.Partitions, func(p Partition) bool { return !inTopic(p) })
	open := c.findOpenTransactions(ctx, s.Partitions)
	if err := c.apply(ctx, name, &event.PromoteTopic{Mirror: name, Topic: topic}, func(s *Status) bool {
		return s == nil || !slices.ContainsFunc(s.Partitions, inTopic)
	}); err != nil {
		return nil, err
	}
	open.addTo(s)
	for i := range s.Partitions {
		s.Partitions[i].State = metadata.MirrorPromoted
		s.Partitions[i].Remedy = ""
	}
	return s, nil
}
