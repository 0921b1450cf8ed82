package check

import (
	"bytes"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
)

// This file models what compaction may remove from a log, and what it must. Each fact about a record holds once it has
// held on any branch, because a removal outlasts the unclean election that loses its reason.

// producerWindow is the number of batches per producer from which a replica derives its state.
const producerWindow = 5

// keyedBatch is a batch that a leader appended to a compacted partition.
type keyedBatch struct {
	header     record.Batch
	records    []keyedRecord
	commits    bool // it is a commit marker
	superseded bool // the state of its producer no longer depends on it
	// subsets holds the offsets of the compacted forms of the batch that have been checked, by checksum. It is never
	// iterated.
	subsets map[uint32][]int64
}

// keyedBranch is the result of replaying the committed batches of a branch. Its maps are never iterated.
type keyedBranch struct {
	of       *ledger.Branch
	replayed int
	latest   map[string]*keyedRecord
	open     map[int64][]*keyedBatch // the transaction of each producer
	windows  map[int64][]*keyedBatch // the last batches of each producer
}

// replay updates the facts about the records with the batches that were committed since the last call.
func (h *keyedHistory) replay() {
	for i, branch := range h.batches.Branches {
		if i == len(h.branches) || h.branches[i].of != branch {
			h.branches = slices.Insert(h.branches, i, &keyedBranch{
				of:     branch,
				latest: map[string]*keyedRecord{}, open: map[int64][]*keyedBatch{}, windows: map[int64][]*keyedBatch{},
			})
		}
		state := h.branches[i]
		for _, b := range branch.Committed[state.replayed:] {
			if appended := h.appended[b]; appended != nil {
				state.advanceWindow(appended)
				state.add(appended)
			}
		}
		state.replayed = len(branch.Committed)
	}
}

func (s *keyedBranch) add(b *keyedBatch) {
	id := b.header.ProducerID()
	if b.header.Transactional() && !b.header.Control() {
		s.open[id] = append(s.open[id], b)
		return
	}
	s.decide(b, true)
	if b.header.Control() {
		for _, data := range s.open[id] {
			s.decide(data, b.commits)
		}
		delete(s.open, id)
	}
}

// decide records the outcome of a batch. A transaction may commit after a later record of the same key.
func (s *keyedBranch) decide(b *keyedBatch, commits bool) {
	for i := range b.records {
		r := &b.records[i]
		r.committed = r.committed || commits
		r.aborted = r.aborted || !commits
		if !commits || r.keyless || r.batch.control {
			continue
		}
		switch latest := s.latest[r.key]; {
		case latest == nil:
			s.latest[r.key] = r
		case latest.offset < r.offset:
			latest.replaced = true
			s.latest[r.key] = r
		default:
			r.replaced = true
		}
	}
}

// advanceWindow marks the batches that b pushes out of the state of its producer.
func (s *keyedBranch) advanceWindow(b *keyedBatch) {
	id := b.header.ProducerID()
	if id < 0 {
		return
	}
	window := s.windows[id]
	isData := b.header.BaseSequence() >= 0
	leaving := 0
	if len(window) > 0 {
		last := window[len(window)-1].header
		skips := isData && b.header.BaseSequence() != (last.LastSequence()+1)&math.MaxInt32
		if skips || b.header.ProducerEpoch() != last.ProducerEpoch() {
			leaving = len(window)
		} else if isData && len(window) == producerWindow {
			leaving = 1
		}
	}
	for _, old := range window[:leaving] {
		old.superseded = true
	}
	window = window[leaving:]
	if isData {
		window = append(window, b)
	}
	s.windows[id] = window
}

// isObsolete reports whether compaction may remove r without waiting for delete.retention.ms.
func (r *keyedRecord) isObsolete() bool { return r.replaced || r.aborted || r.keyless }

// logScan compares consecutive batches of a replica with the history. Its maps are never iterated.
type logScan struct {
	checker *compactionChecker
	history *keyedHistory
	replica *ledger.Replica

	next   int64                   // offset after the last batch
	latest map[string]*keyedRecord // the last remaining record of each key that no branch has aborted
	open   map[int64]int64         // the last remaining offset of each producer's transaction
	// unused holds the offset of each producer's last marker, if no record of its transaction remains.
	unused map[int64]int64

	purged     int64      // offset after the last missing tombstone or marker that was not obsolete
	undecided  int64      // offset after the last record that is not stable
	leftovers  []leftover // remaining records that a pass must remove once it covers enough of the log
	tombstones []int64    // offsets of those that remain
	markers    []int64    // offsets of remaining markers that neither a record nor their producer depends on
}

// leftover is a remaining record that must be gone once the log is clean beyond the offset cause.
type leftover struct {
	offset, cause int64
	kind          string
}

func (c *compactionChecker) newScan(r *ledger.Replica) *logScan {
	return &logScan{
		checker: c, history: c.partitions[r.Partition.TP], replica: r, next: -1,
		latest: map[string]*keyedRecord{}, open: map[int64]int64{}, unused: map[int64]int64{},
	}
}

// addAll scans the batches in data, which must be part of the replica's log.
func (s *logScan) addAll(data []byte) violation {
	for len(data) > 0 {
		b, rest, err := record.Parse(data)
		if err != nil {
			return violated(property.CompactionSubsequence, "has an invalid batch after offset %d: %v", s.next, err)
		}
		data = rest
		if b.NextOffset() <= s.replica.Start {
			s.addDeleted(b)
			continue
		}
		last := s.history.batches.Batch(b.LeaderEpoch(), b.NextOffset())
		if last == nil || !s.replica.Path.HasPrefix(last.Path) || s.next > s.replica.Start && s.next != b.BaseOffset() {
			return violated(property.CompactionSubsequence, "has a batch [%d, %d) of leader epoch %d after offset %d, "+
				"which is not in its history", b.BaseOffset(), b.NextOffset(), b.LeaderEpoch(), s.next)
		}
		if f := s.add(b, last); f.Text != "" {
			return f
		}
	}
	return violation{}
}

// addDeleted scans a batch below the log start offset. While a segment holds its records, it needs their marker.
func (s *logScan) addDeleted(b record.Batch) {
	s.next = b.NextOffset()
	if b.Control() {
		delete(s.open, b.ProducerID())
	} else if b.Transactional() && b.Count() > 0 {
		s.open[b.ProducerID()] = b.BaseOffset()
	}
}

// add scans b, which stands for the appended batches up to last.
func (s *logScan) add(b record.Batch, last *ledger.Batch) violation {
	s.history.replay()
	s.next = b.NextOffset()
	for _, original := range last.Path.From(max(b.BaseOffset(), s.replica.Start)) {
		appended := s.history.appended[original]
		if appended == nil {
			continue
		}
		if f := s.checkHeader(b, original, appended); f.Text != "" {
			return f
		}
		remaining, err := s.remainingOffsets(b, appended)
		if err != nil {
			return violation{Property: property.CompactionSubsequence, Text: err.Error()}
		}
		for i := range appended.records {
			r := &appended.records[i]
			if !r.committed && !r.aborted {
				s.undecided = r.offset + 1
			}
			if b.Count() == appended.header.Count() || slices.Contains(remaining, r.offset) {
				s.addRemaining(r)
			} else if f := s.addMissing(r, appended); f.Text != "" {
				return f
			}
		}
	}
	return violation{}
}

// checkHeader checks what b preserves of an appended batch besides its records.
func (s *logScan) checkHeader(b record.Batch, original *ledger.Batch, appended *keyedBatch) violation {
	const producerFrom, producerTo = 43, 57
	h := appended.header
	switch {
	case b.LeaderEpoch() != original.Epoch:
		return violated(property.CompactionSubsequence, "has offset %d in leader epoch %d, expected %d",
			original.Base, b.LeaderEpoch(), original.Epoch)
	case b.IsFiller():
		if h.ProducerID() >= 0 && h.BaseSequence() >= 0 && s.isNeeded(appended) {
			return violated(property.CompactedProducers, "lacks the batch at offset %d, one of the last %d of "+
				"producer %d", original.Base, producerWindow, h.ProducerID())
		}
	case b.BaseOffset() != original.Base || !bytes.Equal(b[producerFrom:producerTo], h[producerFrom:producerTo]) ||
		b.Count() > 0 && b.Attributes() != h.Attributes():
		return violated(property.CompactionSubsequence, "has a batch with the header %+v and attributes %#x, "+
			"expected %+v and %#x", identityOf(b), b.Attributes(), identityOf(h), h.Attributes())
	}
	return violation{}
}

// isNeeded reports whether the state of a live producer depends on b.
func (s *logScan) isNeeded(b *keyedBatch) bool {
	if s.checker.producersExpire {
		s.checker.cl.Exempt(property.CompactedProducers, "producers-expire")
		return false
	}
	s.checker.cl.Count(property.CompactedProducers)
	return !b.superseded
}

// remainingOffsets returns the offsets of the records of b. It returns none if b is the appended batch.
func (s *logScan) remainingOffsets(b record.Batch, appended *keyedBatch) ([]int64, error) {
	if b.Count() == 0 || b.CRC() == appended.header.CRC() {
		return nil, nil
	}
	if offsets, known := appended.subsets[b.CRC()]; known {
		return offsets, nil
	}
	present, _, err := s.checker.match(s.history, b, 0)
	if err != nil {
		return nil, err
	}
	var offsets []int64
	for i := range appended.records {
		if offset := appended.records[i].offset; present[offset] != nil {
			offsets = append(offsets, offset)
		}
	}
	put(&appended.subsets, b.CRC(), offsets)
	return offsets, nil
}

func (s *logScan) addRemaining(r *keyedRecord) {
	id := r.batch.producer.ID
	if r.batch.control {
		if offset, found := s.unused[id]; found {
			s.markers = append(s.markers, offset)
		}
		delete(s.unused, id)
		if _, hasRecords := s.open[id]; !hasRecords {
			s.unused[id] = r.offset
		}
		delete(s.open, id)
		return
	}
	if r.batch.transactional {
		s.open[id] = r.offset
	}

	// A pass keeps the last record of its range, whatever it is.
	switch {
	case r.keyless:
		s.leftovers = append(s.leftovers, leftover{r.offset, r.offset + 1, "a record without a key"})
	case r.aborted && !r.committed:
		s.leftovers = append(s.leftovers, leftover{r.offset, r.offset + 1, "an aborted record"})
	case !r.aborted:
		if earlier := s.latest[r.key]; earlier != nil {
			s.leftovers = append(s.leftovers, leftover{earlier.offset, r.offset, "a replaced record"})
		}
		s.latest[r.key] = r
		if r.tombstone {
			s.tombstones = append(s.tombstones, r.offset)
		}
	}
}

func (s *logScan) addMissing(r *keyedRecord, b *keyedBatch) violation {
	start, id := s.replica.Start, r.batch.producer.ID
	switch {
	case r.offset < start:
		return violation{}
	case r.batch.control:
		if offset, found := s.open[id]; found && offset >= start {
			return violated(property.CompactedProducers, "has offset %d, but not the marker of its transaction at %d",
				offset, r.offset)
		}
		if s.isNeeded(b) {
			return violated(property.CompactedProducers, "lacks offset %d, the last marker of producer %d",
				r.offset, id)
		}
		delete(s.open, id)
	case r.isObsolete():
		return violation{}
	case !r.tombstone:
		return violated(property.LatestValue, "lacks offset %d, the latest value of key %q", r.offset, r.key)
	default:
		if value := s.latest[r.key]; value != nil && !value.tombstone && value.offset >= start {
			return violated(property.LatestValue,
				"has key %q at offset %d, but not the tombstone at %d that deleted it", r.key, value.offset, r.offset)
		}
	}
	s.purged = r.offset + 1
	return violation{}
}

// checkBounds checks that the compaction state of the replica describes the scanned batches, since followers and
// mirrors decide by it whether they have missed something. That includes the deleted records of the first batch, which
// a new follower copies whole.
func (s *logScan) checkBounds() violation {
	state := s.replica.Log.Compaction()
	if s.purged > state.Purged {
		return violated(property.CompactionBounds,
			"lacks the tombstone or marker at offset %d, but has purged only below %d", s.purged-1, state.Purged)
	}
	first := s.replica.Start // A trim may have removed batches since they were scanned.
	if held := s.replica.Path.From(first); len(held) > 0 {
		first = min(first, held[0].Base)
	}
	for _, x := range s.leftovers {
		if x.offset >= first && x.cause < min(state.Clean, s.next) {
			return violated(property.CompactionBounds, "has %s at offset %d, but is clean below %d", x.kind, x.offset,
				state.Clean)
		}
	}
	return violation{}
}
