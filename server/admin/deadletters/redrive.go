package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// RedriveOptions describes a redrive.
type RedriveOptions struct {
	Selection
	To          string // replaces each letter's source topic, unless it is empty
	SkipMissing bool   // continue after ErrMissing
	DryRun      bool
	Progress    func(last Position) // is called after each page, unless it is nil
}

// RedriveResult counts the letters that a redrive has handled, even if it then failed.
type RedriveResult struct {
	Written map[string]int `json:"written"` // by topic
	Missing int            `json:"missing"`
}

// ErrMissing is wrapped by the error for a letter whose content is lost.
var ErrMissing = errors.New("it has no copy of its record, which has been deleted")

// ErrRefused is wrapped by the error for a letter that its destination will never accept as it is.
var ErrRefused = errors.New("its destination refuses it")

// Redrive appends the record of each selected letter to its source partition, and then marks the letter as redriven.
// If it is interrupted, the next call may append the records of one page again.
func (c Client) Redrive(ctx context.Context, o RedriveOptions) (RedriveResult, error) {
	r := &redrive{Client: c, RedriveOptions: o, result: RedriveResult{Written: map[string]int{}}}
	if o.To == o.Topic {
		return r.result, fmt.Errorf("%w: the destination is the dead-letter topic itself", admin.ErrInvalidArgument)
	}
	err := c.scan(ctx, o.Selection, r.page)
	return r.result, err
}

type redrive struct {
	Client
	RedriveOptions
	result RedriveResult
	topics map[string]*logs.Topic // of the current page
}

// checkProgressWritable commits each group's progress up to its first waiting letter, which marks none as redriven.
// Without this check, a caller that cannot commit would append the same records on every attempt.
func (r *redrive) checkProgressWritable(ctx context.Context, page []Letter) error {
	checked := map[string]bool{}
	for i := range page {
		if l := &page[i]; !l.Redriven && !r.DryRun && !checked[l.Group] {
			checked[l.Group] = true
			if err := r.commit(ctx, progressGroup(l.Group), l.Position); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *redrive) page(ctx context.Context, page []Letter) (err error) {
	if err = r.checkProgressWritable(ctx, page); err != nil {
		return err
	}
	r.topics = map[string]*logs.Topic{}
	last := map[string]Position{} // by group
	for i := range page {
		l := &page[i]
		if failure := r.letter(ctx, l); errors.Is(failure, ErrMissing) && r.SkipMissing {
			r.result.Missing++
		} else if failure != nil {
			err = fmt.Errorf("dead letter %s: %w", l.Position, failure)
			break
		}
		if !l.Redriven && !r.DryRun {
			last[l.Group] = l.Position
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
	defer cancel()
	for group, at := range last {
		err = errors.Join(err, r.commitAfter(ctx, progressGroup(group), at))
	}
	if err == nil && r.Progress != nil {
		r.Progress(page[len(page)-1].Position)
	}
	return err
}

func (r *redrive) topic(ctx context.Context, name string) (_ *logs.Topic, err error) {
	if r.topics[name] == nil {
		r.topics[name], err = logs.Lookup(ctx, r.Kafka, name)
	}
	return r.topics[name], err
}

func (r *redrive) letter(ctx context.Context, l *Letter) error {
	content, err := r.contentOf(ctx, l)
	if err != nil {
		return err
	}
	to, err := r.topic(ctx, cmp.Or(r.To, l.Source.Topic))
	if err == nil && !r.DryRun {
		content.Topic, content.Partition = to.Name, l.Source.Partition%int32(len(to.Partitions))
		err = r.produce(ctx, content)
	}
	switch {
	case err == nil:
		r.result.Written[to.Name]++
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.MessageTooLarge),
		errors.Is(err, kerr.InvalidRecord), errors.Is(err, kerr.InvalidTopicException):
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return err
}

func (r *redrive) contentOf(ctx context.Context, l *Letter) (content *kgo.Record, err error) {
	if l.Copied {
		return l.content, nil
	}
	at := &logs.Cursor{Partition: l.Source.Partition, Offset: l.Source.Offset, Uncommitted: true}
	if at.Topic, err = r.topic(ctx, l.Source.Topic); err == nil {
		content, err = r.readNext(ctx, at)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.UnknownTopicOrPartition) ||
		err == nil && (content == nil || content.Offset != l.Source.Offset) {
		return nil, ErrMissing
	}
	return content, err
}
