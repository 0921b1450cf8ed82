package logs

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
)

// Loss is what a change to a topic deletes. Its figures are offsets, which include transaction markers and the records
// that compaction has removed.
type Loss struct {
	Reasons []string `json:"reasons"` // why the topic keeps less than before
	Offsets int64    `json:"offsets"` // beyond the new limits now; a segment is deleted once all of it is
	Total   int64    `json:"total_offsets"`
	// UpperBound is set if fewer may be deleted, such as by compaction. Uncounted is the number of partitions that both
	// figures leave out, because their leaders did not respond.
	UpperBound bool `json:"upper_bound"`
	Uncounted  int  `json:"uncounted_partitions"`

	topic     string
	ms, bytes int64 // the limits that have become stricter, or noLimit
	all       bool  // any record may be deleted
}

const noLimit = math.MaxInt64

// LossOfDeletion returns the loss of a whole topic. It has no figures until CountLosses.
func LossOfDeletion(topic string) *Loss {
	return &Loss{Reasons: []string{"the topic is deleted"}, topic: topic, ms: noLimit, bytes: noLimit, all: true}
}

// LossOfChange returns nil unless a topic keeps less with the effective configs after than with those before. The
// result has no figures until CountLosses.
func LossOfChange(topic string, before, after map[string]string) *Loss {
	l := &Loss{topic: topic, ms: noLimit, bytes: noLimit}
	has := func(configs map[string]string, policy string) bool {
		return strings.Contains(configs["cleanup.policy"], policy)
	}
	// limit returns a limit that only applies under a cleanup policy.
	limit := func(configs map[string]string, policy, key string) int64 {
		n, err := strconv.ParseInt(configs[key], 10, 64)
		if err != nil || n < 0 || !has(configs, policy) {
			return noLimit
		}
		return n
	}
	shrinks := func(policy, key string) int64 {
		n := limit(after, policy, key)
		if n >= limit(before, policy, key) {
			return noLimit
		}
		l.Reasons = append(l.Reasons, fmt.Sprintf("%s=%d keeps less than before", key, n))
		return n
	}
	bound := func(reason string) { l.Reasons, l.all, l.UpperBound = append(l.Reasons, reason), true, true }
	isTiered := func(c map[string]string) bool { return strings.EqualFold(c[metadata.RemoteEnable], "true") }

	l.ms, l.bytes = shrinks("delete", "retention.ms"), shrinks("delete", "retention.bytes")
	l.UpperBound = l.bytes != noLimit && isTiered(before) // Sizes lacks the remote segments.
	l.all = l.UpperBound
	if has(after, "compact") && !has(before, "compact") {
		bound("compaction keeps only the last record of each key")
	} else if min(shrinks("compact", "min.compaction.lag.ms"), shrinks("compact", "delete.retention.ms")) != noLimit {
		l.all, l.UpperBound = true, true
	}
	if isTiered(before) && !isTiered(after) {
		bound("the records that only remote storage has are deleted")
	}
	if len(l.Reasons) == 0 {
		return nil
	}
	return l
}

// CountLosses sets the figures of losses. The number of its requests does not grow with that of the topics.
func CountLosses(ctx context.Context, cl *kgo.Client, losses ...*Loss) error {
	if len(losses) == 0 {
		return nil
	}
	listed, err := List(ctx, cl)
	if err != nil {
		return err
	}
	byName, byAge := map[string]*Topic{}, map[int64][]*Topic{}
	for _, t := range listed {
		byName[t.Name] = t
	}
	var topics, bySize []*Topic
	for _, l := range losses {
		t := byName[l.topic]
		if t == nil {
			return fmt.Errorf("count the records of topic %q: it is missing, or this user may not describe it", l.topic)
		}
		topics, byAge[l.ms] = append(topics, t), append(byAge[l.ms], t)
		if l.bytes != noLimit {
			bySize = append(bySize, t)
		}
	}
	starts, ends := Offsets(ctx, cl, Earliest, topics...), Offsets(ctx, cl, Latest, topics...)
	sizes, kept := Sizes(ctx, cl, bySize...), map[int64]Values{noLimit: starts}
	for _, l := range losses {
		if kept[l.ms] == nil {
			kept[l.ms] = Offsets(ctx, cl, max(time.Now().UnixMilli()-l.ms, 0), byAge[l.ms]...)
		}
		l.count(starts[l.topic], kept[l.ms][l.topic], ends[l.topic], sizes[l.topic])
	}
	return nil
}

// count sets the figures of l. kept has the first offsets that are within l.ms.
func (l *Loss) count(starts, kept, ends, sizes []int64) {
	for p, start := range starts {
		if min(start, kept[p], ends[p]) < 0 {
			l.Uncounted++
			continue
		}
		total := max(ends[p]-start, 0)
		lost := min(max(kept[p]-start, 0), total)
		switch {
		case l.all:
			lost = total
		case l.bytes == noLimit:
		case sizes[p] < 0:
			lost, l.UpperBound = total, true
		case sizes[p] > l.bytes: // as if all records had the same size
			lost = max(lost, int64(math.Ceil(float64(total)*(1-float64(l.bytes)/float64(sizes[p])))))
		}
		l.Offsets, l.Total = l.Offsets+lost, l.Total+total
	}
}

func (l *Loss) String() string {
	text := fmt.Sprintf("%d of %d offset(s)", l.Offsets, l.Total)
	if l.UpperBound {
		text = "up to " + text
	}
	if l.Uncounted > 0 {
		text += fmt.Sprintf(", and an unknown number in %d unavailable partition(s)", l.Uncounted)
	}
	return "deletes " + text + ": " + strings.Join(l.Reasons, "; ")
}

// PreviewChange returns the configs that a topic has now, and the loss that some changes of them cause, or nil.
func PreviewChange(
	ctx context.Context, cl *kgo.Client, topic string, changes []kadm.AlterConfig,
) (before map[string]string, _ *Loss, _ error) {
	settings, err := admin.ConfigQuery{Inherited: true}.Read(ctx, cl, topic)
	if err != nil {
		return nil, nil, err
	}
	before = settings.After(nil, nil)
	loss := LossOfChange(topic, before, settings.After(changes, nil))
	if loss == nil {
		return before, nil, nil
	}
	return before, loss, CountLosses(ctx, cl, loss)
}
