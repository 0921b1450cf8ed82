package tier

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
)

// An upload takes no further segment once it has this many segments or bytes, so that a leader change or an error
// undoes little work.
const (
	maxUploadSegments = 64
	maxUploadBytes    = 64 << 20
)

// upload copies a range of the local log and writes the next manifest. If any step fails, its objects are orphans for
// the next sweep, and a new upload starts over with new IDs.
//
//	read a block --> fill a data object --> put     ...     put the index     ...     list --> put the manifest
//	|<------------------------- for each segment ---------------------------->|
type upload struct {
	p         *Partition
	next, end int64 // offsets that remain to be read
	segments  []Segment
	bytes     int64
	blocks    []Block       // of the last segment, while it is incomplete
	part      *event.Buffer // the data object being filled, or nil
	filled    int64
	written   map[string]int64 // sizes by key; lookups only
	pending   int              // reads and puts in flight, plus one until all have started
	stopped   bool
	problem   string

	manifest *Manifest
	ref      event.ObjectRef
}

// uploadQueue shares the upload buffers and the rate limit among the uploads of a shard.
type uploadQueue struct {
	ready     []*upload // can read their next block, if they have or get a buffer
	buffers   int       // in use
	notBefore event.Time

	pace      int64 // bytes per second
	paceUntil event.Time
}

// minPace is the lowest rate, in bytes per second, to which a shard's uploads are slowed.
const minPace = 16 << 20

// maxSpread keeps a put far below the timeouts of stores, however low the limit on the rate is.
const maxSpread = event.Second

// duration returns how long the shard should take to upload size bytes. At full speed, copying, hashing and sending a
// segment would compete with produce requests for the processors, so uploads aim to finish what is due in one interval.
// The pace is kept for that long, because it would otherwise fall with the backlog.
func (q *uploadQueue) duration(m *Manager, size int64) event.Time {
	pace := max(m.stats.PendingBytes*1000/int64(max(m.cfg.Interval/event.Millisecond, 1)), minPace)
	if pace >= q.pace || m.now >= q.paceUntil {
		q.pace, q.paceUntil = pace, m.now+m.cfg.Interval
	}
	return event.Time(size) * event.Second / event.Time(min(q.pace, cmp.Or(m.cfg.CopyRate, q.pace)))
}

func (q *uploadQueue) first() int {
	return slices.IndexFunc(q.ready, func(u *upload) bool { return u.part != nil || q.buffers < uploadBuffers })
}

func (q *uploadQueue) deadline() event.Time {
	if q.first() < 0 {
		return event.Never
	}
	return q.notBefore
}

// run reads one block, which keeps the step short.
func (q *uploadQueue) run(m *Manager) {
	if i := q.first(); i >= 0 && m.now >= q.notBefore {
		u := q.ready[i]
		q.ready = slices.Delete(q.ready, i, i+1)
		u.readBlock()
	}
}

// uploadEnd returns the offset up to which records are due for upload: the sealed segments that have reached the copy
// lag, and all that local retention would delete (TS-1).
func (p *Partition) uploadEnd(local *Local) int64 {
	if !p.limits.Tier.Enabled || p.limits.Tier.CopyDisabled || p.state.Active && local.Start > p.state.End {
		return 0
	}
	stable := local.Stable
	if mutant.Enabled(mutant.TierUploadsUnstable) {
		stable = local.Committed
	}
	expired, _ := local.Log.RetentionStart(p.localRetention(), stable, p.m.wall)
	sealed := local.Log.Segments()[local.Log.Find(stable)].Base
	if t := &p.limits.Tier; t.LagBytes != 0 && t.LagMs != 0 {
		sealed = min(sealed, local.Log.FirstRetained(log.Retention{Bytes: t.LagBytes, Ms: t.LagMs}, stable, p.m.wall))
	}
	return min(max(sealed, expired), stable)
}

func (p *Partition) pendingBytes(local *Local) int64 {
	return local.Log.BytesBetween(p.state.End, p.uploadEnd(local))
}

func (p *Partition) nextID() event.ObjectID {
	p.sequence++
	return event.ObjectID{Epoch: p.epoch, Sequence: p.sequence}
}

func (p *Partition) beginUpload(end int64) {
	u := &upload{p: p, next: p.state.End, end: end, written: map[string]int64{}, pending: 1}
	u.proceed()
}

// proceed queues the next read, or ends the reading.
func (u *upload) proceed() {
	more := len(u.blocks) > 0 || len(u.segments) < maxUploadSegments && u.bytes < maxUploadBytes
	if q := &u.p.m.uploads; u.next < u.end && more && !u.isStopped() {
		q.ready = append(q.ready, u)
		return
	}
	if u.part != nil {
		u.p.m.out.Drop(u.part)
		u.part, u.p.m.uploads.buffers = nil, u.p.m.uploads.buffers-1
	}
	u.complete()
}

// isStopped reports whether the upload has failed or is no longer wanted.
func (u *upload) isStopped() bool {
	p := u.p
	u.stopped = u.stopped || p.closed || !p.limits.Tier.Enabled || !p.m.owned || p.manifest == nil
	return u.stopped
}

func (u *upload) fail(problem string) {
	if !u.stopped {
		u.stopped, u.problem = true, problem
	}
}

func (u *upload) readBlock() {
	p, m := u.p, u.p.m
	if u.isStopped() {
		u.proceed()
		return
	}
	if u.part == nil {
		u.part, u.filled, m.uploads.buffers = m.alloc(m.partBytes), 0, m.uploads.buffers+1
	}
	l := p.replica.Local().Log
	to := min(l.Segments()[l.Find(u.next)].End, u.end)
	p.replica.Read(u.next, to, m.cfg.BlockBytes, func(batches [][]byte, aborted producer.Aborted) {
		if u.next < p.state.Start { // deleted meanwhile
			u.stopped = true
		} else if !u.isStopped() && u.addBlock(batches, aborted) && u.next >= to {
			u.endSegment()
		}
		u.proceed()
	}, m.out)
}

// addBlock copies batches into the data object. If they do not fit, it sends the object and returns false, and they
// are read again.
func (u *upload) addBlock(batches [][]byte, aborted producer.Aborted) bool {
	m := u.p.m
	if mutant.Enabled(mutant.TierAbortedOmitted) {
		aborted = nil
	}
	b := Block{End: u.next, MaxTimestamp: -1, Pos: int32(u.filled), Aborted: int32(len(aborted))}
	contiguous := len(batches) > 0
	for batch := range record.Batches(batches) {
		contiguous = contiguous && batch.BaseOffset() <= b.End && b.End < batch.NextOffset()
		b.End, b.Size = batch.NextOffset(), b.Size+int32(len(batch))
		b.MaxTimestamp = max(b.MaxTimestamp, batch.MaxTimestamp())
	}
	switch {
	case !contiguous:
		u.fail(fmt.Sprintf("offset %d cannot be read from the local log for upload: check the partition for damage",
			u.next))
		return false
	case u.filled+b.Length() <= int64(len(u.part.Bytes)):
	case u.filled > 0:
		u.putPart()
		return false
	default:
		m.out.Drop(u.part)
		u.part = m.alloc(b.Length())
	}
	data := u.part.Bytes[u.filled:u.filled]
	for _, piece := range batches {
		data = append(data, piece...)
	}
	if len(u.blocks) == 0 {
		u.segments = append(u.segments, Segment{
			Index: event.ObjectRef{ID: u.p.nextID()}, Base: u.next, MaxTimestamp: -1, Uploaded: m.wall,
		})
	}
	s := &u.segments[len(u.segments)-1]
	b.Part, b.Checksum = s.Parts, record.Checksum(appendAborted(data, aborted))
	s.End, s.Size, s.MaxTimestamp = b.End, s.Size+int64(b.Size), max(s.MaxTimestamp, b.MaxTimestamp)
	u.blocks, u.next, u.bytes, u.filled = append(u.blocks, b), b.End, u.bytes+b.Length(), u.filled+b.Length()
	m.out.Touch(int(b.Length() / event.BlockSize))
	m.uploads.notBefore = max(m.uploads.notBefore, m.now-pollInterval) + m.uploads.duration(m, b.Length())
	if u.filled+m.cfg.BlockBytes > m.partBytes {
		u.putPart()
	}
	return true
}

func (u *upload) putPart() {
	m, s, part := u.p.m, &u.segments[len(u.segments)-1], u.part
	u.part, s.Parts, m.stats.LentBuffers = nil, s.Parts+1, m.stats.LentBuffers+1
	u.put(DataKey(u.p.tp, s.Index.ID, s.Parts-1), part.Bytes[:u.filled], func() {
		m.out.Drop(part)
		m.uploads.buffers, m.stats.LentBuffers = m.uploads.buffers-1, m.stats.LentBuffers-1
	})
}

func (u *upload) endSegment() {
	if u.part != nil {
		u.putPart()
	}
	s, index := &u.segments[len(u.segments)-1], encodeIndex(u.blocks)
	s.Index, u.blocks = RefTo(s.Index.ID, index), nil
	u.put(IndexKey(u.p.tp, s.Index.ID), index, func() {})
}

func (u *upload) put(key string, data []byte, release func()) {
	u.written[key], u.pending = int64(len(data)), u.pending+1
	m := u.p.m
	put := &event.ObjectRequest{Op: event.ObjectPut, Key: key, Data: data}
	put.Spread = min(m.uploads.duration(m, int64(len(data))), maxSpread)
	m.send(put, func(r *event.ObjectResult) {
		release()
		if r.Error != "" {
			u.fail(r.Error)
		}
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
		u.verify("")
		return
	}
	u.verify(stem(u.p.tp, u.segments[0].Index.ID))
}

// verify lists the keys that follow after, until it has seen every object of the upload with its size. The store has
// checked their content on arrival.
func (u *upload) verify(after string) {
	p := u.p
	switch {
	case u.isStopped():
		u.abandon()
		return
	case len(u.written) == 0:
		u.putManifest()
		return
	}
	list := &event.ObjectRequest{
		Op: event.ObjectList, Key: PartitionPrefix(p.tp), After: after, Limit: p.m.cfg.PageKeys,
	}
	p.m.send(list, func(r *event.ObjectResult) {
		for _, o := range r.Objects {
			after = o.Key
			if u.written[o.Key] == o.Size {
				delete(u.written, o.Key)
			}
		}
		if r.Error != "" {
			u.fail(r.Error)
		} else if len(r.Objects) < list.Limit && len(u.written) > 0 {
			p.m.out.Hit("tier/upload-incomplete")
			u.fail(fmt.Sprintf("the store acknowledged %d objects under %s that it then did not list with their "+
				"sizes: check the store", len(u.written), list.Key))
		}
		u.verify(after)
	})
}

// putManifest writes the next manifest and reads it back, because all older records depend on it.
func (u *upload) putManifest() {
	p := u.p
	u.manifest = p.nextManifest(u.segments)
	data := u.manifest.Encode()
	u.ref = RefTo(p.nextID(), data)
	key := ManifestKey(p.tp, u.ref.ID)
	p.m.out.Touch(len(data) / event.BlockSize)
	p.m.send(&event.ObjectRequest{Op: event.ObjectPut, Key: key, Data: data}, func(r *event.ObjectResult) {
		if r.Error != "" {
			u.fail(r.Error)
			u.abandon()
			return
		}
		stored := make([]byte, len(data))
		p.m.send(&event.ObjectRequest{Op: event.ObjectGet, Key: key, Data: stored}, func(r *event.ObjectResult) {
			if r.Error != "" {
				u.fail(r.Error)
			} else if !slices.Equal(stored[:r.N], data) {
				u.fail("object " + key + " differs from what was just written: check the store")
			}
			if u.isStopped() {
				u.abandon()
				return
			}
			p.m.out.Hit("tier/uploaded")
			p.uploaded = u
			p.endTask("")
		})
	})
}

func (u *upload) abandon() {
	u.p.m.out.Hit("tier/upload-abandoned")
	u.p.sweep.restart()
	u.p.endTask(u.problem)
}

// nextManifest returns the committed manifest without its deleted segments, and with added.
func (p *Partition) nextManifest(added []Segment) *Manifest {
	m := &Manifest{
		Topic: p.name, Partitions: p.partitions, Configs: p.configs, Written: p.m.wall, Start: p.state.Start,
		Segments: slices.Concat(p.manifest.Segments, added),
	}
	m.Segments = m.Segments[m.find(m.Start):]
	if len(m.Segments) == 0 {
		return m
	}
	add := func(epochs []log.EpochEntry, from int64) {
		for i, e := range epochs {
			ended := i+1 < len(epochs) && epochs[i+1].Start <= from
			if !ended && e.Start < m.End() && e.Epoch > m.LastEpoch() {
				m.Epochs = append(m.Epochs, log.EpochEntry{Epoch: e.Epoch, Start: max(e.Start, from)})
			}
		}
	}
	if m.Start < p.manifest.End() {
		add(p.manifest.Epochs, m.Start)
	}
	if len(added) > 0 {
		add(p.replica.Local().Log.Epochs(), max(added[0].Base, m.Start))
	}
	return m
}
