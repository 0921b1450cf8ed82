package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/metadata"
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

// maxClockSkew is how far the clock of a producer may be ahead of that of a broker.
const maxClockSkew = time.Second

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
			if err := r.saveProgress(ctx, l.Group, l.Position); err != nil {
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
	handled := 0
	for single := false; handled < len(page) && err == nil; {
		var n int
		n, err = r.writeRun(ctx, page[handled:], single)
		handled += n
		if errors.Is(err, ErrRefused) && !single {
			single, err = true, nil // the destination may have refused only the size of the batch, or another record
		} else if errors.Is(err, ErrMissing) && r.SkipMissing {
			handled, r.result.Missing, err = handled+1, r.result.Missing+1, nil
		}
	}
	if err != nil {
		err = fmt.Errorf("dead letter %s: %w", page[handled].Position, err)
	}
	last := map[string]Position{} // by group
	for _, l := range page[:handled] {
		if !l.Redriven && !r.DryRun {
			last[l.Group] = l.Position
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
	defer cancel()
	for group, at := range last {
		err = errors.Join(err, r.saveProgress(ctx, group, at.next()))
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

// writeRun writes the first letter and, unless single is set, those that follow it from the same partition. They have
// one destination, so none is written after one that fails. It returns how many were written before the error.
func (r *redrive) writeRun(ctx context.Context, letters []Letter, single bool) (n int, err error) {
	var run []*kgo.Record
	for i, size := 0, 0; i < len(letters) && size < pageBytes && (i == 0 || !single); i++ {
		l := &letters[i]
		if l.Source.Topic != letters[0].Source.Topic || l.Source.Partition != letters[0].Source.Partition {
			break
		}
		var content *kgo.Record
		content, err = r.prepare(ctx, l)
		if err != nil {
			break
		}
		run, size = append(run, content), size+len(content.Key)+len(content.Value)
	}
	n = len(run)
	if !r.DryRun {
		if written, failure := r.produce(ctx, run...); failure != nil {
			n, err = written, failure
		}
	}
	if n > 0 {
		r.result.Written[run[0].Topic] += n
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.MessageTooLarge) ||
		errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTopicException) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return n, err
}

// prepare returns a new record with the content and the destination of l.
func (r *redrive) prepare(ctx context.Context, l *Letter) (*kgo.Record, error) {
	content, err := r.contentOf(ctx, l)
	if err != nil {
		return nil, err
	}
	to, err := r.topic(ctx, cmp.Or(r.To, l.Source.Topic))
	if err != nil {
		return nil, err
	}
	return &kgo.Record{
		Topic: to.Name, Partition: l.Source.Partition % int32(len(to.Partitions)),
		Key: content.Key, Value: content.Value, Headers: content.Headers,
	}, nil
}

func (r *redrive) contentOf(ctx context.Context, l *Letter) (content *kgo.Record, err error) {
	if l.Copied {
		return l.content, nil
	}
	at := &logs.Cursor{Partition: l.Source.Partition, Offset: l.Source.Offset, Uncommitted: true}
	at.Topic, err = r.topic(ctx, l.Source.Topic)
	if err == nil && l.sourceID != "" && l.sourceID != metadata.IDString(at.Topic.ID) {
		return nil, fmt.Errorf("%w: topic %s was created again", ErrMissing, l.Source.Topic)
	}
	if err == nil {
		content, err = r.readNext(ctx, at)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.UnknownTopicOrPartition) ||
		err == nil && (content == nil || content.Offset != l.Source.Offset) {
		return nil, ErrMissing
	}
	// Without an ID, only the time shows that a record was written after it is said to have failed.
	if err == nil && l.sourceID == "" && content.Timestamp.After(time.UnixMilli(l.Timestamp).Add(maxClockSkew)) {
		return nil, fmt.Errorf("%w: the record at %s is newer than the dead letter", ErrMissing, l.Source)
	}
	return content, err
}
