package share

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

const (
	// minRead is the size of a read in bytes, unless the last one suggests that more is needed.
	minRead = 16 << 10
	// extraReads limits the reads of a request beyond one per partition, such as those that find only aborted records.
	extraReads = 64
)

func (r *request) maxBytes() int64 {
	return min(int64(r.req.MaxBytes), r.cfg.Settings.Int64("fetch.max.bytes"))
}

// satisfied reports whether the request has reached one of its limits.
func (r *request) satisfied() bool {
	return r.isolated || r.records >= int64(r.req.MaxRecords) || r.bytes > 0 && r.bytes >= r.maxBytes() ||
		r.reads >= len(r.items)+extraReads
}

// nextAvailable returns the first available offset at or after from, and whether the lock limit allows acquiring it.
func (p *partition) nextAvailable(from int64) (offset int64, ok bool) {
	for first, s := range p.between(from, noEnd) {
		if s.state == available {
			return first, s.deliveries > 0 || first == p.start || first-p.start < p.maxLocks && !p.full()
		}
	}
	return noEnd, false
}

// startRead starts to read the next partition that may have records to acquire, and reports whether there is one.
func (r *request) startRead() bool {
	for range r.items {
		x := &r.items[r.cursor%len(r.items)]
		if p := x.p; x.Code == event.CodeNone && p.loaded() && !p.dropped && !p.reading && r.fetched[x.TP] {
			if offset, ok := p.nextAvailable(x.next); ok && offset < p.watched {
				r.read(x, offset)
				return true
			}
		}
		r.cursor++
	}
	return false
}

// read reads about as many batches as the request can acquire.
func (r *request) read(x *item, offset int64) {
	p := x.p
	wanted := min(int64(r.req.MaxRecords)-r.records, max(p.start+p.maxLocks-offset, 1))
	bytes := max((1+(wanted-1)/max(p.batchOffsets, 1))*p.batchBytes*9/8, minRead)
	grant := event.ShardGrant{
		Item: p.fetchItem(offset), Bytes: max(min(bytes, r.maxBytes()-r.bytes), 0), Whole: r.bytes == 0,
	}
	r.reading, p.reading = true, true
	call(r.Manager, p.shard(), &event.ShardRead{Items: []event.ShardGrant{grant}}, func(data *event.ShardData) {
		r.reading, p.reading = false, false
		before := r.records
		if !p.dropped && r.fetching == r {
			r.onRead(x, &grant.Item, &data.Results[0])
		}
		r.reads++
		if r.records == before {
			p.returnBuffers(data.Held)
		} else {
			x.held = append(x.held, data.Held...)
			r.deadline = min(r.deadline, r.now+r.lockDuration()) // MinBytes must not withhold records for longer
		}
		p.notify()
	})
}

func (r *request) onRead(x *item, read *event.ShardFetchItem, data *event.FetchPartitionReply) {
	p, end := x.p, data.HighWatermark
	if read.ReadCommitted {
		end = data.LastStable
	}
	switch {
	case data.Code == event.CodeOffsetOutOfRange:
		x.unsaved = true
		if read.Offset < data.LogStart {
			r.out.Hit("share/start-deleted")
			p.skip(0, data.LogStart)
		} else if read.Offset > data.HighWatermark { // after an unclean election, or an operator's mistake
			p.truncate(data.HighWatermark)
		}
	case data.Code != event.CodeNone && len(x.Acquired) == 0:
		x.Code = data.Code
	case data.Code == event.CodeNone && read.Offset >= end:
		p.watch(read.Offset)
	case len(data.Records) == 0:
		x.next = noEnd
	default:
		x.unsaved = true
		if r.acquire(x, read.Offset, data) >= end {
			p.watch(end)
		}
	}
}

// acquire locks records that were read from offset, and returns the end of the batches that it examined. It finishes
// the offsets of markers, aborted batches and removed batches.
func (r *request) acquire(x *item, offset int64, data *event.FetchPartitionReply) int64 {
	p, aborted := x.p, newAbortFilter(data.Aborted)
	var batches, bytes, offsets int64
	for _, piece := range data.Records {
		at, run := 0, 0 // piece[run:at] is the last element of x.Records, unless it is empty
		for b := range record.Batches([][]byte{piece}) {
			if batches > 0 && (r.satisfied() || p.end() < offset) { // a limit stopped the previous batch
				return offset
			}
			batches, bytes, offsets = batches+1, bytes+int64(len(b)), offsets+b.NextOffset()-b.BaseOffset()
			p.batchBytes, p.batchOffsets = bytes/batches, offsets/batches
			p.skip(offset, b.BaseOffset())
			offset = b.NextOffset()
			if aborted.excludes(b) || b.Control() || b.Count() == 0 {
				p.skip(b.BaseOffset(), offset)
			}
			if !r.acquireBatch(x, b) {
				at += len(b)
				run = at
				continue
			}
			if run == at {
				x.Records = append(x.Records, nil)
			}
			at += len(b)
			x.Records[len(x.Records)-1], x.next = piece[run:at], max(x.next, offset)
			r.bytes += int64(len(b))
		}
	}
	return offset
}

// acquireBatch locks the available offsets of b that the limits allow, and reports whether there were any.
func (r *request) acquireBatch(x *item, b record.Batch) bool {
	p, before := x.p, r.records
	for first, s := range p.between(max(b.BaseOffset(), x.next), min(b.NextOffset(), p.start+p.maxWindow())) {
		if s.state != available {
			continue
		}
		if _, ok := p.nextAvailable(first); !ok {
			break
		}
		n := s.end - first
		if r.req.Strict {
			n = min(n, int64(r.req.MaxRecords)-r.records)
			if s.deliveries == 0 {
				n = min(n, max(p.start+p.maxLocks-first, 1))
			}
		}
		if limit, isolate := p.isolation(s.deliveries, b.NextOffset()-b.BaseOffset()); isolate && r.records > 0 {
			x.next = noEnd
			break
		} else if isolate {
			r.out.Hit("share/isolated")
			n, r.isolated = min(n, limit), true
		}
		count := min(s.deliveries+1, maxDeliveries)
		p.set(first, first+n, status{acquired, count, r.lock})
		x.addAcquired(event.Acquired{First: first, Last: first + n - 1, Deliveries: int16(count)})
		r.records += n
		if r.isolated || first+n < s.end || r.req.Strict && r.satisfied() {
			break
		}
	}
	return r.records > before
}

// isolation limits how many records of a batch are delivered together once they have used half of their deliveries.
// The number halves each time and ends at one, so a record that crashes its consumers does not exhaust its neighbors.
func (g *group) isolation(deliveries int8, batch int64) (limit int64, isolate bool) {
	switch threshold := max((g.deliveryLimit+1)/2, 2); {
	case deliveries < threshold:
		return 0, false
	case deliveries >= g.deliveryLimit-1:
		return 1, true
	default:
		return max(batch>>(deliveries-threshold+1), 1), true
	}
}

func (x *item) addAcquired(a event.Acquired) {
	if n := len(x.Acquired) - 1; n >= 0 && x.Acquired[n].Last+1 == a.First && x.Acquired[n].Deliveries == a.Deliveries {
		x.Acquired[n].Last = a.Last
	} else {
		x.Acquired = append(x.Acquired, a)
	}
}

// abortFilter recognizes the batches of aborted transactions, as a read_committed consumer would.
type abortFilter struct {
	later []event.AbortedTxn
	open  map[int64]bool // by producer ID
}

func newAbortFilter(list []event.AbortedTxn) abortFilter {
	slices.SortStableFunc(list, func(a, b event.AbortedTxn) int { return cmp.Compare(a.First, b.First) })
	return abortFilter{list, map[int64]bool{}}
}

// excludes must be called for each batch, in order.
func (f *abortFilter) excludes(b record.Batch) bool {
	for ; len(f.later) > 0 && f.later[0].First < b.NextOffset(); f.later = f.later[1:] {
		f.open[f.later[0].ProducerID] = true
	}
	if b.Control() {
		delete(f.open, b.ProducerID())
	}
	return b.Transactional() && f.open[b.ProducerID()]
}
