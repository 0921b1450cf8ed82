package shard

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// newDamagedLog returns the only replica of a log of 12 records, of which recovery found the last 4 corrupt.
func newDamagedLog(t *testing.T) (*harness, *partition) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	for i := range 3 {
		r.produce(1, uint64(i), -1, batch(4, 100, 7, int32(4*i)), 1)
		r.drainIO()
	}
	r.wait(event.Second / 2) // seal the journal
	r.drainIO()
	for name, data := range r.disk.files {
		if at := bytes.LastIndex(data, []byte("xxxx")); name.Kind == event.FileChunk && at >= 0 {
			data[at] ^= 1
		}
	}
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	return r, r.s.partitions[partitionOf(1)]
}

func TestDamagedLog_DoesNotEndAtTheDamage(t *testing.T) {
	r, p := newDamagedLog(t)
	for at, want := range map[string]event.Code{"1@0": event.CodeNone, "1@8": event.CodeKafkaStorageError} {
		if st := r.s.fetchState(p, &parsePositions([]string{at})[0], nil); st.Code != want || st.HighWatermark != 12 {
			t.Errorf("fetch at %s: got %+v, want code %d and high watermark 12", at, st, want)
		}
	}
}

// With other replicas, damaged records may never have been committed.
func TestDamagedLog_DoesNotRaiseHighWatermark(t *testing.T) {
	r, p := newDamagedLog(t)
	a := *p.replica.Assignment()
	a.Replicas = []event.NodeID{a.Leader, a.Leader + 1}
	a.ISR = a.Replicas
	p.replica = replica.New(replica.Config{Self: a.Leader, Lag: event.Second}, p.log.Log(), 4)
	p.replica.Assign(r.now, a, r.s.brokerEpoch)
	if st := r.s.fetchState(p, &parsePositions([]string{"1@0"})[0], nil); st.HighWatermark != 4 {
		t.Errorf("got %+v, want high watermark 4", st)
	}
}

func TestDamagedLog_HasNoChecksumToCompare(t *testing.T) {
	_, p := newDamagedLog(t)
	p.log.Damaged()[0].From = 4 // inside the segment that has a running checksum
	if raw, got := p.log.Log().RangeChecksum(0, 8), p.rangeChecksum(0, 8); raw == 0 || got != 0 {
		t.Errorf("got checksum %x for a damaged segment with running checksum %x, want 0", got, raw)
	}
}
