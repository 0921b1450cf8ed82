package admission

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// readSteadily returns how much of a backlog a client gets in ten minutes, and how often it is closed. It reads rate
// bytes a second, asks for 50 MiB at a time, and connects again after a close. Its socket has no buffer.
func readSteadily(memory ResponseMemory, rate, batch int64) (got int64, closes int) {
	var limit FetchLimit
	var meter ReadMeter
	var acked int64
	for now := event.Second; now < 600*event.Second; {
		fetch := &event.Fetch{MaxBytes: 50 << 20}
		limit.Apply(fetch)
		size, began, closed := max(int64(fetch.MaxBytes), batch), now, false
		for left := size; left > 0 && !closed; {
			step := rate * int64(ReaderInterval) / int64(event.Second)
			now, acked, left = now+ReaderInterval, acked+min(step, left), left-step
			s := Status{WriteStart: began, WriteProgress: began}
			meter.Update(now, &s, limit, size, acked)
			closed = left > 0 && memory.Evicts(now, &s)
		}
		if closed {
			limit, meter, acked = NewFetchLimit(now, now), ReadMeter{}, 0
			closes++
		} else {
			limit = limit.AfterWrite(size, now-began)
			got += size
		}
	}
	return got, closes
}

func TestSteadyReader_MakesProgress(t *testing.T) {
	low, wanted := ResponseMemory{Limit: 64 << 20, Records: 50 << 20}, ResponseMemory{WaitingReads: 1}
	for _, rate := range []int64{50e3, 300e3, 2e6, 20e6} {
		for _, batch := range []int64{1 << 10, 1 << 20, 8 << 20} {
			if _, closes := readSteadily(low, rate, batch); closes > 0 {
				t.Errorf("%d B/s, batches of %d: closed %d times, but no read waits", rate, batch, closes)
			}
			if got, closes := readSteadily(wanted, rate, batch); got < 400*rate || closes > 1 {
				t.Errorf("%d B/s, batches of %d: got %d bytes and %d closes while others wait",
					rate, batch, got, closes)
			}
		}
	}
	for memory, want := range map[ResponseMemory]int{low: 60, wanted: 599} {
		if _, closes := readSteadily(memory, 0, 1<<20); closes != want {
			t.Errorf("%+v: a client that reads nothing is closed %d times, want %d", memory, closes, want)
		}
	}
}

func TestFetchLimit_Ends(t *testing.T) {
	if NewFetchLimit(event.Second, 0) != 0 || NewFetchLimit(slowStartTime+1, 1) != 0 {
		t.Error("a connection is limited without a recent close")
	}
	limit := NewFetchLimit(2, 1)
	for range 9 {
		limit = limit.AfterWrite(int64(limit), event.Millisecond)
	}
	if limit != 0 {
		t.Errorf("a fast reader is still limited to %d bytes", limit)
	}
}
