package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/retry"
)

// offsetWorkload commits the offsets of one group for partitions 0 and 1 in turn, and after each commit reads the
// other one. The commit shows that the broker is still the coordinator, so the read cannot be stale. It also leaves
// the other offset alone, so it cannot hide a loss. No request is retried, so each takes effect at most once.
type offsetWorkload struct {
	run     *Run
	history *recorder
	topic   *topic
	group   string
	caller  *caller
	client  client

	coordinator *kgo.Broker    // nil after a failure
	partition   int32          // of the next commit
	offset      int64          // of the last commit
	committed   [2]*history.Op // the last acknowledged commit of each partition
	noEpochs    bool           // a commit had a version without the leader epoch
}

func newOffsetWorkload(r *Run, t *topic, group string) *offsetWorkload {
	return &offsetWorkload{
		run: r, history: &recorder{run: r}, topic: t, group: group, caller: r.newCaller(),
		client: client{run: r, meter: r.newMeter(Commit, group)},
	}
}

func (w *offsetWorkload) runRound(round context.Context, _ int) ([]*history.Op, error) {
	for retry.Sleep(round, max(w.run.pause(), minCallPause)) == nil {
		_ = w.step() // The meter has the error.
	}
	err := w.run.closeRound(w.step)
	if err == nil && isLast(round) { // The first step of a run has no commit to read.
		err = w.run.closeRound(w.step)
	}
	if err != nil {
		err = fmt.Errorf("group %s: %w", w.group, err)
	}
	ops := w.history.take(func(op *history.Op) bool {
		return op.Kind == history.CommitOffset && op.Outcome == history.Unknown
	})
	// The next round reads what this one has committed last.
	for _, op := range w.committed {
		if op != nil {
			w.history.update(func() { w.history.ops = append(w.history.ops, op) })
		}
	}
	return ops, err
}

func (w *offsetWorkload) finish(bool) { w.client.close() }

// step commits one offset and reads the other.
func (w *offsetWorkload) step() (err error) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(w.run.ctx, w.run.config.RequestTimeout)
	defer cancel()
	if w.coordinator == nil {
		err = w.findCoordinator(ctx)
	}
	if err == nil {
		err = w.commit(ctx)
	}
	if err == nil {
		w.partition = 1 - w.partition
		err = w.fetch(ctx)
	}
	if err != nil {
		w.coordinator = nil
	}
	w.client.meter.record(begun, err)
	return err
}

func (w *offsetWorkload) findCoordinator(ctx context.Context) error {
	cl, err := w.client.open()
	if err != nil {
		return err
	}
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = w.group
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	w.coordinator = cl.Broker(int(resp.NodeID))
	return nil
}

func (w *offsetWorkload) begin(kind history.Kind, offset int64) *history.Op {
	return w.history.begin(w.caller,
		&history.Op{Kind: kind, Group: w.group, Topic: w.topic.name, Partition: w.partition, Offset: offset})
}

// commitEpoch returns the leader epoch that is committed with an offset. Both values are valid in every partition.
func commitEpoch(offset int64) int32 { return int32(offset/2%2) - 1 }

// metadata returns the text that is committed with an offset.
func (w *offsetWorkload) metadata(offset int64) string {
	return fmt.Sprintf("%d of %s", offset, w.group)
}

func (w *offsetWorkload) commit(ctx context.Context) error {
	w.offset++
	op := w.begin(history.CommitOffset, w.offset)
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Partition, partition.Offset = w.partition, w.offset
	partition.LeaderEpoch, partition.Metadata = commitEpoch(w.offset), new(w.metadata(w.offset))
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = w.group
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: w.topic.name, TopicID: w.topic.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}},
	}
	resp, err := req.RequestWith(ctx, w.coordinator)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return cmp.Or(err, errOmitted)
	}
	if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	w.history.end(op, history.OK)
	w.committed[w.partition] = op
	w.noEpochs = w.noEpochs || resp.Version < 6
	w.run.results.count(func(t *Totals) { t.Commits++ })
	return nil
}

func (w *offsetWorkload) fetch(ctx context.Context) error {
	op := w.begin(history.FetchOffset, -1)
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = w.group
	group.Topics = []kmsg.OffsetFetchRequestGroupTopic{
		{Topic: w.topic.name, TopicID: w.topic.id, Partitions: []int32{w.partition}},
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups, req.RequireStable = []kmsg.OffsetFetchRequestGroup{group}, true
	req.Group = w.group // Versions before 8 have one group.
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: w.topic.name, Partitions: []int32{w.partition}}}
	resp, err := req.RequestWith(ctx, w.coordinator)
	if err != nil {
		return err
	}
	got, err := fetchedOffset(resp)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound): // The coordinator says that it has no offsets.
		got.Offset = -1
	case err != nil || got.Partition != w.partition:
		return cmp.Or(err, errOmitted)
	}
	w.history.update(func() { op.Offset = got.Offset })
	w.history.end(op, history.OK)
	if got.Offset < 0 {
		return nil
	}
	results := w.run.results
	if text, want := *cmp.Or(got.Metadata, new("")), w.metadata(got.Offset); text != want {
		results.addFinding(property.CommittedOffsets, w.group, 0, "offset %d has the metadata %.80q instead of %q",
			got.Offset, text, want)
	}
	if want := commitEpoch(got.Offset); resp.Version >= 5 && !w.noEpochs && got.LeaderEpoch != want {
		results.addFinding(property.CommittedOffsets, w.group, 0, "offset %d has the leader epoch %d instead of %d",
			got.Offset, got.LeaderEpoch, want)
	}
	results.compared(fetchedOffsets, 1)
	return nil
}

// fetchedOffset returns the only partition of a response in any version.
func fetchedOffset(resp *kmsg.OffsetFetchResponse) (p kmsg.OffsetFetchResponseTopicPartition, _ error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return p, err
	}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return p, err
		}
		if len(g.Topics) > 0 && len(g.Topics[0].Partitions) > 0 {
			p = kmsg.OffsetFetchResponseTopicPartition(g.Topics[0].Partitions[0])
			return p, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		p = resp.Topics[0].Partitions[0]
		return p, kerr.ErrorForCode(p.ErrorCode)
	}
	return p, errOmitted
}
