package compact

import (
	"errors"
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Codec compresses and decompresses records. Results must depend only on the arguments. Both methods may reuse the
// memory of dst.
type Codec interface {
	// Inflate returns the uncompressed records of b.
	Inflate(b record.Batch, dst []byte) ([]byte, error)
	// Deflate compresses records with the given Kafka codec.
	Deflate(codec int8, records, dst []byte) ([]byte, error)
}

// maxRecentProducers bounds Pass.recent. Further producers may keep more headers than they need.
const maxRecentProducers = 16384

// Config configures a Pass.
type Config struct {
	Codec    Codec // may be nil if no batch is compressed
	MapBytes int64 // limit on the key map
	MaxBatch int64 // size in bytes of the largest batch that a follower can append
	// Window returns an offset below which the partition needs no batch of a producer. live is false if it has no
	// state for the producer.
	Window func(producerID int64) (from int64, live bool)
	// NeedsMarker reports whether the state of a producer depends on its marker at offset.
	NeedsMarker func(producerID, offset int64) bool
}

// Pass is one compaction of a log. Of the batches that end after the log start offset, the caller passes those of
// [Dirty, End) to Scan, and then all to Filter. A Pass is unusable after an error.
type Pass struct {
	Range
	Work    int64 // bytes processed so far, after decompression
	Removed int64 // records removed so far
	// ErasureRequested is set once Scan has found event.ErasureKey.
	ErasureRequested bool
	// Aborted must include the transaction of the next batch for Scan or Filter, if that was aborted.
	Aborted producer.Aborted

	cfg  Config
	keys keyMap
	// recent holds the base offsets of each producer's last batches in the range, oldest first. It is never iterated.
	recent         map[int64][producer.Window]int64
	purged         int64 // offset after the last expired tombstone
	keptTombstones bool
	keptMarkers    bool // a later pass can remove a marker
	gap            gap
	// txns holds the producers whose transaction Filter is inside, and whether any of its records remain. It is never
	// iterated.
	txns map[int64]bool

	inflated, kept, deflated []byte // reused between batches
}

// gap is a run of removed batches that has no filler yet.
type gap struct {
	base, next int64
	epoch      int32
}

// NewPass returns a pass over r.
func NewPass(cfg Config, r Range) *Pass {
	return &Pass{
		Range: r, cfg: cfg, keys: newKeyMap(r.Dirty, cfg.MapBytes), recent: map[int64][producer.Window]int64{},
		txns: map[int64]bool{},
	}
}

// Scan adds the keys of the next batch to the key map. If the map is full, it lowers End to the first record that
// does not fit.
func (p *Pass) Scan(b record.Batch) error {
	p.Work += record.HeaderSize
	if id := b.ProducerID(); id >= 0 && b.BaseSequence() >= 0 {
		if bases, known := p.recent[id]; known || len(p.recent) < maxRecentProducers {
			bases[copy(bases[:], bases[1:])] = b.BaseOffset()
			p.recent[id] = bases
		}
	}
	if b.Control() || p.Aborted.Contains(b) {
		return nil
	}
	return p.walk(b, func(offset int64, r *record.Record) {
		if offset < p.Dirty || offset >= p.End || r.Key == nil {
			return
		}
		if !p.keys.put(r.Key, offset) {
			p.End = offset
		}
		p.ErasureRequested = p.ErasureRequested || string(r.Key) == event.ErasureKey
	})
}

// Filter passes what remains of the next batch to emit, which must copy it. The filler for removed batches is
// delayed until another batch follows or Flush is called.
func (p *Pass) Filter(b record.Batch, emit func(record.Batch)) error {
	p.Work += record.HeaderSize
	rest, err := p.filterRecords(b)
	if b.Transactional() && !b.Control() && b.BaseOffset() < p.End {
		p.txns[b.ProducerID()] = p.txns[b.ProducerID()] || rest != nil
	}
	switch {
	case err != nil:
		return err
	case rest != nil:
	case p.needsHeader(b):
		rest = b.Emptied()
	default:
		if p.gap.epoch != b.LeaderEpoch() || b.NextOffset()-p.gap.base > record.MaxFillerOffsets {
			p.Flush(emit)
		}
		if p.gap == (gap{}) {
			p.gap = gap{base: b.BaseOffset(), epoch: b.LeaderEpoch()}
		}
		p.gap.next = b.NextOffset()
		return nil
	}
	p.Flush(emit)
	emit(rest)
	return nil
}

// Flush emits the delayed filler, if there is one. It must be called at the end of each group of segments.
func (p *Pass) Flush(emit func(record.Batch)) {
	if p.gap != (gap{}) {
		emit(record.Filler(p.gap.base, p.gap.next, p.gap.epoch))
		p.gap = gap{}
	}
}

// needsHeader reports whether producer state may have to be derived from b.
func (p *Pass) needsHeader(b record.Batch) bool {
	from, live := p.cfg.Window(b.ProducerID())
	return live && b.BaseSequence() >= 0 && b.BaseOffset() >= max(from, p.recent[b.ProducerID()][0])
}

// filterRecords returns a batch with the records of b that remain, or nil if none does.
func (p *Pass) filterRecords(b record.Batch) (record.Batch, error) {
	if b.BaseOffset() >= p.End {
		p.Work += int64(len(b))
		return b, nil
	}
	if b.Control() {
		return p.filterMarker(b), nil
	}
	aborted := p.Aborted.Contains(b)
	p.kept = p.kept[:0]
	count, maxTimestamp := int32(0), int64(math.MinInt64)
	err := p.walk(b, func(offset int64, r *record.Record) {
		if p.keeps(offset, r, aborted) {
			p.kept = append(p.kept, r.Encoded...)
			count, maxTimestamp = count+1, max(maxTimestamp, b.BaseTimestamp()+r.TimestampDelta)
		}
	})
	p.Removed += int64(b.Count() - count)
	switch {
	case err != nil || count == 0:
		return nil, err
	case count == b.Count():
		return b, nil
	case b.LogAppendTime():
		maxTimestamp = b.MaxTimestamp()
	}
	if b.Codec() == record.CodecNone {
		return b.WithRecords(p.kept, count, maxTimestamp), nil
	}
	p.deflated, err = p.cfg.Codec.Deflate(b.Codec(), p.kept, p.deflated)
	if err != nil {
		return nil, err
	}
	if size := int64(record.HeaderSize + len(p.deflated)); size > p.cfg.MaxBatch {
		return nil, fmt.Errorf("recompression gives %d bytes, more than the limit of %d", size, p.cfg.MaxBatch)
	}
	return b.WithRecords(p.deflated, count, maxTimestamp), nil
}

// keeps reports whether the record at offset remains.
func (p *Pass) keeps(offset int64, r *record.Record, aborted bool) bool {
	last := p.End - 1
	if mutant.Enabled(mutant.CompactDropsLast) {
		last++
	}
	tombstone := r.Value == nil
	if mutant.Enabled(mutant.CompactDropsEmptyValues) {
		tombstone = len(r.Value) == 0
	}
	switch {
	case offset >= last:
		return true
	case aborted:
		return false
	case r.Key == nil: // written before the topic was compacted; Kafka removes these too
		return false
	case p.keys.hasLater(r.Key, offset):
		return false
	case !tombstone:
		return true
	case offset < p.Purge:
		p.purged = max(p.purged, offset+1)
		return false
	}
	p.keptTombstones = true
	return true
}

// walk calls f for each record of b.
func (p *Pass) walk(b record.Batch, f func(offset int64, r *record.Record)) (err error) {
	records := b.Records()
	if b.Codec() != record.CodecNone {
		if p.cfg.Codec == nil {
			return errors.New("the batch is compressed, but no codec is configured")
		}
		p.inflated, err = p.cfg.Codec.Inflate(b, p.inflated)
		if err != nil {
			return err
		}
		records = p.inflated
	}
	p.Work += int64(len(records))
	return b.WalkStored(records, func(r *record.Record) error {
		f(b.BaseOffset()+int64(r.Index), r)
		return nil
	})
}

// State returns the state of a log that was in state c, once the filtered batches below offset end have replaced the
// originals. wall is the time in milliseconds.
func (p *Pass) State(c log.Compaction, end, wall int64) log.Compaction {
	c.Purged, c.Rewritten = max(c.Purged, p.purged), max(c.Rewritten, end)
	if end < p.End {
		return c
	}
	c.Clean = max(c.Clean, p.End)
	if p.Purge > 0 {
		c.Tombstones, c.TombstonesSince = 0, 0
	}
	if c.Tombstones == 0 && (p.keptTombstones || p.keptMarkers && p.End > c.Purged) {
		c.Tombstones, c.TombstonesSince = p.End, wall
	}
	return c
}
