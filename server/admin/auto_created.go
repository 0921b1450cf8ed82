package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/autocreated"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/retry"
)

// emptyCheckTimeout is how long CheckEmpty waits for leaders, and for brokers to learn of a change.
const emptyCheckTimeout = 10 * time.Second

// ListAutoCreated returns the automatically created topics with the given name, or all if it is empty.
func ListAutoCreated(ctx context.Context, cl Client, name string) ([]event.AutoCreatedTopic, error) {
	reply, err := Call[*event.ListAutoCreatedTopicsReply](ctx, cl, &event.ListAutoCreatedTopics{Name: name})
	if err != nil {
		return nil, err
	}
	return reply.Topics, nil
}

// CheckEmpty returns nil if no client has written to t. Otherwise, and if that cannot be found out, the error has the
// remedy and wraps kerr.PolicyViolation.
func CheckEmpty(ctx context.Context, cl Client, t event.AutoCreatedTopic) error {
	ctx, cancel := process.WithTimeout(ctx, emptyCheckTimeout)
	defer cancel()
	call := func(broker event.NodeID, req event.Body) event.MirrorResult {
		var to kmsg.Requestor = cl
		if broker >= 0 {
			to = To(cl, broker)
		}
		resp, err := to.Request(ctx, protocol.Encode(req))
		if err != nil {
			return event.MirrorResult{Error: ErrorText(err)}
		}
		return *protocol.Decode(req, resp)
	}
	err := retry.Do(ctx, retry.Every(100*time.Millisecond), func() (again bool, err error) {
		listed, err := ListAutoCreated(ctx, cl, t.Name) // The leaders may have changed.
		if err != nil {
			return true, err
		}
		for _, current := range listed {
			if current.ID == t.ID && current.Replaced == t.Replaced {
				err = autocreated.CheckEmpty(&current, call)
				return err != nil && !errors.Is(err, autocreated.ErrWritten), err
			}
		}
		return true, errors.New("it is no longer listed")
	})
	if err != nil {
		return withMessage(kerr.PolicyViolation, autocreated.Explain(&t, err))
	}
	return nil
}

// PurgeReplaced erases a topic that a recovery has replaced, or returns the error of CheckEmpty.
func PurgeReplaced(ctx context.Context, cl Client, t event.AutoCreatedTopic) error {
	t.Replaced = true
	if err := CheckEmpty(ctx, cl, t); err != nil {
		return err
	}
	_ = Do(ctx, cl, &event.PurgeTopic{Name: t.Name, ID: t.ID}) // Otherwise the empty topic expires in the trash.
	return nil
}

// CreateOrReplace calls create, which gives a topic the name, with the zero ID. If an empty, automatically created
// topic has that name, it calls create again with the ID of the topic to replace. With validateOnly, create
// must change nothing. The errors are those of create and CheckEmpty.
func CreateOrReplace(
	ctx context.Context, cl Client, name string, validateOnly bool, create func(replace event.UUID) error,
) error {
	refusal := create(event.UUID{})
	if !errors.Is(refusal, kerr.TopicAlreadyExists) {
		return refusal
	}
	listed, err := ListAutoCreated(ctx, cl, name)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(listed, func(t event.AutoCreatedTopic) bool { return !t.Replaced })
	if i < 0 {
		for _, t := range listed { // An attempt whose response was lost may have replaced it.
			if err := CheckEmpty(ctx, cl, t); err != nil {
				return err
			}
		}
		return refusal
	}
	if err := CheckEmpty(ctx, cl, listed[i]); err != nil {
		return err
	}
	if err := create(listed[i].ID); err != nil || validateOnly {
		return err
	}
	return PurgeReplaced(ctx, cl, listed[i])
}
