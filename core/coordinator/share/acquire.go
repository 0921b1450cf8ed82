package share

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

const (
	// minRead is the size of a read in bytes, unless the last one suggests that more is needed.
	minRead = 16 << 10
	// extraReads limits the reads of a request beyond one per partition, such as those that find only aborted records.
	extraReads = 64
	// maxReadTime is the duration of its reads after which a request prefers to respond. Each read of history can wait
	// for its turn, and together they could outlast the locks and the client's timeout.
	maxReadTime = event.Second
)

func (r *request) maxBytes() int64 { return min(int64(r.body.MaxBytes), r.manager.maxFetchBytes) }

// recordsLeft returns how many more records the client has asked for.
func (r *request) recordsLeft() int64 { return int64(r.body.MaxRecords) - r.records }

// satisfied reports whether the request has reached one of its limits.
func (r *request) satisfied() bool {
	atByteLimit := r.bytes > 0 && r.bytes >= r.maxBytes() // The first batch is delivered whatever the limit is.
	atReadLimit := r.reads >= len(r.items)+extraReads
	return r.isolated || r.overdue || r.throttled || r.recordsLeft() <= 0 || atByteLimit || atReadLimit
}

// startRead starts to read the next partition that may have records to acquire, if there is one.
func (r *request) startRead() {
	for range r.items {
		it := &r.items[r.cursor%len(r.items)]
		if offset, ok := r.readableOffset(it); ok {
			r.read(it, offset)
			return
		}
		r.cursor++
	}
}

// readableOffset returns the offset from which the partition of it should be read now, if there is one.
func (r *request) readableOffset(it *item) (offset int64, ok bool) {
	p := it.partition
	if !r.fetchesFrom(it) || !it.loaded() || p.dropped || p.reading {
		return 0, false
	}
	offset, ok = p.nextAcquirable(it.next)
	return offset, ok && offset < p.watched
}

// read sends a read of the partition of it to its shard.
func (r *request) read(it *item, offset int64) {
	p := it.partition
	grant := event.ShardGrant{Item: p.fetchItem(offset), Bytes: r.readSize(p, offset), Whole: r.bytes == 0}
	r.reading = true
	p.reading = true
	began := r.manager.now
	read := &event.ShardRead{Items: []event.ShardGrant{grant}, ShareGroup: r.group.name}
	call(r.manager, p.shard(), read, func(data *event.ShardData) {
		r.readTime += r.manager.now - began
		r.onRead(it, &grant.Item, data)
	})
}

// readSize estimates the bytes of as many batches as the request can acquire from offset.
func (r *request) readSize(p *partition, offset int64) int64 {
	records := min(r.recordsLeft(), p.locksLeft(offset))
	batches := 1 + (records-1)/max(p.batchOffsets, 1)
	estimate := max(batches*p.batchBytes*9/8, minRead) // The margin allows for batches above the average size.
	return max(min(estimate, r.maxBytes()-r.bytes), 0)
}

// onRead acquires records from the result of a read, and keeps or returns its buffers.
func (r *request) onRead(it *item, asked *event.ShardFetchItem, data *event.ShardData) {
	p := it.partition
	r.reading = false
	p.reading = false

	recordsBefore := r.records
	expired := r.manager.now >= r.deadline
	switch {
	case p.dropped || !r.isLatestFetch():
	case data.Loading && data.Results[0].Code == event.CodeNone && r.records == 0 && !expired:
		r.cursor++ // The partition has records, and is read again after the others.
	case !r.takeQuota(data.Results[0].Bytes()):
		r.throttled = true
	default:
		r.applyRead(it, asked, &data.Results[0])
	}
	r.reads++
	r.overdue = r.readTime >= maxReadTime && (r.records > 0 || data.Loading) && (expired || !r.wantsMoreRecords())

	if r.records == recordsBefore {
		p.returnBuffers(data.Held)
	} else {
		it.held = append(it.held, data.Held...)
		// Waiting for MinBytes must not withhold records from other members for longer than a lock would.
		r.deadline = min(r.deadline, r.manager.now+r.group.config.lockDuration())
	}
	if data.MemoryExhausted && r.records > 0 { // Nor may it hold the memory for which other fetches wait.
		r.deadline = min(r.deadline, r.manager.now)
	}
	p.wakeAll()
}

// takeQuota reports whether the client's quota allows bytes of records, and charges them if so. The I/O layer cannot
// decide that from the response, because records that it withheld would stay locked and lose a delivery.
func (r *request) takeQuota(bytes int) bool {
	return r.body.Quota == nil || bytes == 0 || r.body.Quota.Take(r.manager.now, bytes)
}

func (r *request) applyRead(it *item, asked *event.ShardFetchItem, data *event.FetchPartitionReply) {
	p := it.partition
	end := data.HighWatermark
	if asked.ReadCommitted {
		end = data.LastStable
	}

	switch {
	case data.Code == event.CodeOffsetOutOfRange:
		it.unsaved = true
		p.fitWindowToLog(asked.Offset, data)
	case data.Code != event.CodeNone && len(it.result.Acquired) == 0:
		it.result.Code = data.Code
	case data.Code == event.CodeNone && asked.Offset >= end:
		p.watch(asked.Offset)
	case len(data.Records) == 0:
		// The next batch does not fit, or an error follows records that the request has acquired and still delivers.
		it.next = noEnd
	default:
		it.unsaved = true
		next := r.acquire(it, asked.Offset, data)
		if next >= end { // Everything that is committed has been examined.
			p.watch(end)
		}
	}
}

// acquire locks records that were read from offset, adds their batches to the result, and returns the end of the
// batches that it examined.
func (r *request) acquire(it *item, offset int64, data *event.FetchPartitionReply) int64 {
	p := it.partition
	p.findRetries()
	aborted := newAbortFilter(data.Aborted)
	var examined batchTotals
	for _, piece := range data.Records {
		run := batchRun{piece: piece}
		for batch := range record.Batches([][]byte{piece}) {
			previousIncomplete := p.window.end() < offset // A limit has left some of its offsets undelivered.
			if examined.batches > 0 && (r.satisfied() || previousIncomplete) {
				return offset
			}
			examined.add(batch)
			p.batchBytes = examined.bytes / examined.batches
			p.batchOffsets = examined.offsets / examined.batches

			// Removed batches, markers and aborted batches have no records to deliver.
			p.window.skip(offset, batch.BaseOffset())
			offset = batch.NextOffset()
			aborted.advance(batch)
			if aborted.excludes(batch) || batch.Control() || batch.Count() == 0 {
				p.window.skip(batch.BaseOffset(), offset)
			}

			recordsBefore := r.records
			r.acquireBatch(it, batch)
			if r.records == recordsBefore {
				run.omit(batch)
				continue
			}
			it.result.Records = run.include(batch, it.result.Records)
			it.next = max(it.next, offset)
			r.bytes += int64(len(batch))
		}
	}
	return offset
}

// acquireBatch locks the available offsets of a batch, as far as the limits allow.
func (r *request) acquireBatch(it *item, batch record.Batch) {
	p := it.partition
	from := max(batch.BaseOffset(), it.next)
	to := min(batch.NextOffset(), max(p.windowLimit(), p.window.end()))
	for first, s := range p.window.between(from, to) {
		if s.state != available {
			continue
		}
		if !p.mayAcquire(first, s.status) {
			return
		}

		count := r.countToAcquire(p, first, s)
		limit, isolate := r.group.config.isolationLimit(s.deliveries, batch.NextOffset()-batch.BaseOffset())
		if isolate && r.records > 0 { // These records wait for a response that has no others.
			it.next = noEnd
			return
		}
		if isolate {
			r.manager.out.Hit("share/isolated")
			r.isolated = true
			count = min(count, limit)
		}
		r.lockOffsets(it, first, count, s.status)

		spanIncomplete := first+count < s.end
		atStrictLimit := r.body.Strict && r.satisfied()
		if r.isolated || spanIncomplete || atStrictLimit {
			return
		}
	}
}

// countToAcquire returns how many offsets of the available span s, which starts at first, the request may acquire.
// Only a strict request (KIP-1206) applies the record and lock limits within a batch.
func (r *request) countToAcquire(p *partition, first int64, s span) int64 {
	count := s.end - first
	if !r.body.Strict {
		return count
	}
	count = min(count, r.recordsLeft())
	if s.deliveries == 0 {
		count = min(count, p.locksLeft(first))
	}
	return count
}

// lockOffsets acquires count offsets from first, which all have the status before.
func (r *request) lockOffsets(it *item, first, count int64, before status) {
	if before.state != available {
		invariant.Violated("SG-11: offset %d of %s is acquired in state %d", first, it.result.TP, before.state)
	}
	deliveries := min(before.deliveries+1, maxDeliveries)
	it.partition.window.set(first, first+count, status{state: acquired, deliveries: deliveries, lock: r.lock})
	it.addAcquired(event.Acquired{First: first, Last: first + count - 1, Deliveries: int16(deliveries)})
	r.records += count
}

// addAcquired adds a range to the result, and merges it with the previous one if possible.
func (it *item) addAcquired(added event.Acquired) {
	ranges := it.result.Acquired
	if len(ranges) == 0 {
		it.result.Acquired = append(ranges, added)
		return
	}

	last := &ranges[len(ranges)-1]
	if added.First <= last.Last {
		invariant.Violated("SG-8: offset %d of %s is acquired after offset %d", added.First, it.result.TP, last.Last)
	}
	if added.First == last.Last+1 && added.Deliveries == last.Deliveries {
		last.Last = added.Last
	} else {
		it.result.Acquired = append(ranges, added)
	}
}

// batchTotals sums the sizes of batches.
type batchTotals struct{ batches, bytes, offsets int64 }

func (t *batchTotals) add(batch record.Batch) {
	t.batches++
	t.bytes += int64(len(batch))
	t.offsets += batch.NextOffset() - batch.BaseOffset()
}

// batchRun selects batches from one piece of a read, so that adjacent ones share a slice of the response. The caller
// passes each batch of the piece, in order, to omit or include.
type batchRun struct {
	piece      []byte
	start, end int // piece[start:end] holds the batches that have been included since the last omitted one
}

func (run *batchRun) omit(batch record.Batch) {
	run.end += len(batch)
	run.start = run.end
}

// include returns records with the batch added.
func (run *batchRun) include(batch record.Batch, records [][]byte) [][]byte {
	if run.start == run.end {
		records = append(records, nil)
	}
	run.end += len(batch)
	records[len(records)-1] = run.piece[run.start:run.end]
	return records
}

// abortFilter recognizes the batches of aborted transactions, as a read_committed consumer would.
type abortFilter struct {
	later []event.AbortedTxn // those that start after the current batch, by first offset
	open  map[int64]bool     // the producer IDs of those that have started and not ended
}

// newAbortFilter sorts list in place.
func newAbortFilter(list []event.AbortedTxn) abortFilter {
	slices.SortStableFunc(list, func(a, b event.AbortedTxn) int { return cmp.Compare(a.First, b.First) })
	return abortFilter{later: list, open: map[int64]bool{}}
}

// advance makes batch the current batch. It must be called for each batch, in order.
func (f *abortFilter) advance(batch record.Batch) {
	for len(f.later) > 0 && f.later[0].First < batch.NextOffset() {
		f.open[f.later[0].ProducerID] = true
		f.later = f.later[1:]
	}
	if batch.Control() {
		delete(f.open, batch.ProducerID())
	}
}

// excludes reports whether the current batch belongs to an aborted transaction.
func (f *abortFilter) excludes(batch record.Batch) bool {
	return batch.Transactional() && f.open[batch.ProducerID()]
}
