package tier

import (
	"slices"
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

// The first uploaded batch can hold deleted records. Their timestamps must not hide the largest one that remains.
func TestFind_IgnoresTimestampsDeletedBeforeTheUpload(t *testing.T) {
	r := newRig(t)
	for _, timestamps := range [][]int64{{30, 10}, {20}} {
		w := record.NewBuilder()
		for _, timestamp := range timestamps {
			w.Add(timestamp, nil, nil)
		}
		r.append(w.Build())
	}
	r.log.Flush(3)
	r.a.Tier.State.Start = 1
	r.a.Tier.State.End = 1
	r.p.Assign(&r.a)
	r.log.AdvanceStart(1)
	r.run(3 * event.Second)
	r.wantEnd(3)
	r.log.AdvanceStart(3)

	// The local log may start after the end of a search that began earlier.
	for end, want := range map[int64][]int64{3: {0, 2}, 2: {0}} {
		lookup := &Lookup{Timestamp: event.TimestampMax, End: end}
		batches, availability := r.p.Find(lookup)
		for i := 0; i < 10 && availability == Loading; i++ {
			r.run(rigStep)
			batches, availability = r.p.Find(lookup)
		}
		var got []int64
		for b := range record.Batches(batches) {
			got = append(got, b.BaseOffset())
		}
		if !slices.Equal(got, want) {
			t.Errorf("found the batches at %d with availability %d, expected those at %d", got, availability, want)
		}
	}
}

// Compaction can empty more blocks than the cache holds. A read that loaded them again at each attempt would never
// reach the record after them.
func TestRead_PassesEmptiedBlocksThatExceedTheCache(t *testing.T) {
	const emptied = 5
	r := newRig(t)
	for offset := range int64(emptied) {
		r.append(record.Filler(offset, offset+1, r.a.LeaderEpoch))
	}
	r.produce()
	r.run(5 * event.Second)
	r.wantEnd(emptied + 1)
	r.m.cache.limit = 1

	for range 1000 {
		r.run(rigStep)
		if _, got := r.p.Probe(0); got != Ready {
			continue
		}
		records, got := r.p.Read(0, emptied+1, 1<<20, true)
		if got != Ready {
			if _, probed := r.p.Probe(0); probed != got {
				t.Fatalf("Probe has availability %d after Read had %d, expected the same", probed, got)
			}
			continue
		}
		if len(records.Batches) != 1 || record.Batch(records.Batches[0]).BaseOffset() != emptied {
			t.Fatalf("got %+v, expected the record at offset %d", records, emptied)
		}
		return
	}
	t.Fatal("the read never reached the record")
}

// A range from before tiering was disabled and enabled again can end after the new uploads.
func TestProbe_StaysWithinTheUploadedOffsets(t *testing.T) {
	r := newRig(t)
	r.append(record.Filler(0, 3, r.a.LeaderEpoch))
	r.run(3 * event.Second)
	r.wantEnd(3)
	r.p.readers.emptied.add(0, 5)

	got := Loading
	for i := 0; i < 10 && got == Loading; i++ {
		r.run(rigStep)
		_, got = r.p.Probe(0)
	}
	if got != Ready {
		t.Errorf("got availability %d, expected Ready", got)
	}
}
