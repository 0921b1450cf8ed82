package timeline

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
)

// keyedRecord is a record of a compacted topic.
type keyedRecord struct {
	offset int64
	label  string // the quoted key, or "marker"
	note   string
}

func (k keyedRecord) String() string { return fmt.Sprintf("%d=%s%s", k.offset, k.label, k.note) }

// compactionState finds out which records a pass has removed. Its maps are never iterated.
type compactionState struct {
	codec    *kafka.Codec
	appended map[event.TP]map[int64]keyedRecord // by offset
	segments map[replicaOffset]uint32           // the last revision of the segment with that base
	removed  map[replicaOffset]bool
}

type replicaOffset struct {
	node   int
	tp     event.TP
	offset int64
}

func newCompactionState() compactionState {
	return compactionState{
		codec: kafka.NewCodec(kafka.Limits{}), appended: map[event.TP]map[int64]keyedRecord{},
		segments: map[replicaOffset]uint32{}, removed: map[replicaOffset]bool{},
	}
}

func (c *compactionState) remember(tp event.TP, records []keyedRecord) {
	if c.appended[tp] == nil {
		c.appended[tp] = map[int64]keyedRecord{}
	}
	for _, k := range records {
		c.appended[tp][k.offset] = k
	}
}

// keyedRecords returns the records of b, as far as they can be decoded.
func (r *Recorder) keyedRecords(b record.Batch) (list []keyedRecord) {
	data, err := r.compaction.codec.Inflate(b, nil)
	if err != nil {
		return nil
	}
	// An invalid batch is for the checkers to report.
	_ = b.WalkStored(data, func(rec *record.Record) error {
		k := keyedRecord{offset: b.BaseOffset() + int64(rec.Index), label: fmt.Sprintf("%q", rec.Key)}
		if b.Control() {
			k.label = "marker"
		} else if rec.Value == nil {
			k.note = "(tombstone)"
		}
		list = append(list, k)
		return nil
	})
	return list
}

// sampleCompaction adds an entry for each segment of a replica that compaction has replaced since the last call.
func (r *Recorder) sampleCompaction(node int, partition string, v *shard.ReplicaView) {
	for i := range v.Log.Segments() {
		g := &v.Log.Segments()[i]
		at := replicaOffset{node, v.TP, g.Base}
		if r.compaction.segments[at] == g.Revision {
			continue
		}
		r.compaction.segments[at] = g.Revision
		if g.Revision == 0 {
			continue
		}
		c := v.Log.Compaction()
		text := fmt.Sprintf("compacts %s (clean below %d, tombstones purged below %d)",
			span{g.Base, g.End}, c.Clean, c.Purged)
		removed := r.removedRecords(node, v.TP, g)
		if len(removed) > 0 {
			text += fmt.Sprintf(" and removes %d records", len(removed))
		}
		r.add(node, partition, KindStorage, "%s", text).records = removed
	}
}

// removedRecords returns the records that a segment lacks, unless an earlier call has returned them.
func (r *Recorder) removedRecords(node int, tp event.TP, g *log.Segment) (removed []keyedRecord) {
	files := r.cl.Disk(node).Files()
	i := slices.IndexFunc(files, func(info event.FileInfo) bool {
		f := info.File
		return f.Kind == event.FileSegment && f.TP() == tp && f.Base == g.Base && f.Revision == g.Revision
	})
	if i < 0 {
		return nil
	}
	data := cluster.SegmentImage(r.cl.Disk(node), files[i].File)
	kept := map[int64]bool{}
	for data = data[:min(len(data), int(g.Size))]; len(data) > 0; {
		b, rest, err := record.Parse(data)
		if err != nil || record.Verify(b) != nil {
			return nil // a fault has damaged the file
		}
		for _, k := range r.keyedRecords(b) {
			kept[k.offset] = true
		}
		data = rest
	}
	for offset := g.Base; offset < g.End; offset++ {
		k, known := r.compaction.appended[tp][offset]
		if at := (replicaOffset{node, tp, offset}); known && !kept[offset] && !r.compaction.removed[at] {
			r.compaction.removed[at] = true
			removed = append(removed, k)
		}
	}
	return removed
}
