package verify

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// maxOverdue limits the spans that wait for their second read although Config.Retain has passed.
const maxOverdue = 100

// partition reads what a workload writes to one partition: while it is written, at the end of its round, and once
// more before it is deleted.
type partition struct {
	run      *Run
	history  *recorder
	topic    *topic
	index    int32
	name     string
	kind     history.Kind // Fetch or ReadCommitted
	consumer *consumer

	reader *caller
	client client // for the second reads and the deletions

	from  int64  // where the current round begins
	spans []span // the closed rounds that have been read only once, in order

	epoch     atomic.Int64 // the highest leader epoch that a client has seen
	announced atomic.Int64 // the highest end of the committed log that a broker has given to a reader
	deleted   atomic.Int64 // the run has asked to delete the records below this offset
	keep      atomic.Int64 // a broker may forget the prober if the records from this offset on are deleted
}

// span is what remains of a closed round: the digest of the records in [from, to).
type span struct {
	round    int
	closed   time.Time
	from, to int64
	last     int64 // the offset of the last record, or -1
	records  int
	digest   uint64
}

func (t *topic) partitionName(index int32) string { return fmt.Sprintf("%s-%d", t.name, index) }

func newPartition(h *recorder, t *topic, index int32, kind history.Kind) *partition {
	r := h.run
	p := &partition{run: r, history: h, topic: t, index: index, name: t.partitionName(index), kind: kind}
	p.keep.Store(math.MaxInt64)
	p.consumer = newConsumer(p)
	p.reader, p.client = r.newCaller(), client{run: r, meter: p.consumer.reads}
	return p
}

func (p *partition) newOp(kind history.Kind) *history.Op {
	return &history.Op{
		Kind: kind, Topic: p.topic.name, TopicID: hex.EncodeToString(p.topic.id[:]), Partition: p.index, PID: -1,
	}
}

// addAnomaly reports what the history of one round cannot show. round has the affected records, or is 0.
func (p *partition) addAnomaly(name property.Name, round int, format string, args ...any) {
	p.run.results.addFinding(name, p.name, round, format, args...)
}

// findLeader opens c, and asks any broker for the leader.
func (p *partition) findLeader(c *client) (*leader, error) {
	cl, err := c.open()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.run.ctx, p.run.config.RequestTimeout)
	defer cancel()
	t, err := p.topic.lookup(ctx, cl)
	if err != nil {
		return nil, err
	}
	return p.newLeader(cl, t.Partitions[p.index].Leader, t.Partitions[p.index].Epoch)
}

// askLeaderOf calls ask with the leader that writer knows. The writes pause meanwhile, so a Metadata request to another
// broker that hangs would look like an outage of this partition.
func (p *partition) askLeaderOf(writer *kgo.Client, ask func(*leader) error) error {
	id, epoch, err := writer.PartitionLeader(p.topic.name, p.index)
	if err != nil {
		return err
	}
	l, err := p.newLeader(writer, id, epoch)
	if err == nil {
		err = ask(l)
	}
	if err != nil {
		p.consumer.reads.note(err)
		writer.ForceMetadataRefresh()
	}
	return err
}

// finalRead is the read that closes a round.
type finalRead struct {
	op      *history.Op
	entries []entry
}

// readRound returns the final read of the current round, whose last write a leader has acknowledged to writer just
// below end. To the checkers the log starts with the round, as if the earlier ones had been deleted.
func (p *partition) readRound(writer *kgo.Client, end int64) (finalRead, error) {
	op := p.newOp(p.kind)
	op.Final, op.Invoke = true, p.history.now()
	op.Offset = p.history.lowestOffset(p.index, p.from)
	var f fetched
	err := p.askLeaderOf(writer, func(l *leader) (err error) {
		f, err = l.read(op.Offset, end)
		if err == nil && p.kind == history.ReadCommitted { // The other topic has probes for this.
			err = l.checkEnd(p.kind, f.next)
		}
		return err
	})
	op.Records, op.End = historyRecords(f.entries), f.next
	op.LogStart, op.HighWatermark = op.Offset, min(p.run.readLimit(f.highWatermark, op.End), op.End)
	return finalRead{op, f.entries}, err
}

// checkBatchFields checks the fields of a round's records that the history does not hold.
func (p *partition) checkBatchFields(entries []entry) {
	writes := p.history.writes()
	for i, e := range entries {
		w := writes[e.Value]
		if w != nil && w.Outcome == history.OK &&
			(e.producer.id != w.PID || w.PID >= 0 && e.producer.epoch != w.Epoch) {
			p.addAnomaly(property.StableOffsets, 0, "offset %d has producer ID %d and epoch %d, but %v was written "+
				"with %d and %d", e.Offset, e.producer.id, e.producer.epoch, e.Value, w.PID, w.Epoch)
		}
		if i > 0 && e.leaderEpoch < entries[i-1].leaderEpoch {
			p.addAnomaly(property.FetchResponse, 0, "the leader epoch falls from %d to %d at offset %d",
				entries[i-1].leaderEpoch, e.leaderEpoch, e.Offset)
		}
	}
}

// closeRound adds the final read of a round to the history, and keeps its digest.
func (p *partition) closeRound(number int, read finalRead) {
	final := read.op
	p.history.end(p.history.begin(p.reader, final), history.OK)
	p.checkBatchFields(read.entries)
	p.run.results.compared(finalReads, len(read.entries))
	if final.Offset < p.from {
		p.addAnomaly(property.LostRecord, 0, "a write was acknowledged at offset %d, although the log had reached %d "+
			"in an earlier round: the records in between are lost", final.Offset, p.from)
		if p.kind == history.Fetch { // Otherwise some offsets were markers and aborted records.
			p.run.results.count(func(t *Totals) { t.Lost += p.from - final.Offset })
		}
		p.spans = slices.DeleteFunc(p.spans, func(s span) bool { return s.to > final.Offset })
	}
	s := span{
		round: number, closed: time.Now(), from: final.Offset, to: final.End, last: -1,
		records: len(read.entries), digest: digest(read.entries),
	}
	if s.records > 0 {
		s.last = read.entries[s.records-1].Offset
	}
	p.spans = append(p.spans, s)
	p.from = final.End
	p.consumer.beginRound(s)
}

// recheckOldest reads the oldest span again, and forgets it unless that fails.
func (p *partition) recheckOldest() error {
	s := p.spans[0]
	l, err := p.findLeader(&p.client)
	if err != nil {
		return err
	}
	f, err := l.read(s.from, s.to)
	if err != nil {
		return err
	}
	records := f.entries[:countBelow(f.entries, s.to)]
	p.run.results.compared(secondReads, s.records)
	missing := max(0, s.records-len(records))
	switch {
	case missing > 0:
		p.addAnomaly(property.LostRecord, s.round, "offsets [%d, %d) had %d records in round %d, and now have %d",
			s.from, s.to, s.records, s.round, len(records))
	case digest(records) != s.digest:
		p.addAnomaly(property.StableOffsets, s.round, "offsets [%d, %d) no longer have the records of round %d",
			s.from, s.to, s.round)
	}
	p.run.results.count(func(t *Totals) {
		t.Rechecked += int64(s.records)
		t.Lost += int64(missing)
	})
	p.spans = slices.Delete(p.spans, 0, 1)
	return nil
}

// expireSpans rechecks and deletes the records that are older than Config.Retain. After a failure, the next round
// continues.
func (p *partition) expireSpans() {
	expired := func(i int) bool { return i < len(p.spans) && time.Since(p.spans[i].closed) > p.run.config.Retain }
	var checked int64
	for expired(0) {
		s := p.spans[0]
		err := p.recheckOldest()
		if err == nil {
			checked = s.to
			p.topic.retained.Add(-int64(s.records))
			continue
		}
		if expired(maxOverdue) {
			p.abandonSpans(1, err)
		}
		break
	}
	if below := min(checked, p.consumer.needs(), p.keep.Load()); below > 0 {
		p.deleteRecords(below)
	}
}

// abandonSpans gives up the second read of the n oldest spans.
func (p *partition) abandonSpans(n int, cause error) {
	p.run.results.addUnknown("Offsets [%d, %d) of %s could not be read again: %s.", p.spans[0].from, p.spans[n-1].to,
		p.name, describeError(cause))
	p.spans = slices.Delete(p.spans, 0, n)
}

func (p *partition) deleteRecords(below int64) {
	ctx, cancel := context.WithTimeout(p.run.ctx, p.run.config.RequestTimeout)
	defer cancel()
	raise(&p.deleted, below)
	var offsets kadm.Offsets
	offsets.AddOffset(p.topic.name, p.index, below, -1)
	results, err := kadm.NewClient(p.client.kafka).DeleteRecords(ctx, offsets)
	if err = errors.Join(err, results.Error()); isPermanent(err) { // Otherwise the next deletion covers this one.
		p.run.results.addClientError("Old records of %s were not deleted: %s.", p.topic.name, describeError(err))
	}
}

// finish rechecks all spans, and closes the clients. closed tells whether the last round was closed.
func (p *partition) finish(closed bool) {
	for len(p.spans) > 0 {
		if err := p.run.closeRound(p.recheckOldest); err != nil {
			p.abandonSpans(len(p.spans), err)
		}
	}
	p.client.close()
	p.consumer.stop()
	if closed {
		p.consumer.checkRest()
	}
}
