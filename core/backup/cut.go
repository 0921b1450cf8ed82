package backup

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// maxPending limits the parts of transactions that wait for the decision of a cut. Each takes about 80 bytes.
const maxPending = 8 << 20

// cutter chooses a cut from the batches of all logs. It keeps only the transactions that follow the seeds.
type cutter struct {
	snapshot *Snapshot
	scans    []*scan
	byLog    map[*Log]*scan  // never iterated
	included map[int64]Stamp // by producer: its last commit in the cut
	pending  int             // over all scans
}

// scan is a cutter's state for one log.
type scan struct {
	topic     *Topic
	partition int32
	log       *Log
	dropped   bool // the topic has left the attempt

	pending []ending          // in log order
	late    map[string]Offset // committed outside transactions, after the seeds

	limit   int64 // the cut cannot end later; a committed offset above it does not refer to real input
	decided int64 // a transaction with a marker below this offset is complete below the limits of all logs

	// What the transactions in the cut need of this log.
	end      int64 // the records below this offset
	follows  int64 // the transactions whose markers are below this offset
	consumed int64 // the transactions that begin below this offset
}

// ending is the part of a transaction in one partition, with its marker.
type ending struct {
	Txn
	producer int64
	stamp    Stamp
	marker   int64
	commit   bool
	included bool
}

func newCutter(s *Snapshot, included map[int64]Stamp) *cutter {
	c := &cutter{snapshot: s, byLog: map[*Log]*scan{}, included: included}
	for _, t := range s.Topics {
		c.addTopic(t)
	}
	return c
}

func (c *cutter) addTopic(t *Topic) {
	for i, l := range t.Logs {
		c.byLog[l] = &scan{topic: t, partition: int32(i), log: l}
		c.scans = append(c.scans, c.byLog[l])
	}
}

// String returns the topic name and the partition number.
func (s *scan) String() string { return fmt.Sprint(s.topic.Name, "-", s.partition) }

// observe takes the next batch of a log. seed tells whether the batch, or the transaction that it ends, must be in the
// cut.
func (c *cutter) observe(s *scan, b record.Batch, seed bool) error {
	if b.Control() {
		return c.observeMarker(s, b, seed)
	}
	offsets := &s.late
	switch {
	case b.Transactional():
		offsets = &s.openTxn(b).Offsets
	case seed:
		s.end = max(s.end, b.NextOffset())
		offsets = &s.log.Offsets
	}
	if s.topic.Name != metadata.OffsetsTopic {
		return nil
	}
	if offsets == &s.log.Offsets {
		s.follows = max(s.follows, b.BaseOffset())
	}
	if err := readOffsets(b, offsets); err != nil {
		return fmt.Errorf("%s: the batch at offset %d cannot be decoded: %w", s, b.BaseOffset(), err)
	}
	return nil
}

// openTxn returns the transaction of b, which begins it if the producer has none.
func (s *scan) openTxn(b record.Batch) *Txn {
	txn := s.log.Open[b.ProducerID()]
	if txn == nil {
		txn = &Txn{First: b.BaseOffset()}
		put(&s.log.Open, b.ProducerID(), txn)
	}
	return txn
}

// put sets an entry of a map, which may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// readOffsets adds the offsets that a batch of the offsets topic commits or deletes to a table.
func readOffsets(b record.Batch, table *map[string]Offset) error {
	return b.WalkStored(b.Records(), func(r *record.Record) error {
		o, isOffset, err := group.DecodeOffsetRecord(r.Key, r.Value)
		if mutant.Enabled(mutant.BackupOmitsShareOffsets) {
			isOffset = isOffset && !o.Share
		}
		if isOffset && err == nil {
			put(table, hex.EncodeToString(r.Key), Offset{
				Group: o.Group, Topic: o.Topic, TopicID: o.TopicID, Partition: o.Partition, Offset: o.Offset,
				Metadata: []byte(o.Metadata), Deleted: o.Deleted, Position: b.BaseOffset() + int64(r.Index),
				Share: o.Share,
			})
		}
		return err
	})
}

func (c *cutter) observeMarker(s *scan, b record.Batch, seed bool) error {
	marker, _ := b.Marker() // mirror.Convert has accepted it
	e := ending{
		Txn: *s.openTxn(b), producer: b.ProducerID(), stamp: Stamp{b.ProducerEpoch(), b.MaxTimestamp()},
		marker: b.BaseOffset(), commit: marker.Commit,
	}
	delete(s.log.Open, e.producer)
	if seed {
		c.include(s, &e)
	}
	if seed && len(s.pending) == 0 {
		return nil
	}
	s.pending = append(s.pending, e)
	c.pending++
	if c.pending > maxPending {
		return fmt.Errorf("more than %d transaction markers follow the cut: choose a later time or fewer topics",
			maxPending)
	}
	return nil
}

// include puts the part of a transaction into the cut, and notes what it depends on.
func (c *cutter) include(s *scan, e *ending) {
	e.included = true
	s.end = max(s.end, e.marker+1)
	if !e.commit {
		return
	}
	raise(c.included, e)
	s.follows = max(s.follows, e.First)
	for _, key := range slices.Sorted(maps.Keys(e.Offsets)) {
		o := e.Offsets[key]
		s.applyOffset(key, o)
		_, log := c.snapshot.locate(&o)
		if input := c.byLog[log]; input != nil && o.Offset <= input.limit {
			input.consumed = max(input.consumed, o.Offset)
		}
	}
}

// applyOffset lets the later record win, as the group coordinator and compaction do.
func (s *scan) applyOffset(key string, o Offset) {
	if current, found := s.log.Offsets[key]; !found || current.Position < o.Position {
		put(&s.log.Offsets, key, o)
	}
}

// covers reports whether the commit e is at most its producer's in stamps.
func covers(stamps map[int64]Stamp, e *ending) bool {
	last, found := stamps[e.producer]
	return found && !e.stamp.after(last)
}

// raise makes stamps cover the commit e.
func raise(stamps map[int64]Stamp, e *ending) {
	if !covers(stamps, e) {
		stamps[e.producer] = e.stamp
	}
}

// commits returns the last commit of each producer among the pending transactions that pass a filter.
func (c *cutter) commits(filter func(*scan, *ending) bool) map[int64]Stamp {
	stamps := map[int64]Stamp{}
	for _, s := range c.scans {
		for i := range s.pending {
			if e := &s.pending[i]; e.commit && filter(s, e) {
				raise(stamps, e)
			}
		}
	}
	return stamps
}

// addDependencies includes transactions until the cut has all that it depends on. It returns false if some of those
// may be incomplete, and are therefore left out. That takes a transaction that has read uncommitted records.
func (c *cutter) addDependencies() (closed bool) {
	complete := c.commits(func(s *scan, e *ending) bool { return e.marker < s.decided })
	for changed := true; changed; {
		changed = false
		closed = true
		for _, s := range c.scans {
			for i := len(s.pending) - 1; i >= 0; i-- { // dependencies point backwards
				switch e := &s.pending[i]; {
				case e.included || !e.commit:
				case covers(c.included, e), s.needs(e) && covers(complete, e):
					c.include(s, e)
					changed = true
				case s.needs(e):
					closed = false
				}
			}
		}
	}
	return closed
}

// needs reports whether a transaction in the cut depends on e.
func (s *scan) needs(e *ending) bool {
	wasRead := e.First < s.consumed
	if mutant.Enabled(mutant.BackupIgnoresInput) {
		wasRead = false
	}
	return wasRead || e.marker < s.follows
}

// cut returns the cut of a log, which ends at offset end.
func (s *scan) cut(end int64) Cut {
	cut := Cut{End: end}
	omit := func(producer, first int64) {
		if _, found := cut.Omit[producer]; !found {
			put(&cut.Omit, producer, first)
		}
	}
	for i := range s.pending {
		e := &s.pending[i]
		if mutant.Enabled(mutant.BackupKeepsLateCommits) {
			continue
		}
		switch {
		case !e.included:
			omit(e.producer, e.First)
		case e.commit: // The producer's earlier commits are included too, and its aborts may stay.
			delete(cut.Omit, e.producer)
		}
	}
	for _, producer := range slices.Sorted(maps.Keys(s.log.Open)) {
		omit(producer, s.log.Open[producer].First)
	}
	return cut
}

// offsets returns the committed offsets of the cut.
func (c *cutter) offsets() (all []Offset) {
	for _, s := range c.scans {
		for _, key := range slices.Sorted(maps.Keys(s.log.Offsets)) {
			o := s.log.Offsets[key]
			t, _ := c.snapshot.locate(&o)
			if !o.Deleted && t != nil && !strings.HasPrefix(o.Group, metadata.MirrorGroupPrefix) {
				o.Topic = t.Name
				all = append(all, o)
			}
		}
	}
	// An offset that is moving to a new name has two records, of which the later counts.
	slices.SortStableFunc(all, func(a, b Offset) int {
		return cmp.Or(compareOffsets(a, b), cmp.Compare(b.Position, a.Position))
	})
	return slices.CompactFunc(all, func(a, b Offset) bool { return compareOffsets(a, b) == 0 })
}

func compareOffsets(a, b Offset) int {
	if a.Group == b.Group && a.Share != b.Share { // An old transactional producer can commit to a share group.
		if a.Share {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// includeAll includes everything that has been observed, because it will precede the seeds of the next cut.
func (c *cutter) includeAll() {
	for _, s := range c.scans {
		for i := range s.pending {
			c.include(s, &s.pending[i])
		}
		for _, key := range slices.Sorted(maps.Keys(s.late)) {
			s.applyOffset(key, s.late[key])
		}
		s.pending, s.late = nil, nil
		if len(s.log.Open) == 0 { // A deletion matters only to an earlier offset whose transaction has yet to commit.
			s.forgetDeletions()
		}
	}
	c.pending = 0
}

func (s *scan) forgetDeletions() {
	for _, key := range slices.Sorted(maps.Keys(s.log.Offsets)) {
		if s.log.Offsets[key].Deleted {
			delete(s.log.Offsets, key)
		}
	}
}
