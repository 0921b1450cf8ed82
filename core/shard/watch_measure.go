package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// The index is sparse and may not be loaded, so the size of a range that is not in memory is known only within bounds.
// If they leave open whether a fetch has its min_bytes, the watch reads the batches at the ends of the range to learn
// their positions. It does so one batch at a time, until the router ends the watch.

// measured holds the positions that a watch has read for one partition. A nil *measured holds none.
type measured struct {
	from, to   log.Position // of the fetch offset and of a high watermark
	failed     bool         // a read failed; the bounds stay as they are
	generation int64        // of the log when the positions were read; compaction moves batches
}

// position returns the tightest known bounds for offset in p.
func (m *measured) position(p *partition, offset int64) log.Position {
	at := p.Stored().Position(offset)
	switch {
	case m == nil || at.IsExact() || m.generation != p.Log().Generation():
	case m.from.Offset == at.Offset:
		return m.from
	case m.to.Offset == at.Offset:
		return m.to
	}
	return at
}

// size returns a lower bound on the bytes of the offsets [from, to) of p, and how many more there may be.
func (m *measured) size(p *partition, from, to int64) (bytes, slack int64) {
	if from >= to {
		return 0, 0
	}
	lower, upper := p.Log().SizeBounds(m.position(p, from), m.position(p, to))
	if mutant.Enabled(mutant.BudgetByLowerBound) {
		upper = lower
	}
	return lower, upper - lower
}

// measure makes the sizes of the items exact, one after another, until they reach the minimum or a read is in flight.
func (w *watch) measure(s *Shard, out *event.Buf) {
	if w.min <= 1 {
		return
	}
	missing := w.min
	for i := 0; i < len(w.current) && missing > 0 && w.measuring == nil; {
		x := w.current[i]
		limit := int64(x.item.MaxBytes)
		if x.state.Slack == 0 || x.state.Bytes >= min(missing, limit) || x.measured.failed {
			missing -= min(x.state.Bytes, limit)
			i++
			continue
		}
		out.Hit("shard/watch-measured")
		r := store.Read{TP: x.item.TP, From: x.item.Offset, To: x.part.Log().End(), Whole: true}
		if x.measured.position(x.part, r.From).IsExact() {
			r.From = readableEnd(&x.item, &x.state)
		}
		read := &measurement{x}
		done, now := s.readLog(r, read, 0, out)
		if now {
			x.applyMeasurement(s, &done, out)
		} else {
			w.measuring = read
		}
	}
}

// measurement is a read that measure has started.
type measurement struct{ item *watchItem }

// onRead continues measure, unless the request has ended.
func (m *measurement) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	w := m.item.watch
	if w.measuring != m {
		done.Drop(out)
		return
	}
	w.measuring = nil
	m.item.applyMeasurement(s, done, out)
	w.measure(s, out)
}

func (x *watchItem) applyMeasurement(s *Shard, done *store.ReadDone, out *event.Buf) {
	if x.part != nil && x.measured.generation != x.part.Log().Generation() {
		x.measured = measured{generation: x.part.Log().Generation()}
	}
	switch at := (log.Position{Offset: done.From, Min: done.Pos, Max: done.Pos}); {
	case len(done.Batches) == 0:
		x.measured.failed = true
	case done.From == x.item.Offset:
		x.measured.from = at
	default:
		x.measured.to = at
	}
	done.Drop(out)
	s.updateWatch(x)
}
