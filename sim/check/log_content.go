package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// content is the logs that a broker serves after recovery, or the reason it halted.
type content struct {
	halted string
	logs   []logContent // sorted by partition
	torn   bool         // recovery discarded batches whose direct writes were torn
}

// logContent is the readable part of one partition's log.
type logContent struct {
	tp         event.TP
	name       string
	code       event.Code // the error that stopped the read, if any
	start, end int64
	recovered  int64 // the end offset when the broker became ready, which a damaged log has too
	rewritten  int64 // batches below this offset may be compacted
	batches    []batchID
}

// batchID identifies a batch in a log by its offsets, a checksum of everything except offset and leader epoch, and a
// fingerprint that links it to a produce request.
type batchID struct {
	base, next int64
	checksum   uint32
	fingerprint
}

// Lengths of two prefixes of a batch header. positionBytes covers the base offset and leader epoch. stampedBytes
// covers everything the leader may overwrite, including the log append time.
const (
	positionBytes = 17
	stampedBytes  = 43
)

func batchIDOf(b record.Batch) batchID {
	return batchID{b.BaseOffset(), b.NextOffset(), record.Checksum(b[positionBytes:]), fingerprintOf(b)}
}

// read fills c with every log of a ready broker, up to where recovery ended it. The coordinators load during the read,
// and may append the markers of prepared transactions. Those batches are new, and differ from one trial to the next.
func (c *content) read(t *trial) {
	all, _ := t.roundTrip(&event.Metadata{All: true}).(*event.MetadataReply)
	if all == nil {
		return
	}
	for i := range all.Topics {
		for n := range all.Topics[i].Partitions {
			l := t.readLog(&all.Topics[i], all.Topics[i].Partitions[n].Partition)
			if end, ok := t.recoveredEnds[l.tp]; ok {
				l.truncate(end)
				l.recovered = end
			}
			c.logs = append(c.logs, l)
		}
	}
	slices.SortFunc(c.logs, func(a, b logContent) int { return a.tp.Compare(b.tp) })
}

// readLog reads a log from its start offset to its high watermark, or up to the first damage.
func (t *trial) readLog(topic *event.MetadataTopicReply, partition int32) logContent {
	l := logContent{tp: event.TP{Topic: topic.ID, Partition: partition}, name: topic.Name, end: -1}
	if held, ok := t.broker.Replica(l.tp); ok {
		l.rewritten = held.Log.Compaction().Rewritten
	}
	l.start, l.code = t.listOffset(l.tp, event.TimestampEarliest)
	if l.code != event.CodeNone {
		return l
	}
	l.end, l.code = t.listOffset(l.tp, event.TimestampLatest)
	at := l.start
	for l.code == event.CodeNone && at < l.end || l.damaged() {
		pieces, code := t.fetch(l.tp, at)
		n := len(l.batches)
		for _, piece := range pieces {
			l.batches = appendBatches(l.batches, piece)
		}
		if code != event.CodeNone {
			l.code = code
			break
		}
		if len(l.batches) == n {
			break
		}
		at = l.batches[len(l.batches)-1].next
	}
	return l
}

// fetch returns records that are valid until the next round trip.
func (t *trial) fetch(tp event.TP, at int64) ([][]byte, event.Code) {
	reply, _ := t.roundTrip(&event.Fetch{ReplicaID: -1, MaxBytes: 1 << 20, Partitions: []event.FetchPartition{{
		ID: tp.Topic, Partition: tp.Partition, CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: at, MaxBytes: 1 << 20,
	}}}).(*event.FetchReply)
	if reply == nil || len(reply.Partitions) != 1 {
		return nil, event.CodeUnknownServer
	}
	// A reader that kept its buffers would exhaust response memory. The messages are delivered in the next round trip.
	event.Return(reply.Held, func(back event.Event) { t.messages = append(t.messages, back) })
	return reply.Partitions[0].Records, cmp.Or(reply.Code, reply.Partitions[0].Code)
}

func (t *trial) listOffset(tp event.TP, timestamp int64) (int64, event.Code) {
	reply, _ := t.roundTrip(&event.ListOffsets{Partitions: []event.ListOffsetsPartition{{
		ID: tp.Topic, Partition: tp.Partition, CurrentEpoch: -1, Timestamp: timestamp,
	}}}).(*event.ListOffsetsReply)
	if reply == nil || len(reply.Partitions) != 1 {
		return -1, event.CodeUnknownServer
	}
	return reply.Partitions[0].Offset, reply.Partitions[0].Code
}

// appendBatches parses part of a fetch response. It stops at the first invalid batch, which makes the log appear to
// end early.
func appendBatches(dst []batchID, piece []byte) []batchID {
	for b := range record.Batches([][]byte{piece}) {
		if record.Verify(b) != nil {
			break
		}
		dst = append(dst, batchIDOf(b))
	}
	return dst
}

// truncate removes the offsets from end on.
func (l *logContent) truncate(end int64) {
	l.end = min(l.end, end)
	l.batches = slices.DeleteFunc(l.batches, func(b batchID) bool { return b.base >= end })
}

// damaged reports whether the broker returned a storage error for l.
func (l *logContent) damaged() bool { return l.code == event.CodeKafkaStorageError }

// find returns the log of tp, or an empty log and false.
func (c *content) find(tp event.TP) (*logContent, bool) {
	at, ok := slices.BinarySearchFunc(c.logs, tp, func(l logContent, tp event.TP) int { return l.tp.Compare(tp) })
	if !ok {
		return &logContent{tp: tp, code: event.CodeUnknownTopicOrPartition}, false
	}
	return &c.logs[at], true
}

// diffContent describes the first difference between two recoveries, or returns "" if there is none.
func diffContent(prev, got *content) string {
	if haltsDiffer(prev.halted, got.halted) {
		return fmt.Sprintf("broker halt reason is %q, expected %q (empty means no halt)", got.halted, prev.halted)
	}
	for i := range prev.logs {
		if _, ok := got.find(prev.logs[i].tp); !ok {
			return prev.logs[i].label() + " is missing, but the previous recovery found it"
		}
	}
	for i := range got.logs {
		l := &got.logs[i]
		old, ok := prev.find(l.tp)
		if !ok {
			return l.label() + " exists, but the previous recovery did not find it"
		}
		if d := l.diff(old); d != "" {
			return d
		}
	}
	return ""
}

// withRepairsOf returns c with the logs of later in place of its damaged ones, if they are whole and agree with what c
// could read. A broker reads damaged segments again, and an interrupted recovery may have left one long enough for the
// journal's copy of its last block to apply. It reports whether there was such a log.
func (c *content) withRepairsOf(later *content) (repaired *content, found bool) {
	repaired = &content{halted: c.halted, logs: slices.Clone(c.logs)}
	for i := range c.logs {
		old := &c.logs[i]
		l, _ := later.find(old.tp)
		if old.damaged() && l.code == event.CodeNone && l.end == old.recovered && l.findGap() == "" &&
			l.diffIntactPrefix(old, old) == "" {
			repaired.logs[i] = *l
			found = true
		}
	}
	return repaired, found
}

// diffBounds checks that got has everything in lower and nothing beyond upper. It describes the first violation, or
// returns "". A log that only lower has was deleted by a later write, and may be missing.
//
// A log damaged in lower may be damaged in got, because the segment copy that repairs it may not be durable yet. A
// log damaged in upper may or may not be damaged in got: the power loss may have dropped the newest checkpoint, and
// journal replay from the older one rewrites the corrupt block. A damaged log must still serve everything that
// precedes the damage in both lower and upper.
//
// A torn batch that upper discarded may be present. Recovery's write-behind targets the same blocks as the torn
// write, so if that write is torn too, the sectors of both can add up to an intact batch. No client has seen the log
// without it.
func diffBounds(lower, got, upper *content) string {
	if got.halted != "" && haltsDiffer(upper.halted, got.halted) && haltsDiffer(lower.halted, got.halted) {
		return fmt.Sprintf("broker halted unexpectedly: %q", got.halted)
	}
	if got.halted != "" || lower.halted != "" || upper.halted != "" {
		return ""
	}
	for i := range got.logs {
		l := &got.logs[i]
		old, inLower := lower.find(l.tp)
		full, inUpper := upper.find(l.tp)
		if inLower && l.damaged() && (old.damaged() || inUpper && full.damaged()) {
			if d := l.diffIntactPrefix(old, full); d != "" {
				return d
			}
			continue
		}
		if inLower && !old.damaged() {
			if d := l.diffExtension(old); d != "" {
				return d
			}
		}
		if inUpper {
			if d := full.diffExtension(l); d != "" && !full.damaged() && (!upper.torn || l.diffExtension(full) != "") {
				return "the uninterrupted recovery does not extend this result: " + d
			}
		} else if !inLower {
			return l.label() + " exists, but neither reference recovery found it"
		}
	}
	for i := range lower.logs {
		l := &lower.logs[i]
		_, inUpper := upper.find(l.tp)
		if _, ok := got.find(l.tp); inUpper && !ok {
			return l.label() + " is missing, but both reference recoveries found it"
		}
	}
	return ""
}

// findGap describes the first offset of l that no batch covers, or returns "".
func (l *logContent) findGap() string {
	l = l.above(l.rewritten)
	at := max(l.start, l.rewritten)
	for i := range l.batches {
		if base := l.batches[i].base; base > at || base < at && i > 0 {
			break
		}
		at = l.batches[i].next
	}
	if at == l.end {
		return ""
	}
	return fmt.Sprintf("%s has a gap: expected batches for all of [%d, %d), found none at offset %d",
		l.label(), l.start, l.end, at)
}

// diffExtension describes why l is not an extension of old, or returns "". l may have a higher log start offset.
func (l *logContent) diffExtension(old *logContent) string {
	switch {
	case l.code != old.code:
		return fmt.Sprintf("%s: expected error %s, got %s", l.label(), old.code, l.code)
	case l.start < old.start || l.end < old.end:
		return fmt.Sprintf("%s: expected offsets [%d, %d) to stay or advance, got [%d, %d)",
			l.label(), old.start, old.end, l.start, l.end)
	}
	rewritten := max(l.rewritten, old.rewritten)
	l = l.above(rewritten)
	kept := old.above(rewritten).batches
	for len(kept) > 0 && kept[0].next <= l.start {
		kept = kept[1:]
	}
	if len(l.batches) < len(kept) {
		return fmt.Sprintf("%s: expected at least %d batches from offset %d, got %d",
			l.label(), len(kept), l.start, len(l.batches))
	}
	for i := range kept {
		if l.batches[i] != kept[i] {
			return fmt.Sprintf("%s: expected %s, got %s", l.label(), kept[i], l.batches[i])
		}
	}
	return ""
}

// diffIntactPrefix checks that the damaged log l serves the same batches as both references up to their first damage.
// It describes the first difference, or returns "".
func (l *logContent) diffIntactPrefix(lower, upper *logContent) string {
	intact := int64(math.MaxInt64)
	for _, ref := range []*logContent{lower, upper} {
		if ref.damaged() {
			intact = min(intact, ref.readableEnd())
		}
	}
	if l.readableEnd() < min(intact, lower.readableEnd()) {
		return fmt.Sprintf("%s is damaged from offset %d, expected it to be readable up to %d",
			l.label(), l.readableEnd(), min(intact, lower.readableEnd()))
	}
	for _, ref := range []*logContent{lower, upper} {
		rewritten := max(l.rewritten, ref.rewritten)
		l, ref := l.above(rewritten), ref.above(rewritten)
		for i := range min(len(l.batches), len(ref.batches)) {
			if l.batches[i] != ref.batches[i] {
				return fmt.Sprintf("%s: expected %s, got %s", l.label(), ref.batches[i], l.batches[i])
			}
		}
	}
	return ""
}

// above returns l without the batches below offset. Compacted batches differ between recoveries; compactionChecker
// covers them.
func (l *logContent) above(offset int64) *logContent {
	rest := *l
	for len(rest.batches) > 0 && rest.batches[0].next <= offset {
		rest.batches = rest.batches[1:]
	}
	return &rest
}

// readableEnd returns the offset after the last readable batch.
func (l *logContent) readableEnd() int64 {
	if n := len(l.batches); n > 0 {
		return l.batches[n-1].next
	}
	return l.start
}

// haltsDiffer reports whether two recoveries halted with different halt codes. The reason text may differ, since the
// second recovery may report more detail. If several stores are unusable, the first to fail determines the code, so
// halts that name different stores do not count as a difference.
func haltsDiffer(prev, got string) bool {
	code, reason, _ := strings.Cut(prev, ": ")
	now, reasonNow, _ := strings.Cut(got, ": ")
	if code == now {
		return false
	}
	data, _, names := strings.Cut(reason, " cannot be used")
	dataNow, _, namesNow := strings.Cut(reasonNow, " cannot be used")
	return !names || !namesNow || data == dataNow
}

func (l *logContent) label() string { return fmt.Sprintf("%s/%d", l.name, l.tp.Partition) }

func (l *logContent) diff(old *logContent) string {
	// A broker reports no end once it has found the damage. Its own reads, such as a coordinator's, can do that
	// before or after the trial asks.
	endUnknown := l.damaged() && min(l.end, old.end) < 0
	if l.code != old.code || l.start != old.start || l.end != old.end && !endUnknown {
		return fmt.Sprintf("%s has offsets [%d, %d) and error %s, expected [%d, %d) and code %s", l.label(),
			l.start, l.end, l.code, old.start, old.end, old.code)
	}
	for i := range min(len(l.batches), len(old.batches)) {
		if l.batches[i] != old.batches[i] {
			return fmt.Sprintf("%s has %s, expected %s", l.label(), l.batches[i], old.batches[i])
		}
	}
	if len(l.batches) != len(old.batches) {
		return fmt.Sprintf("%s has %d batches, expected %d", l.label(), len(l.batches), len(old.batches))
	}
	return ""
}

func (b batchID) String() string {
	return fmt.Sprintf("batch %d-%d (%d bytes, checksum %08x)", b.base, b.next-1, b.size, b.checksum)
}
