// Package committed derives from the ledger what a read_committed consumer could ever have read: the records of each
// log, and the transactions that they belong to. The checkers of backups and restores compare copies with it.
//
//	cluster --Hooks--> History --Build(ledger)--> Log --> Record --> Part --> Txn
//
// It ignores retention and compaction, and follows only the newest branch of a log that had an unclean election.
package committed

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// History is what the cluster has committed, in the terms that a backup is checked in. It matches the parts of a
// transaction by the coordinator's log, and so does not depend on the timestamps of markers.
type History struct {
	Codec       *kafka.Codec
	Data        map[*ledger.Batch]record.Batch
	CommittedAt map[*ledger.Batch]event.Time // when a replica first knew that

	// Build sets these.
	Logs map[event.TP]*Log
	Txns []*Txn
}

// New returns an empty history.
func New() *History {
	return &History{
		Codec: kafka.NewCodec(kafka.Limits{}), Data: map[*ledger.Batch]record.Batch{},
		CommittedAt: map[*ledger.Batch]event.Time{},
	}
}

// Hooks returns the hooks that record each batch, and when it was committed.
func (h *History) Hooks() cluster.Hooks {
	return cluster.Hooks{
		OnAppend: func(_ *cluster.Cluster, a ledger.Append) {
			if a.Batch != nil && h.Data[a.Batch] == nil {
				h.Data[a.Batch] = slices.Clone(a.Data)
			}
		},
		OnChange: func(cl *cluster.Cluster, c ledger.Change) {
			if c.Commits {
				h.noteCommits(c.Replica.Partition.Newest().Committed, cl.Now())
			}
		},
	}
}

func (h *History) noteCommits(path ledger.Path, now event.Time) {
	for _, b := range slices.Backward(path) {
		if _, known := h.CommittedAt[b]; known {
			return
		}
		h.CommittedAt[b] = now
	}
}

// Fork returns an empty history for another cluster, whose batches the OnAppend of h.Hooks has recorded.
func (h *History) Fork() *History { return &History{Codec: h.Codec, Data: h.Data} }

// Log is the committed path of a partition.
type Log struct {
	Partition *ledger.Partition
	Records   []Record // outside transactions or in committed ones, in offset order
}

// Record is a record, and the batch and the transaction that it came in.
type Record struct {
	Offset     int64
	Key, Value []byte
	Batch      *ledger.Batch
	Part       *Part // nil outside transactions
}

// Txn is a transaction whose outcome is a commit.
type Txn struct {
	Producer   int64
	preparedAt event.Time
	Parts      []*Part
}

// Part is a transaction's batches in one log.
type Part struct {
	Txn    *Txn // nil if the transaction is open or aborted
	Log    *Log
	Marker *ledger.Batch
}

// Decode returns the records of b. Their bytes are copies.
func Decode(codec *kafka.Codec, b record.Batch) (records []Record) {
	data := b.Records()
	if b.Codec() != record.CodecNone {
		data, _ = codec.Inflate(b, nil) // A batch that cannot be decoded has no records, which the caller notices.
	}
	_ = b.WalkStored(data, func(r *record.Record) error { // likewise
		records = append(records, Record{
			Offset: b.BaseOffset() + int64(r.Index), Key: slices.Clone(r.Key), Value: slices.Clone(r.Value),
		})
		return nil
	})
	return records
}

// Build derives the logs and the transactions from the ledger.
func (h *History) Build(l *ledger.Ledger) {
	prepared := map[int64][]*Txn{} // by producer, in order
	for _, p := range l.Partitions() {
		if p.Name == metadata.TransactionsTopic {
			h.readPrepared(p, prepared)
		}
	}
	h.Logs = map[event.TP]*Log{}
	for _, p := range l.Partitions() {
		if p.Name != metadata.TransactionsTopic {
			h.Logs[p.TP] = h.readLog(p, prepared)
		}
	}
}

func (h *History) readPrepared(p *ledger.Partition, prepared map[int64][]*Txn) {
	for _, b := range p.Newest().Committed {
		for _, r := range Decode(h.Codec, h.Data[b]) {
			var key kmsg.TxnMetadataKey
			var value kmsg.TxnMetadataValue
			isState := key.ReadFrom(r.Key) == nil && key.Version == 0 && value.ReadFrom(r.Value) == nil
			if isState && event.TxnState(value.State) == event.TxnPrepareCommit {
				txn := &Txn{Producer: value.ProducerID, preparedAt: b.AppendedAt}
				prepared[txn.Producer] = append(prepared[txn.Producer], txn)
				h.Txns = append(h.Txns, txn)
			}
		}
	}
}

func (h *History) readLog(p *ledger.Partition, prepared map[int64][]*Txn) *Log {
	log, open := &Log{Partition: p}, map[int64]*Part{}
	for _, b := range p.Newest().Committed {
		data, producer := h.Data[b], b.Header.ProducerID()
		if marker, isMarker := data.Marker(); isMarker {
			if part := open[producer]; part != nil && marker.Commit {
				part.Marker = b
				part.join(prepared[producer])
			}
			delete(open, producer)
			continue
		}
		if data.Transactional() && open[producer] == nil {
			open[producer] = &Part{Log: log}
		}
		for _, r := range Decode(h.Codec, data) {
			r.Batch = b
			if data.Transactional() {
				r.Part = open[producer]
			}
			log.Records = append(log.Records, r)
		}
	}
	log.Records = slices.DeleteFunc(log.Records, func(r Record) bool {
		return r.Part != nil && r.Part.Txn == nil
	})
	return log
}

// join adds a part to the last of its producer's transactions that was prepared before its marker was appended.
func (part *Part) join(prepared []*Txn) {
	part.Txn = &Txn{} // if the coordinator's log has lost the transaction
	for _, txn := range prepared {
		if txn.preparedAt <= part.Marker.AppendedAt {
			part.Txn = txn
		}
	}
	part.Txn.Parts = append(part.Txn.Parts, part)
}

// Offset is a record that commits or deletes a group's offset.
type Offset struct {
	Key     kmsg.OffsetCommitKey
	Value   kmsg.OffsetCommitValue
	Deleted bool
}

// AsOffset decodes a record of the offsets topic.
func (r *Record) AsOffset() (o Offset, ok bool) {
	const lastKafkaType, trashedType = 1, 20_001 // all have the same fields
	if len(r.Key) < 2 {
		return o, false
	}
	if kind := binary.BigEndian.Uint16(r.Key); kind > lastKafkaType && kind != trashedType ||
		o.Key.ReadFrom(r.Key) != nil {
		return o, false
	}
	o.Deleted = r.Value == nil
	return o, o.Deleted || o.Value.ReadFrom(r.Value) == nil
}

// AsShareStart decodes a record of the offsets topic that stores or deletes the state of a share group. start is
// negative if the group has none.
func (r *Record) AsShareStart() (group string, tp event.TP, start int64, ok bool) {
	const keyType, groupAt, partitionBytes, startAt = 20_000, 2 + 2, 16 + 4, 2 + 4 + 8 + 8
	if len(r.Key) < groupAt+partitionBytes || binary.BigEndian.Uint16(r.Key) != keyType {
		return "", tp, 0, false
	}
	end := len(r.Key) - partitionBytes
	tp = event.TP{Topic: event.UUID(r.Key[end:]), Partition: int32(binary.BigEndian.Uint32(r.Key[end+16:]))}
	start = -1
	if r.Value != nil {
		start = int64(binary.BigEndian.Uint64(r.Value[startAt:]))
	}
	return string(r.Key[groupAt:end]), tp, start, true
}
