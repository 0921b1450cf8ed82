package tier

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// An upload takes no further segment once it has this many segments or bytes, so that a leader change or an error
// undoes little work.
const (
	maxUploadSegments = 64
	maxUploadBytes    = 64 << 20
)

// upload copies a range of the local log and writes the next manifest. It repeats the requests that fail (retry.go). If
// it stops, its objects are orphans for the next sweep, and a new upload starts over with new IDs.
//
//	read a block --> fill a data object --> put     ...     put the index     ...     list --> put the manifest
//	|<------------------------- for each segment ---------------------------->|
type upload struct {
	partition *Partition
	next, end int64 // offsets that remain to be read
	segments  []Segment
	bytes     int64            // size of all blocks so far
	blocks    []Block          // of the last segment, while it is incomplete
	part      *event.Buffer    // the data object being filled, or nil
	filled    int64            // bytes used in part
	written   map[string]int64 // sizes of the objects that no listing has confirmed yet, by key; lookups only
	pending   int              // puts in flight, plus one until the reading ends
	failing   int              // requests that have failed and are being repeated
	cautious  bool             // the previous task has failed, and no put has succeeded since
	disowned  uint64           // Manager.disowned when the upload began
	stopped   bool
	problem   string // why it stopped; "" if it is merely no longer wanted
	excused   bool   // problem delays the next task, but is not reported

	// Set by putManifest, except that putProducers chooses the ID.
	manifest *Manifest
	ref      event.ObjectRef
}

// uploadQueue shares the upload buffers and the rate limit among the uploads of a shard.
type uploadQueue struct {
	ready     []*upload        // can read their next block, if they have or get a buffer
	retries   []*uploadRequest // pause after a failure
	buffers   int              // number that uploads hold, at most uploadBuffers
	notBefore event.Time       // the earliest time for the next read

	pace      int64      // bytes per second
	paceUntil event.Time // the pace is not lowered before this time
}

// minPace is the lowest rate, in bytes per second, to which a shard's uploads are slowed.
const minPace = 16 << 20

// maxSpread limits the time over which the bytes of one put are sent. Without it, a low Config.CopyRate could make a
// put last longer than the store allows.
const maxSpread = event.Second

// duration returns how long the shard should take to upload size bytes. At full speed, copying, hashing and sending a
// segment would compete with produce requests for the processors, so uploads aim to finish what is due in one interval.
// The pace is kept for that long, because it would otherwise fall with the backlog.
func (q *uploadQueue) duration(m *Manager, size int64) event.Time {
	intervalMs := int64(max(m.cfg.Interval/event.Millisecond, 1))
	pace := max(m.stats.PendingBytes*1000/intervalMs, minPace)
	if pace >= q.pace || m.now >= q.paceUntil {
		q.pace = pace
		q.paceUntil = m.now + m.cfg.Interval
	}

	rate := q.pace
	if m.cfg.CopyRate != 0 {
		rate = min(rate, m.cfg.CopyRate)
	}
	return event.Time(size) * event.Second / event.Time(rate)
}

// spread returns event.ObjectRequest.Spread for a put of size bytes. The store sends them in the second half of it.
func (q *uploadQueue) spread(m *Manager, size int64) event.Time {
	return min(q.duration(m, size), maxSpread)
}

// first returns the index of the first ready upload that may read, and has or can get a buffer, or -1.
func (q *uploadQueue) first() int {
	return slices.IndexFunc(q.ready, func(u *upload) bool {
		return !u.awaitsStore() && (u.part != nil || q.buffers < uploadBuffers)
	})
}

// awaitsStore reports whether u must see a request succeed before it reads more. Otherwise a partition whose puts are
// refused would hold all buffers.
func (u *upload) awaitsStore() bool { return u.failing > 0 || u.cautious && u.pending > 1 }

// deadline returns when run has work.
func (q *uploadQueue) deadline(m *Manager) event.Time {
	if q.first() < 0 || m.cfg.Bulk.IsWaiting(flow.Uploads) {
		return event.Never
	}
	return q.notBefore
}

// run reads one block, which keeps the step short.
func (q *uploadQueue) run(m *Manager) {
	if m.now < q.deadline(m) {
		return
	}
	allowed := m.cfg.Bulk.Acquire(m.now, flow.Uploads, m.cfg.BlockBytes)
	if allowed == 0 {
		return
	}
	i := q.first()
	u := q.ready[i]
	q.ready = slices.Delete(q.ready, i, i+1)
	u.readBlock()
}

// uploadEnd returns the offset up to which records are due for upload: the sealed segments that have reached the copy
// lag, and all that local retention would delete (TS-1).
func (p *Partition) uploadEnd(local *Local) int64 {
	limits := &p.limits.Tier
	nextIsDeleted := p.state.Active && local.Start > p.state.End
	disabled := limits.CopyDisabled
	if mutant.Enabled(mutant.TierCopiesWhenDisabled) {
		disabled = false
	}
	if !limits.Enabled || disabled || nextIsDeleted {
		return 0
	}

	stable := local.Stable
	if mutant.Enabled(mutant.TierUploadsUnstable) {
		stable = local.Committed
	}
	expired, _ := local.Log.RetentionStart(p.localRetention(), stable, p.manager.reached, p.manager.now)
	sealed := local.Log.Segments()[local.Log.Find(stable)].Base
	if limits.LagBytes != 0 && limits.LagMs != 0 {
		lag := log.Retention{Bytes: limits.LagBytes, Ms: limits.LagMs}
		sealed = min(sealed, local.Log.FirstRetained(lag, stable, p.manager.reached, p.manager.now))
	}
	return min(max(sealed, expired), stable)
}

// pendingBytes returns the size of the records that are due for upload.
func (p *Partition) pendingBytes(local *Local) int64 {
	return local.Log.BytesBetween(p.state.End, p.uploadEnd(local))
}

// nextID returns an ID that no object of the partition has had, because each leader epoch has one Partition (TS-11).
func (p *Partition) nextID() event.ObjectID {
	p.sequence++
	return event.ObjectID{Epoch: p.epoch, Sequence: p.sequence}
}

// beginUpload is the task that uploads the records below end, if there are any, and writes the next manifest.
func (p *Partition) beginUpload(end int64) {
	if p.proposal != nil || p.uploaded != nil {
		invariant.Violated("TS-8: %s starts an upload at offset %d while the next state is undecided",
			p.tp, p.state.End)
	}
	u := &upload{
		partition: p, next: p.state.End, end: end, written: map[string]int64{}, pending: 1,
		cautious: p.taskProblem != "", disowned: p.manager.disowned,
	}
	u.proceed()
}

// proceed queues the next read, or ends the reading.
func (u *upload) proceed() {
	m := u.partition.manager
	withinSegment := len(u.blocks) > 0
	belowLimits := len(u.segments) < maxUploadSegments && u.bytes < maxUploadBytes
	if u.next < u.end && (withinSegment || belowLimits) {
		u.stopIfUnwanted()
		if !u.stopped {
			m.uploads.ready = append(m.uploads.ready, u)
			return
		}
	}

	if u.part != nil {
		m.uploads.releaseBuffer(m, u.part)
		u.part = nil
	}
	u.putProducers()
	u.complete()
}

// takeBuffer returns a buffer for a data object. One of the uploadBuffers must be free.
func (q *uploadQueue) takeBuffer(m *Manager) *event.Buffer {
	if q.buffers < 0 || q.buffers >= uploadBuffers {
		invariant.Violated("TS-10: an upload takes a buffer while %d of %d are in use", q.buffers, uploadBuffers)
	}
	q.buffers++
	return m.alloc(m.partBytes)
}

func (q *uploadQueue) releaseBuffer(m *Manager, buffer *event.Buffer) {
	m.out.Drop(buffer)
	q.buffers--
}

// stopIfUnwanted stops the upload for good if its partition can no longer use the result. It must precede each write.
func (u *upload) stopIfUnwanted() {
	p := u.partition
	// What the upload has written may be in another store if the prefix has had another owner, or none, since it began.
	lostPrefix := p.manager.disowned != u.disowned
	if mutant.Enabled(mutant.TierCheckStopsUploads) {
		lostPrefix = !p.manager.owned
	}
	if p.closed || !p.limits.Tier.Enabled || lostPrefix || p.manifest == nil {
		u.stopped = true
	}
}

// fail stops the upload. Only the first cause is kept.
func (u *upload) fail(problem string) {
	if !u.stopped {
		u.stopped = true
		u.problem = problem
	}
}

// failMissing stops an upload because the store lacks one of its objects. The first time, the leader only tries again:
// it may be deposed without knowing it, and each successor begins by deleting the unfinished uploads of earlier epochs.
func (u *upload) failMissing(problem string) {
	if !u.partition.missedObject {
		u.partition.missedObject = true
		u.excused = !u.stopped
	}
	u.fail(problem)
}

// readBlock reads the next block from the local log, adds it, and proceeds.
func (u *upload) readBlock() {
	p := u.partition
	m := p.manager
	u.stopIfUnwanted()
	if u.stopped {
		u.proceed()
		return
	}
	if u.part == nil {
		u.part = m.uploads.takeBuffer(m)
		u.filled = 0
	}

	local := p.replica.Local().Log
	segmentEnd := min(local.Segments()[local.Find(u.next)].End, u.end)
	p.replica.Read(u.next, segmentEnd, m.cfg.BlockBytes, func(batches [][]byte, aborted producer.Aborted) {
		u.stopIfUnwanted()
		if u.next < p.state.Start { // the records were deleted during the upload
			u.stopped = true
		}
		if !u.stopped {
			added := u.addBlock(batches, aborted)
			if added && u.next >= segmentEnd {
				u.endSegment()
			}
		}
		u.proceed()
	}, m.out)
}

// addBlock copies batches into the data object, and reports whether it did. If they do not fit, it sends the object,
// and they are read again.
func (u *upload) addBlock(batches [][]byte, aborted producer.Aborted) bool {
	m := u.partition.manager
	if mutant.Enabled(mutant.TierAbortedOmitted) {
		aborted = nil
	}
	block, contiguous := describeBlock(u.next, batches, aborted)
	if !contiguous {
		u.fail(fmt.Sprintf("offset %d cannot be read from the local log for upload: check the partition for damage",
			u.next))
		return false
	}

	if u.filled+block.Length() > int64(len(u.part.Bytes)) {
		if u.filled > 0 {
			u.putPart()
			return false
		}
		// The block is larger than a buffer, so it gets a data object of its own size.
		m.out.Drop(u.part)
		u.part = m.alloc(block.Length())
	}
	data := u.part.Bytes[u.filled:u.filled]
	for _, piece := range batches {
		data = append(data, piece...)
	}
	data = appendAborted(data, aborted)

	if len(u.blocks) == 0 {
		u.segments = append(u.segments, Segment{
			Index: event.ObjectRef{ID: u.partition.nextID()}, Base: u.next, MaxTimestamp: -1, Uploaded: m.date,
		})
	}
	s := u.lastSegment()
	s.End = block.End
	s.Size += int64(block.Size)
	s.MaxTimestamp = max(s.MaxTimestamp, block.MaxTimestamp)

	block.Part = s.Parts
	block.Pos = int32(u.filled)
	block.Checksum = record.Checksum(data)
	u.blocks = append(u.blocks, block)
	u.next = block.End
	u.bytes += block.Length()
	u.filled += block.Length()

	// A read that started late may make up for at most pollInterval.
	m.out.Touch(int(block.Length() / event.BlockSize))
	duration := m.uploads.duration(m, block.Length())
	m.uploads.notBefore = max(m.uploads.notBefore, m.now-pollInterval) + duration
	m.cfg.Bulk.Spend(flow.Uploads, block.Length())
	m.cfg.Bulk.Count(block.Length(), block.Length())

	// A put cannot be slowed down once it has begun, so a data object is smaller on a slow link.
	bandwidth := m.cfg.Bulk.Traffic(m.now).Bandwidth
	if u.filled+m.cfg.BlockBytes > m.partBytes || bandwidth > 0 && u.filled >= bandwidth/8 {
		u.putPart()
	}
	return true
}

// describeBlock returns the index entry for batches, without its position and checksum. contiguous is false unless
// they start at the offset from, and have no gaps.
func describeBlock(from int64, batches [][]byte, aborted producer.Aborted) (block Block, contiguous bool) {
	block = Block{End: from, MaxTimestamp: -1, Aborted: int32(len(aborted))}
	for batch := range record.Batches(batches) {
		if block.End < batch.BaseOffset() || block.End >= batch.NextOffset() {
			return block, false
		}
		block.End = batch.NextOffset()
		block.Size += int32(len(batch))
		block.MaxTimestamp = max(block.MaxTimestamp, batch.MaxTimestamp())
	}
	return block, len(batches) > 0
}

func (u *upload) lastSegment() *Segment { return &u.segments[len(u.segments)-1] }

// putPart sends the data object that is being filled. Its buffer stays in use until the put completes.
func (u *upload) putPart() {
	m := u.partition.manager
	s := u.lastSegment()
	key := DataKey(u.partition.remote, s.Index.ID, s.Parts)
	s.Parts++

	part := u.part
	u.part = nil
	m.stats.LentBuffers++
	u.put(key, part.Bytes[:u.filled], func() {
		m.stats.LentBuffers--
		m.uploads.releaseBuffer(m, part)
	})
}

// endSegment sends the last data object of a segment, and its index.
func (u *upload) endSegment() {
	if u.part != nil {
		u.putPart()
	}
	s := u.lastSegment()
	index := encodeIndex(u.blocks)
	s.Index = RefTo(s.Index.ID, index)
	u.blocks = nil

	if invariant.Expensive {
		if _, err := s.DecodeIndex(index); err != nil {
			invariant.Violated("TS-9: the new index of offsets [%d, %d) of %s is invalid: %v",
				s.Base, s.End, u.partition.tp, err)
		}
	}
	u.put(IndexKey(u.partition.remote, s.Index.ID), index, func() {})
}

// put writes a data object, an index or a producer snapshot. It calls release once data is no longer needed.
func (u *upload) put(key string, data []byte, release func()) {
	m := u.partition.manager
	u.written[key] = int64(len(data))
	u.pending++

	spread := m.uploads.spread(m, int64(len(data)))
	put := &event.ObjectRequest{Op: event.ObjectPut, Key: key, Data: data, Spread: spread}
	u.send(put, func(result *event.ObjectResult) {
		release()
		if result.Error != "" {
			u.fail(result.Error)
		}
		u.cautious = false
		u.complete()
	})
}

// complete counts one operation as done, and starts the verification after the last.
func (u *upload) complete() {
	u.pending--
	if u.pending > 0 {
		return
	}
	if mutant.Enabled(mutant.TierUploadUnverified) {
		clear(u.written)
	}
	if len(u.segments) == 0 {
		u.verify(stem(u.partition.remote, u.ref.ID))
		return
	}
	u.verify(stem(u.partition.remote, u.segments[0].Index.ID))
}

// verify lists the keys that follow after, until it has seen every object of the upload with its size. The store has
// checked their content on arrival.
func (u *upload) verify(after string) {
	p := u.partition
	m := p.manager
	u.stopIfUnwanted()
	if u.stopped {
		u.abandon()
		return
	}
	if len(u.written) == 0 {
		u.putManifest()
		return
	}

	list := &event.ObjectRequest{
		Op: event.ObjectList, Key: PartitionPrefix(p.remote), After: after, Limit: m.cfg.PageKeys,
	}
	u.send(list, func(result *event.ObjectResult) {
		for _, object := range result.Objects {
			after = object.Key
			if u.written[object.Key] == object.Size {
				delete(u.written, object.Key)
			}
		}

		lastPage := len(result.Objects) < list.Limit
		if result.Error != "" {
			u.fail(result.Error)
		} else if lastPage && len(u.written) > 0 {
			m.out.Hit("tier/upload-incomplete")
			u.failMissing(fmt.Sprintf("the store acknowledged %d objects under %s that it then did not list with "+
				"their sizes: check the store", len(u.written), list.Key))
		}
		u.verify(after)
	})
}

// putManifest writes the next manifest.
func (u *upload) putManifest() {
	p := u.partition
	m := p.manager
	if u.pending != 0 || len(u.blocks) > 0 {
		invariant.Violated("TS-9: %s writes a manifest with %d puts in flight and %d blocks that no index lists",
			p.tp, u.pending, len(u.blocks))
	}
	u.manifest = p.nextManifest(u.segments)
	data := u.manifest.Encode()
	u.ref = RefTo(u.ref.ID, data)
	m.out.Touch(len(data) / event.BlockSize)

	put := &event.ObjectRequest{Op: event.ObjectPut, Key: ManifestKey(p.remote, u.ref.ID), Data: data}
	u.send(put, func(result *event.ObjectResult) {
		if result.Error != "" {
			u.fail(result.Error)
			u.abandon()
			return
		}
		u.verifyManifest(put.Key, data)
	})
}

// verifyManifest reads the new manifest back, because all older records depend on it. It then ends the task.
func (u *upload) verifyManifest(key string, written []byte) {
	p := u.partition
	get := &event.ObjectRequest{Op: event.ObjectGet, Key: key, Data: make([]byte, len(written))}
	u.send(get, func(result *event.ObjectResult) {
		switch {
		case result.NotFound:
			u.failMissing(result.Error)
		case result.Error != "":
			u.fail(result.Error)
		case !slices.Equal(get.Data[:result.N], written):
			u.fail("object " + key + " differs from what was just written: check the store")
		}
		u.stopIfUnwanted()
		if u.stopped {
			u.abandon()
			return
		}

		p.manager.out.Hit("tier/uploaded")
		p.uploaded = u
		p.endTask("")
	})
}

// abandon ends the task of a stopped upload, and leaves its objects to a sweep.
func (u *upload) abandon() {
	p := u.partition
	p.manager.out.Hit("tier/upload-abandoned")
	p.sweep.restart()
	p.endTask(u.problem)
	if u.excused {
		p.taskProblem = ""
	}
}

// nextManifest returns the committed manifest without its deleted segments, and with added.
func (p *Partition) nextManifest(added []Segment) *Manifest {
	next := &Manifest{
		Topic: p.name, Partitions: p.partitions, Configs: p.configs, Written: p.manager.date, Start: p.state.Start,
		Segments: slices.Concat(p.manifest.Segments, added),
	}
	for i := range added { // The date can step back when the broker reads the other clocks.
		next.Written = max(next.Written, added[i].Uploaded)
	}
	next.Segments = next.Segments[next.find(next.Start):]
	if len(next.Segments) == 0 {
		return next
	}

	if next.Start < p.manifest.End() {
		next.addEpochs(p.manifest.Epochs, next.Start)
	}
	if len(added) > 0 {
		next.addEpochs(p.replica.Local().Log.Epochs(), max(added[0].Base, next.Start))
	}
	return next
}

// addEpochs appends those of epochs that are new to m and have records between the offset from and the end of m.
func (m *Manifest) addEpochs(epochs []log.EpochEntry, from int64) {
	for i, e := range epochs {
		ended := i+1 < len(epochs) && epochs[i+1].Start <= from
		if !ended && e.Start < m.End() && e.Epoch > m.LastEpoch() {
			m.Epochs = append(m.Epochs, log.EpochEntry{Epoch: e.Epoch, Start: max(e.Start, from)})
		}
	}
}
