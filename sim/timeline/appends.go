package timeline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/wire"
)

// onAppend records what a leader appends, unless the replica's offsets say it all: markers, the batches of
// transactions, the keys of compacted topics and the state of coordinators.
func (r *Recorder) onAppend(tp event.TP, b record.Batch) {
	held, ok := r.cl.Broker(r.node).Replica(tp)
	if !ok || held.Replica.Role() != replica.Leader {
		return
	}
	a := held.Replica.Assignment()
	name := partitionName(a.Name, tp.Partition)
	producer := r.producer(event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()})
	offsets := span{b.BaseOffset(), b.NextOffset()}
	var e *Entry
	txn, open := openTransaction{name, b.ProducerID()}, r.coordinators.open
	switch m, isMarker := b.Marker(); {
	case isMarker:
		e = r.add(r.node, name, KindRecord, "appends at %s the %s marker of %s, from coordinator epoch %d",
			offsets, outcome(m.Commit), producer, m.CoordinatorEpoch)
		for _, written := range open[txn] { // the marker decides about them
			e.Key, e.about = written.Key, append(e.about, written.about...)
			e.offsets = append(e.offsets, written.offsets...)
		}
		delete(open, txn)
		if isInternal(name) {
			e.writer = r.writerOf(b)
			return
		}
	case isInternal(name):
		from := len(r.entries)
		r.onStateAppend(name, b, producer)
		if b.Transactional() {
			open[txn] = append(open[txn], r.entries[from:]...)
		}
		return
	case b.Transactional():
		e = r.add(r.node, name, KindRecord, "appends %s in a transaction of %s", offsets, producer)
		open[txn] = append(open[txn], Entry{offsets: []span{offsets}})
	case a.Limits.Compacted:
		e = r.add(r.node, name, KindRecord, "appends %s", offsets)
	default:
		r.onDeadLetters(name, b)
		return
	}
	e.writer = r.writerOf(b)
	e.offsets = append(e.offsets, offsets)
	if a.Limits.Compacted && !isInternal(name) {
		e.records = r.keyedRecords(b)
		r.compaction.remember(tp, e.records)
	}
}

// writerOf returns the Entry.Key of the transactional ID that wrote b, or "".
func (r *Recorder) writerOf(b record.Batch) string {
	if id := r.coordinators.transactionalIDs[b.ProducerID()]; id != "" {
		return transactionPrefix + id
	}
	return ""
}

// onDeadLetters adds an entry for each dead letter in b, about the record that it reports.
func (r *Recorder) onDeadLetters(partition string, b record.Batch) {
	// A compressed batch is no dead letter, and an invalid one is for the checkers to report.
	_ = b.WalkStored(b.Records(), func(rec *record.Record) error {
		h := map[string]string{}
		for key, value := range rec.Headers() {
			h[string(key)] = string(value)
		}
		if group := h[event.DeadLetterGroup]; group != "" {
			source, offset := h[event.DeadLetterTopic]+"-"+h[event.DeadLetterPartition], h[event.DeadLetterOffset]
			e := r.add(r.node, partition, KindRecord, "appends at %d the dead letter of offset %s of %s",
				b.BaseOffset()+int64(rec.Index), offset, source)
			e.Key, e.about, e.share = groupPrefix+group, []string{source}, true
			e.offsets = []span{{parseNumber(offset), parseNumber(offset) + 1}}
		}
		return nil
	})
}

func outcome(commit bool) string {
	if commit {
		return "commit"
	}
	return "abort"
}

// producer describes p, with its transactional ID if it has one.
func (r *Recorder) producer(p event.Producer) string {
	text := fmt.Sprintf("producer %d/%d", p.ID, p.Epoch)
	if id := r.coordinators.transactionalIDs[p.ID]; id != "" {
		text += " (" + id + ")"
	}
	return text
}

// isInternal reports whether a partition holds the state of coordinators.
func isInternal(partition string) bool {
	return strings.HasPrefix(partition, metadata.OffsetsTopic) || isTransactionLog(partition)
}

func isTransactionLog(partition string) bool {
	return strings.HasPrefix(partition, metadata.TransactionsTopic)
}

// onStateAppend adds an entry for each record that a coordinator writes.
func (r *Recorder) onStateAppend(partition string, b record.Batch, producer string) {
	// An invalid batch is for the checkers to report.
	_ = b.WalkStored(b.Records(), func(rec *record.Record) error {
		key, s := wire.NewReader(rec.Key), stateRecord{value: wire.NewReader(rec.Value), deleted: rec.Value == nil}
		kind := key.Int16()
		s.id, s.key = readString(key), key
		var d Entry
		if isTransactionLog(partition) {
			d = r.describeTransactionRecord(s)
		} else {
			d = r.describeGroupRecord(kind, s)
		}
		if d.Text == "" || key.Err() != nil {
			return nil
		}
		if b.Transactional() {
			d.Text += ", in a transaction of " + producer
			d.writer = r.writerOf(b)
		}
		e := r.add(r.node, partition, KindRecord, "writes at %d: %s", b.BaseOffset()+int64(rec.Index), d.Text)
		e.Key, e.about, e.offsets, e.writer = d.Key, d.about, d.offsets, d.writer
		e.saved, e.share = d.saved, d.saved != nil
		return nil
	})
}

// stateRecord is a record of an internal topic. key is positioned after id, the group or transactional ID. Only the
// first fields of a value are read, which have the same layout in all versions that a coordinator writes.
type stateRecord struct {
	id         string
	key, value *wire.Reader
	deleted    bool
}

func readString(r *wire.Reader) string { return string(r.Raw(max(0, int(r.Int16())))) }

// The types of the records of __consumer_offsets that a timeline shows; see package group.
const (
	keyOffset       = 1
	keyClassicGroup = 2
	keyGroupEpoch   = 3
	keyMember       = 5
	keyAssignment   = 8
	keyShareState   = 20_000
)

// describeGroupRecord returns the text of a record and what it concerns. The text is "" if it is not shown.
func (r *Recorder) describeGroupRecord(kind int16, s stateRecord) Entry {
	v := s.value
	v.Int16() // the version
	var subject, text string
	e := Entry{Key: groupPrefix + s.id}
	switch kind {
	case keyOffset:
		topic := readString(s.key)
		e.about = []string{partitionName(topic, s.key.Int32())}
		offset := v.Int64()
		subject, text = "the offset of "+e.about[0], fmt.Sprint(offset)
		if !s.deleted {
			e.offsets = []span{{offset, offset + 1}}
		}
	case keyClassicGroup:
		readString(v) // the protocol type
		generation := v.Int32()
		readString(v) // the protocol
		readString(v) // the leader
		v.Int64()     // the time of the last change
		subject, text = "the classic state", fmt.Sprintf("generation %d with %d members", generation, v.Int32())
	case keyGroupEpoch:
		subject, text = "the epoch", fmt.Sprint(v.Int32())
	case keyMember:
		subject = "member " + shortID(readString(s.key))
		instance, _ := v.CompactNullableBytes()
		if len(instance) == 0 && !s.deleted {
			return e
		}
		text = "instance " + string(instance)
	case keyAssignment:
		if s.deleted {
			return e // it accompanies the deletion of the member
		}
		subject, text = "member "+shortID(readString(s.key)), fmt.Sprintf("in epoch %d", v.Int32())
		v.Raw(5) // the previous epoch and the state
		text += fmt.Sprintf(", owns %v", r.readPartitions(v))
		if revoking := r.readPartitions(v); len(revoking) > 0 {
			text += fmt.Sprintf(", must revoke %v", revoking)
		}
	case keyShareState:
		e.about = []string{r.partition("", s.key.UUID(), s.key.Int32())}
		subject = "the share state of " + e.about[0]
		e.saved = &event.ShareState{
			LeaderEpoch: v.Int32(), Token: v.Int64(), Version: v.Int64(), Start: v.Int64(), Finished: v.Int64(),
			DeadLetters: v.Int64(), Blocked: v.CompactString(), Spans: slices.Clone(v.CompactBytes()),
		}
		text = describeShareState(e.saved)
	default:
		return e
	}
	if s.deleted {
		text = "deleted"
	}
	e.Text = fmt.Sprintf("%s: %s is %s", e.Key, subject, text)
	return e
}

func (r *Recorder) readPartitions(v *wire.Reader) (names []string) {
	for range v.CompactArray(18) {
		topic := v.UUID()
		for range v.CompactArray(4) {
			names = append(names, r.partition("", topic, v.Int32()))
		}
		v.SkipTags()
	}
	return names
}

func (r *Recorder) describeTransactionRecord(s stateRecord) Entry {
	if s.id == "" {
		return Entry{} // The coordinator only confirms that it still leads.
	}
	e := Entry{Key: transactionPrefix + s.id}
	if s.deleted {
		e.Text = e.Key + " is deleted"
		return e
	}
	v := s.value
	v.Int16() // the version
	p := event.Producer{ID: v.Int64(), Epoch: v.Int16()}
	v.Int32() // the timeout
	state := min(max(event.TxnState(v.Int8()), event.TxnEmpty), event.TxnPrepareEpochFence)
	topics, _ := v.CompactNullableArray(3)
	for range topics {
		name := v.CompactString()
		for range v.CompactArray(4) {
			e.about = append(e.about, partitionName(name, v.Int32()))
		}
		v.SkipTags()
	}
	r.coordinators.transactionalIDs[p.ID] = s.id
	e.Text = fmt.Sprintf("%s is %s", r.producer(p), state)
	if len(e.about) > 0 {
		e.Text += fmt.Sprintf(" in %v", e.about)
	}
	return e
}

// shortID abbreviates a member ID, which ends in a random UUID.
func shortID(id string) string {
	if len(id) <= 12 {
		return id
	}
	return "*" + id[len(id)-6:]
}
