package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/admin"
)

func (x *restoration) listAutoCreated(ctx context.Context) (topics []event.AutoCreatedTopic, err error) {
	err = x.repository.retry(ctx, x.cluster, func(ctx context.Context) (err error) {
		topics, err = admin.ListAutoCreated(ctx, x.cluster.Client, "")
		return err
	})
	return topics, err
}

// needsName reports whether the restore gives a topic the name.
func (x *restoration) needsName(name string) bool {
	return slices.ContainsFunc(x.topics, func(t *targetTopic) bool { return t.name == name })
}

// hideAutoCreated removes from view the topics that waiting clients have caused: those that were created automatically
// and are empty, and those of canaries. begun tells whether an earlier run has created the restore's mirror.
func (x *restoration) hideAutoCreated(ctx context.Context, view *kmsg.MetadataResponse, begun bool) error {
	topics, err := x.listAutoCreated(ctx)
	if err != nil {
		return err
	}
	mustBeEmpty := len(x.options.Topics) == 0 && !begun
	empty := map[event.UUID]bool{}
	for _, t := range topics {
		if t.Replaced || !mustBeEmpty && !x.needsName(t.Name) {
			continue
		}
		err := admin.CheckEmpty(ctx, x.cluster.Client, t)
		if err != nil && mustBeEmpty {
			return fmt.Errorf("the cluster is not empty; %w\n%w", ErrNotEmpty, err)
		} else if err != nil {
			return fmt.Errorf("%w, or choose another name with --as; %w", err, ErrNotEmpty)
		}
		empty[t.ID] = true
	}
	view.Topics = slices.DeleteFunc(view.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return empty[t.TopicID] || strings.HasPrefix(*t.Topic, mirror.CanaryTopicPrefix) && !x.needsName(*t.Topic)
	})
	return nil
}

// purgeReplaced checks the topics that an interrupted run has replaced, and erases them if they are empty.
func (x *restoration) purgeReplaced(ctx context.Context) error {
	topics, err := x.listAutoCreated(ctx)
	for _, t := range topics {
		if err == nil && t.Replaced && x.needsName(t.Name) {
			err = admin.PurgeReplaced(ctx, x.cluster.Client, t)
		}
	}
	return err
}
