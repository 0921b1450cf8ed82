package tier

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A download that was corrupted in transit must not fail a reader that comes after the store has recovered, whether an
// earlier reader or a prefetch started it.
func TestRead_ForgetsACorruptDownload(t *testing.T) {
	for _, prefetch := range []bool{false, true} {
		r := newRig(t)
		r.produce()
		r.run(3 * event.Second)
		r.wantEnd(1)
		flipData := func() {
			for key, data := range r.objects {
				if strings.HasSuffix(key, ".data") {
					data[len(data)/2] ^= 1
				}
			}
		}
		r.p.locate(0)
		r.run(2 * rigStep)
		s, blocks, _ := r.p.locate(0)

		flipData()
		r.p.blockEntry(s, blocks, 0, prefetch)
		r.run(2 * rigStep)
		flipData()
		r.run(2 * FailureMemory)

		if _, got := r.p.Read(0, 1, 1<<20, true); got != Loading {
			t.Fatalf("prefetch=%t: the availability is %d, expected a new download", prefetch, got)
		}
		r.run(2 * rigStep)
		if records, got := r.p.Read(0, 1, 1<<20, true); got != Ready || records.Next != 1 {
			t.Errorf("prefetch=%t: got %+v with availability %d, expected the record", prefetch, records, got)
		}
	}
}

func TestRead_ReturnsTheEmptyBatchThatEndsTheLog(t *testing.T) {
	r := newRig(t)
	r.produce()
	r.append(record.Filler(1, 2, r.a.LeaderEpoch))
	r.run(5 * event.Second)
	r.wantEnd(2)
	readFiller := func() [][]byte {
		t.Helper()
		for range 10 {
			if records, got := r.p.Read(1, 2, 1<<20, true); got == Ready {
				return records.Batches
			}
			r.run(2 * rigStep)
		}
		t.Fatal("offset 1 was never loaded")
		return nil
	}

	if batches := readFiller(); len(batches) != 1 || !record.Batch(batches[0]).IsFiller() {
		t.Errorf("got %d batches at the end of the log, expected the filler", len(batches))
	}
	r.produce()
	if batches := readFiller(); len(batches) != 0 {
		t.Errorf("got %d batches although a record follows the filler, expected none", len(batches))
	}
}
