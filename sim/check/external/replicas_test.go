package external

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// batchHeader returns the header of a single-record batch. The CRC stands in for the content.
func batchHeader(offset int64, epoch int32, crc uint32) record.Batch {
	b := make(record.Batch, record.HeaderSize)
	binary.BigEndian.PutUint64(b, uint64(offset))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], uint32(epoch))
	b[16] = 2
	binary.BigEndian.PutUint32(b[17:], crc)
	binary.BigEndian.PutUint32(b[57:], 1)
	return b
}

// newLog returns a log with one batch per CRC, four batches per segment and a mark every two.
func newLog(crcs ...uint32) *log.Log {
	l := log.New(log.Settings{SegmentBytes: 4 * record.HeaderSize, IndexInterval: 2 * record.HeaderSize}, 0)
	for i, crc := range crcs {
		b := batchHeader(int64(i), 0, crc)
		if l.NeedsRoll(int64(b.Size()), -1) {
			l.Roll()
		}
		l.Append(b)
	}
	return l
}

func TestReplicaChecker(t *testing.T) {
	same, other := newLog(1, 2, 3, 4, 5, 6, 7), newLog(1, 2, 3, 4, 5, 9, 7)
	n0, n1, n1again := cluster.Process{Node: 0, Incarnation: 1}, cluster.Process{Node: 1, Incarnation: 1},
		cluster.Process{Node: 1, Incarnation: 2}
	type step struct {
		view
		log  *log.Log
		want property.Name
	}
	at := func(by cluster.Process, epoch int32, leads bool, hw int64) view {
		return view{process: by, epoch: epoch, leads: leads, hw: hw}
	}
	for name, steps := range map[string][]step{
		"valid": {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 3), same, ""},
			{at(n1, 2, true, 7), same, ""}},
		"two leaders": {{at(n0, 1, true, 0), same, ""}, {at(n1, 1, true, 0), same, property.SingleLeader}},
		"two incarnations lead": {{at(n1, 1, true, 0), same, ""}, {at(n1again, 1, true, 0), same,
			property.SingleLeader}},
		"epoch decreases": {{at(n0, 2, false, 0), same, ""}, {at(n0, 1, false, 0), same,
			property.SingleLeader}},
		"HW decreases": {{at(n0, 1, true, 5), same, ""}, {at(n0, 1, true, 4), same,
			property.HighWatermarkOrder}},
		"lower HW after restart":  {{at(n1, 1, true, 5), same, ""}, {at(n1again, 2, true, 4), same, ""}},
		"diverged, not committed": {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 5), other, ""}},
		"diverged, committed": {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 7), other,
			property.ReplicaAgreement}},
		"diverged, committed in steps": {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 5), other, ""},
			{at(n1, 1, false, 7), other, property.ReplicaAgreement}},
	} {
		r, views := NewReplicas(), map[cluster.Process]view{}
		for i, s := range steps {
			prev := new(views[s.process])
			if f := r.checkTransition(prev, &s.view, &shard.ReplicaView{Log: s.log}); f.Property != s.want {
				t.Errorf("%s, step %d: got %+v, want %q", name, i, f, s.want)
			}
			views[s.process] = s.view
		}
	}
}

func TestDiffBatches(t *testing.T) {
	a := []storedBatch{{0, 2, 7, false}, {2, 3, 8, false}, {3, 9, 9, false}}
	for name, tc := range map[string]struct {
		b    []storedBatch
		same bool
	}{
		"same":                 {a, true},
		"begins later":         {a[1:], true},
		"fully deleted":        {nil, true},
		"different bytes":      {[]storedBatch{{0, 2, 7, false}, {2, 3, 1, false}, {3, 9, 9, false}}, false},
		"ends earlier":         {a[:2], false},
		"different boundaries": {[]storedBatch{{0, 2, 7, false}, {2, 9, 8, false}}, false},
	} {
		if d := diffBatches(a, tc.b); (d == "") != tc.same {
			t.Errorf("%s: %q", name, d)
		}
		if d := diffBatches(tc.b, a); (d == "") != tc.same {
			t.Errorf("%s, reversed: got difference %q", name, d)
		}
	}
}

// A replica whose empty log starts inside a filler copies only the rest of it.
func TestDiffBatches_AcceptsAShortenedFiller(t *testing.T) {
	filler := func(base int64, sourceEpoch int32) []storedBatch {
		b := record.Filler(base, 18, 1)
		b.SetProducer(-1, -2-sourceEpoch)
		return []storedBatch{storedBatchOf(b)}
	}
	if d := diffBatches(filler(0, 3), filler(7, 3)); d != "" {
		t.Error(d)
	}
	if diffBatches(filler(0, 3), filler(7, -1)) == "" {
		t.Error("a filler has lost the leader epoch of its mirror's source unnoticed")
	}
}

func TestBatchesAfter_IgnoresCorruptDeletedBatches(t *testing.T) {
	log := []storedBatch{{0, 4, 1, false}, {4, 8, 2, false}, {8, 12, 3, false}, {12, 14, 4, false}}
	for from, want := range map[int64]int{0: 0, 4: 1, 5: 1, 8: 2, 12: 3, 13: 3, 14: 4, 20: 4} {
		if got := batchesAfter(log, from); len(got) != len(log)-want {
			t.Errorf("after offset %d: got the wrong batches %v", from, got)
		}
		for corrupt := range want {
			damaged := slices.Clone(log)
			damaged[corrupt].base += 1 << 14
			damaged[corrupt].next += 1 << 14
			if got := batchesAfter(damaged, from); want < len(log) && len(got) != len(log)-want {
				t.Errorf("after offset %d with batch %d corrupt: got the wrong batches %v", from, corrupt, got)
			}
		}
	}
}
