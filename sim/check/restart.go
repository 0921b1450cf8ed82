package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// restartChecker compares what successive incarnations of a node recover. Data that one recovery found must survive
// unless the next reports it as damaged (repeatable-recovery, WAL10). Data it did not find must never reappear unless a
// client sent it again (no-resurrection).
type restartChecker struct {
	seen    map[fingerprint]uint64 // event number of each batch's latest arrival; never iterated
	last    *recoveredState        // from the last completed recovery; nil before the first
	current *recoveredState        // from the recovery in progress
	// deleting has the topics in the DeleteTopics requests since the last completed recovery. A crash may follow the
	// commit of such a deletion before any image shows it.
	deleting []event.MetadataTopic
	ledger   deletions
}

// deletions is what the ledger knows of the topic of a partition.
type deletions func(event.TP) (deletedNow, deletedOnce bool)

// deletionsIn returns the deletions that l has seen. A topic in the trash counts as deleted.
func deletionsIn(l *ledger.Ledger) deletions {
	return func(tp event.TP) (deletedNow, deletedOnce bool) {
		p := l.Partition(tp)
		deletedOnce = p != nil && p.Deleted
		return deletedOnce && l.Image().Topic(tp.Topic) == nil, deletedOnce
	}
}

// fingerprint identifies a batch by the bytes that the leader does not overwrite.
type fingerprint struct {
	checksum uint64 // wider than needed, because a map key without padding is hashed faster
	size     int
}

func fingerprintOf(b []byte) fingerprint {
	if len(b) > record.HeaderSize && record.Batch(b).Codec() != record.CodecNone { // the broker may change the codec
		b = slices.Concat(b[:record.HeaderSize], ledger.RecordsOf(b))
	}
	return fingerprint{uint64(record.Checksum(b[stampedBytes:])), len(b)}
}

// recoveredState is the result of one recovery. A damaged log keeps its last intact state, so a later recovery that
// no longer reports the damage must serve all of it.
type recoveredState struct {
	bootEvent uint64 // event number of the boot; later arrivals may extend the logs
	logs      []recoveredLog
	halted    bool
	deleting  int // number of the requests in restartChecker.deleting that preceded the boot
}

type recoveredLog struct {
	logContent
	bootEvent uint64
}

// find returns the recovered log of tp, or an empty log.
func (f *recoveredState) find(tp event.TP) *recoveredLog {
	for i := range f.logs {
		if f.logs[i].tp == tp {
			return &f.logs[i]
		}
	}
	return &recoveredLog{logContent: logContent{tp: tp}, bootEvent: f.bootEvent}
}

// onProduce records the arrival of a request's batches.
func (l *restartChecker) onProduce(eventNum uint64, req *event.Produce) {
	for i := range req.Partitions {
		l.onBatch(eventNum, req.Partitions[i].Batch)
	}
}

// onDelete records a request to delete topics, with their IDs. A topic that was undeleted under another name still has
// its old one in the last recovery.
func (l *restartChecker) onDelete(cl *cluster.Cluster, req *event.DeleteTopics) {
	im := cl.Ledger().Image()
	for _, t := range req.Topics {
		if im != nil && im.TopicNamed(t.Name) != nil {
			t.ID = im.TopicNamed(t.Name).ID
			if l.last != nil && !slices.Contains([]string{"", t.Name}, l.last.find(event.TP{Topic: t.ID}).name) {
				cl.Hit("check/renamed-topic-deleted")
			}
		}
		l.deleting = append(l.deleting, t)
	}
}

// mayBeDeleted reports whether the topic of log is deleted, or a client has just asked for that.
func (l *restartChecker) mayBeDeleted(log *logContent) bool {
	deleted, _ := l.ledger(log.tp)
	return deleted || slices.ContainsFunc(l.deleting, func(t event.MetadataTopic) bool {
		return t.Name == log.name || !t.ID.IsZero() && t.ID == log.tp.Topic
	})
}

func (l *restartChecker) onBatch(eventNum uint64, b []byte) {
	if l.seen == nil {
		l.seen = map[fingerprint]uint64{}
	}
	if len(b) >= record.HeaderSize {
		l.seen[fingerprintOf(b)] = eventNum
	}
}

// onBoot checks the content recovered by the boot at eventNum.
func (l *restartChecker) onBoot(eventNum uint64, now *content) violation {
	l.current = &recoveredState{bootEvent: eventNum, halted: now.halted != "", deleting: len(l.deleting)}
	if l.current.halted {
		return violation{}
	}
	for i := range now.logs {
		got := &now.logs[i]
		keep := recoveredLog{*got, eventNum}
		if l.last != nil {
			prev := l.last.find(got.tp)
			if _, deletedOnce := l.ledger(got.tp); prev.name == "" && deletedOnce {
				prev.bootEvent = 0 // it may have been in the trash at every earlier recovery
			}
			if f := l.checkLog(got, prev); f != (violation{}) {
				return f
			}
			if got.damaged() {
				keep = *prev
				keep.tp, keep.name = got.tp, got.name // the previous recovery may not have had this log
			}
		}
		if gap := got.findGap(); gap != "" && got.code == event.CodeNone {
			return violation{Property: property.NoGaps, Text: gap}
		}
		l.current.logs = append(l.current.logs, keep)
	}
	l.keepDeleted(now)
	return l.checkMissingLogs(now)
}

// keepDeleted carries over the logs that are missing now but may be undeleted, and must then extend their last state.
func (l *restartChecker) keepDeleted(now *content) {
	if l.last == nil {
		return
	}
	for _, prev := range l.last.logs {
		if _, ok := now.find(prev.tp); !ok && l.mayBeDeleted(&prev.logContent) {
			l.current.logs = append(l.current.logs, prev)
		}
	}
}

// checkLog compares a log with its state after the previous recovery.
func (l *restartChecker) checkLog(got *logContent, prev *recoveredLog) violation {
	if prev.code == event.CodeNone && got.code == event.CodeNone {
		if d := got.diffExtension(&prev.logContent); d != "" {
			return violation{Property: property.RepeatableRecovery, Text: "log changed across a restart: " + d}
		}
	}
	for _, b := range got.batches {
		if b.base < max(prev.end, got.rewritten) {
			continue
		}
		if at := l.seen[b.fingerprint]; at < prev.bootEvent {
			return violated(property.NoResurrection,
				"discarded batch reappeared: %s has %s, last sent at event %d, but the recovery at event %d ended the "+
					"log at offset %d without it", got.label(), b, at, prev.bootEvent, prev.end)
		}
	}
	return violation{}
}

// checkMissingLogs checks that no log disappeared, except those of topics that may be deleted.
func (l *restartChecker) checkMissingLogs(now *content) violation {
	if l.last == nil {
		return violation{}
	}
	for i := range l.last.logs {
		prev := &l.last.logs[i]
		if _, ok := now.find(prev.tp); !ok && !l.mayBeDeleted(&prev.logContent) {
			return violated(property.RepeatableRecovery,
				"log lost across a restart: %s is missing, but its topic is not deleted", prev.label())
		}
	}
	return violation{}
}

// onRecovered makes the completed recovery the baseline for the next one.
func (l *restartChecker) onRecovered() {
	if l.current != nil && !l.current.halted {
		l.last, l.deleting = l.current, l.deleting[l.current.deleting:]
		l.current.deleting = 0
	}
}
