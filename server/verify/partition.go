package verify

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/logs"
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
}

// span is what remains of a closed round: the digest of the records in [from, to).
type span struct {
	round    int
	closed   time.Time
	from, to int64
	records  int
	digest   uint64
}

func (t *topic) partitionName(index int32) string { return fmt.Sprintf("%s-%d", t.name, index) }

func newPartition(h *recorder, t *topic, index int32, kind history.Kind) *partition {
	r := h.run
	p := &partition{run: r, history: h, topic: t, index: index, name: t.partitionName(index), kind: kind}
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
	now := time.Now()
	p.run.results.addAnomaly(Anomaly{
		Property: name, Target: p.name, From: now, To: now, Round: round, Detail: fmt.Sprintf(format, args...),
	})
}

// lookup opens c, and finds the leaders of the topic.
func (p *partition) lookup(c *client) (*kgo.Client, *logs.Topic, error) {
	cl, err := c.open()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(p.run.ctx, p.run.config.RequestTimeout)
	defer cancel()
	t, err := p.topic.lookup(ctx, cl)
	return cl, t, err
}

// read returns the records from an offset up to at least end, and the cursor after them.
func (p *partition) read(cl *kgo.Client, t *logs.Topic, from, end int64) (
	records []history.Record, _ *logs.Cursor, err error,
) {
	c := &logs.Cursor{Topic: t, Partition: p.index, Offset: from, Uncommitted: p.kind == history.Fetch}
	// The wait lets the marker of the last transaction arrive.
	_, err = ReadRange(p.run.ctx, cl, c, end, p.run.config.RequestTimeout/2, func(r logs.Record) {
		records = append(records, history.Record{Offset: r.Offset, Value: history.ParseValue(r.Value)})
	})
	return records, c, err
}

// readRound returns the final read of the current round, whose last write a leader has acknowledged to writer just
// below end. To the checkers the log starts with the round, as if the earlier ones had been deleted.
//
// It asks the leader that writer knows. The writes pause meanwhile, so a Metadata request to another broker that hangs
// would look like an outage of this partition.
func (p *partition) readRound(writer *kgo.Client, end int64) (*history.Op, error) {
	leader, epoch, err := writer.PartitionLeader(p.topic.name, p.index)
	if err != nil {
		return nil, err
	}
	t := &logs.Topic{Name: p.topic.name, ID: p.topic.id, Partitions: make([]logs.Partition, p.index+1)}
	t.Partitions[p.index] = logs.Partition{Leader: leader, Epoch: epoch}
	op := p.newOp(p.kind)
	op.Final, op.Invoke = true, p.history.now()
	op.Offset = p.history.lowestOffset(p.index, p.from)
	records, cursor, err := p.read(writer, t, op.Offset, end)
	if err != nil {
		p.consumer.reads.note(err)
		writer.ForceMetadataRefresh()
		return nil, err
	}
	op.Records, op.End = records, cursor.Offset
	op.LogStart, op.HighWatermark = op.Offset, min(p.run.highWatermark(cursor.HighWatermark, op.End), op.End)
	return op, nil
}

// closeRound adds the final read of a round to the history, and keeps its digest.
func (p *partition) closeRound(number int, final *history.Op) {
	p.history.end(p.history.begin(p.reader, final), history.OK)
	if final.Offset < p.from {
		p.addAnomaly(property.LostRecord, 0, "a write was acknowledged at offset %d, although the log had reached %d "+
			"in an earlier round: the records in between are lost", final.Offset, p.from)
		if p.kind == history.Fetch { // Otherwise some offsets were markers and aborted records.
			p.run.results.count(func(t *Totals) { t.Lost += p.from - final.Offset })
		}
		p.spans = slices.DeleteFunc(p.spans, func(s span) bool { return s.to > final.Offset })
	}
	p.spans = append(p.spans, span{
		round: number, closed: time.Now(), from: final.Offset, to: final.End,
		records: len(final.Records), digest: digest(final.Records),
	})
	p.from = final.End
	p.consumer.beginRound(final)
}

func digest(records []history.Record) uint64 {
	hash := fnv.New64a()
	var buffer [16]byte
	for _, r := range records {
		binary.BigEndian.PutUint64(buffer[:], uint64(r.Offset))
		binary.BigEndian.PutUint64(buffer[8:], uint64(r.Value))
		_, _ = hash.Write(buffer[:]) // never fails
	}
	return hash.Sum64()
}

// recheckOldest reads the oldest span again, and forgets it unless that fails.
func (p *partition) recheckOldest() error {
	s := p.spans[0]
	cl, t, err := p.lookup(&p.client)
	if err != nil {
		return err
	}
	records, _, err := p.read(cl, t, s.from, s.to)
	if err != nil {
		return err
	}
	records = slices.DeleteFunc(records, func(r history.Record) bool { return r.Offset >= s.to })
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
		to := p.spans[0].to
		err := p.recheckOldest()
		if err == nil {
			checked = to
			continue
		}
		if expired(maxOverdue) {
			p.abandonSpans(1, err)
		}
		break
	}
	if checked > 0 {
		p.deleteRecords(checked)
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
	p.consumer.deleted.Store(below)
	var offsets kadm.Offsets
	offsets.AddOffset(p.topic.name, p.index, below, -1)
	results, err := kadm.NewClient(p.client.kafka).DeleteRecords(ctx, offsets)
	if err = errors.Join(err, results.Error()); isPermanent(err) { // Otherwise the next deletion covers this one.
		p.run.results.addClientError("Old records of %s were not deleted: %s.", p.topic.name, describeError(err))
	}
}

// finish rechecks all spans, and closes the clients.
func (p *partition) finish() {
	defer p.consumer.stop()
	defer p.client.close()
	for len(p.spans) > 0 {
		if err := p.run.closeRound(p.recheckOldest); err != nil {
			p.abandonSpans(len(p.spans), err)
		}
	}
}
