package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Connection 1 is deferred again and again for 20 s, while connection 2 reads in each of its waits.
func TestDeferredReads_OnlyOtherHistoryExplainsAWait(t *testing.T) {
	for name, c := range map[string]struct {
		otherWaits, otherIsDeferred, starves bool
	}{
		"other history":                    {otherWaits: true},
		"a consumer at the end of the log": {starves: true},
		"all are deferred":                 {otherWaits: true, otherIsDeferred: true, starves: true},
	} {
		d := newDeferredReads()
		d.unit = 2048
		now, starves := event.Time(0), false
		begin := func(conn event.ConnID) {
			d.reads[readKey{id: event.RequestID{Conn: conn}}] = &observedRead{arrived: now, due: d.busyUntil}
		}
		end := func(conn event.ConnID, deferred bool) {
			key := readKey{id: event.RequestID{Conn: conn}}
			r, result := d.reads[key], event.FetchPartitionReply{Deferred: deferred}
			delete(d.reads, key)
			if !deferred {
				result.Records = [][]byte{make([]byte, 200)}
			}
			data := &event.ShardData{Loading: deferred, Results: []event.FetchPartitionReply{result}}
			starves = d.onResult(now, r, conn, data) || starves
		}
		for now < 20*event.Second {
			begin(1)
			begin(2)
			if !c.otherWaits {
				end(2, false)
			}
			now += bulkReadWait
			end(1, true)
			if c.otherWaits {
				end(2, c.otherIsDeferred)
			}
		}
		if starves != c.starves {
			t.Errorf("%s: got starvation=%t, want %t", name, starves, c.starves)
		}
	}
}
