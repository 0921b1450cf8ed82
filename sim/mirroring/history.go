package mirroring

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// entry is a record or a transaction marker, in a form that is the same in both clusters.
type entry struct {
	offset, timestamp int64
	key, headers      string
	value             uint32 // a checksum
	tombstone         bool
	producer          int64 // of a transaction, or -1
	marker, commit    bool
}

// entries returns the records of a batch, from the given offset.
func entries(b record.Batch, from int64) (list []entry) {
	m, isMarker := b.Marker()
	_ = b.WalkStored(workload.RecordsOf(b), func(r *record.Record) error { // a malformed record then counts as missing
		e := entry{
			offset: b.BaseOffset() + int64(r.Index), timestamp: b.BaseTimestamp() + r.TimestampDelta,
			key: string(r.Key), value: record.Checksum(r.Value), tombstone: r.Value == nil,
			producer: -1, marker: isMarker, commit: m.Commit,
		}
		if b.LogAppendTime() {
			e.timestamp = b.MaxTimestamp()
		}
		if b.Transactional() {
			e.producer = b.ProducerID() & (1<<48 - 1) // a mirror changes the upper bits
		}
		for key, value := range r.Headers() {
			e.headers += fmt.Sprintf("%q=%08x ", key, record.Checksum(value))
		}
		if e.offset >= from {
			list = append(list, e)
		}
		return nil
	})
	return list
}

// history records what the source's leaders have committed. Its maps are never iterated.
type history struct {
	world.NopObserver
	appended map[appendedBatch]record.Batch
	logs     map[event.TP]*committedLog
}

type appendedBatch struct {
	tp    event.TP
	epoch int32
	base  int64
}

// committedLog is the history of one partition.
type committedLog struct {
	branches  []*branch // the current one is last; a leader that lacks committed records starts another
	epoch     int32     // of the newest leader
	deleted   int64     // the highest log start offset of any leader
	compacted bool      // at some time
}

// branch is what the leaders from one epoch on have committed. An entry's offset is its index.
type branch struct {
	firstEpoch int32
	entries    []entry
	epochs     []int32 // of the entries
}

func newHistory() *history {
	return &history{appended: map[appendedBatch]record.Batch{}, logs: map[event.TP]*committedLog{}}
}

func (h *history) log(tp event.TP) *committedLog {
	if h.logs[tp] == nil {
		h.logs[tp] = &committedLog{branches: []*branch{{}}}
	}
	return h.logs[tp]
}

// Appending implements event.Observer. It ignores the compacted batches that followers append.
func (h *history) Appending(tp event.TP, batch []byte) {
	if b := record.Batch(batch); b.Count() > b.LastOffsetDelta() {
		h.appended[appendedBatch{tp, b.LeaderEpoch(), b.BaseOffset()}] = slices.Clone(b)
	}
}

func (h *history) onStepped(w *world.World, node int) {
	for held := range w.Replicas(node) {
		if held.Replica.Role() == replica.Leader && !metadata.InternalTopic(held.Replica.Assignment().Name) {
			h.observeLeader(&held)
		}
	}
}

func (h *history) observeLeader(held *shard.ReplicaView) {
	l, a := h.log(held.TP), held.Replica.Assignment()
	l.deleted = max(l.deleted, held.LogStart())
	l.compacted = l.compacted || a.Limits.Compacted
	if a.LeaderEpoch > l.epoch {
		l.epoch = a.LeaderEpoch
		l.forkUnlessIn(held.Log)
	}
	b := l.branchOf(a.LeaderEpoch)
	for b.end() < held.Replica.HighWatermark() {
		epoch := epochAt(held.Log, b.end())
		list := h.appended[appendedBatch{held.TP, epoch, b.end()}]
		if list == nil {
			return
		}
		b.entries = append(b.entries, entries(list, 0)...)
		b.epochs = append(b.epochs, slices.Repeat([]int32{epoch}, int(list.Count()))...)
	}
}

// forkUnlessIn starts a new branch if the log of a new leader lacks part of the current one.
func (l *committedLog) forkUnlessIn(leader *log.Log) {
	b := l.current()
	shared := min(b.end(), leader.End())
	for shared > leader.Start() && epochAt(leader, shared-1) != b.epochs[shared-1] {
		shared--
	}
	if shared < b.end() {
		l.branches = append(l.branches,
			&branch{l.epoch, slices.Clone(b.entries[:shared]), slices.Clone(b.epochs[:shared])})
	}
}

// epochAt returns the leader epoch of an offset of l, or -1.
func epochAt(l *log.Log, offset int64) int32 {
	for _, e := range slices.Backward(l.Epochs()) {
		if e.Start <= offset {
			return e.Epoch
		}
	}
	return -1
}

// branchOf returns the branch of a leader. A deposed one may still extend an abandoned branch.
func (l *committedLog) branchOf(epoch int32) *branch {
	at := len(l.branches) - 1
	for at > 0 && l.branches[at].firstEpoch > epoch {
		at--
	}
	return l.branches[at]
}

func (l *committedLog) current() *branch { return l.branches[len(l.branches)-1] }

func (l *committedLog) forked() bool { return len(l.branches) > 1 }

func (b *branch) end() int64 { return int64(len(b.entries)) }

// sourceLog returns the history of the partition that the target's topic copies, or nil.
func (r *run) sourceLog(at place) *committedLog {
	if im := r.target.LatestImage(); im != nil && im.TopicNamed(at.topic) != nil {
		origin, _ := im.Origin(at.topic)
		return r.history.log(event.TP{Topic: origin.Topic, Partition: at.partition})
	}
	return nil
}
