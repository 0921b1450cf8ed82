package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// readAhead is the cleaner's next read, which runs while it processes the previous one. It stays within the segment of
// that read, so the cleaner's own replacement of segments cannot invalidate it.
type readAhead struct {
	shard     *Shard
	from      int64
	result    *store.ReadDone // nil while the read is in flight
	receiver  readReceiver    // set by claim
	discarded bool
}

// startReadAhead reads the batches that follow previous. It returns nil at the end of the requested range.
func startReadAhead(s *Shard, previous *store.ReadDone, out *event.Buf) *readAhead {
	r := previous.Read
	for last := [][]byte{previous.Batches[len(previous.Batches)-1]}; len(last[0]) > 0; {
		b := firstBatch(last)
		r.From = b.NextOffset()
		last[0] = last[0][len(b):]
	}

	if r.From >= r.To {
		return nil
	}
	a := &readAhead{shard: s, from: r.From}
	done, now := s.readLog(r, a, 0, out)
	if now {
		a.result = &done
	}
	return a
}

// onRead implements readReceiver.
func (a *readAhead) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	switch {
	case a.discarded:
		done.Drop(out)
	case a.receiver != nil:
		a.receiver.onRead(s, 0, done, out)
	default:
		a.result = new(*done)
	}
}

// claim passes the result to receiver, now or when it arrives.
func (a *readAhead) claim(receiver readReceiver, out *event.Buf) {
	a.receiver = receiver
	if a.result != nil {
		receiver.onRead(a.shard, 0, a.result, out)
	}
}

// discard releases an unclaimed result, now or when it arrives. a may be nil.
func (a *readAhead) discard(out *event.Buf) {
	if a == nil {
		return
	}
	a.discarded = true
	if a.result != nil {
		a.result.Drop(out)
	}
}
