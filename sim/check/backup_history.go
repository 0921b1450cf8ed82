package check

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/ledger"
)

// backupHistory is what the cluster has committed, in the terms that a backup is checked in. It matches the parts of a
// transaction by the coordinator's log, and so does not depend on the timestamps of markers.
type backupHistory struct {
	codec       *kafka.Codec
	data        map[*ledger.Batch]record.Batch
	committedAt map[*ledger.Batch]event.Time

	logs map[event.TP]*committedLog
	txns []*committedTxn
}

// committedLog is the committed path of a partition.
type committedLog struct {
	partition *ledger.Partition
	records   []loggedRecord // outside transactions or in committed ones, in offset order
}

// loggedRecord is a record, and the batch and the transaction that it came in.
type loggedRecord struct {
	offset     int64
	key, value []byte
	batch      *ledger.Batch
	part       *txnPart // nil outside transactions
}

// committedTxn is a transaction whose outcome is a commit.
type committedTxn struct {
	producer   int64
	preparedAt event.Time
	parts      []*txnPart
}

// txnPart is a transaction's batches in one log.
type txnPart struct {
	txn    *committedTxn // nil if the transaction is open or aborted
	log    *committedLog
	marker *ledger.Batch
}

// decodeRecords returns the records of b. Their bytes are copies.
func decodeRecords(codec *kafka.Codec, b record.Batch) (records []loggedRecord) {
	data := b.Records()
	if b.Codec() != record.CodecNone {
		data, _ = codec.Inflate(b, nil) // A batch that cannot be decoded has no records, which the caller notices.
	}
	_ = b.WalkStored(data, func(r *record.Record) error { // likewise
		records = append(records, loggedRecord{
			offset: b.BaseOffset() + int64(r.Index), key: slices.Clone(r.Key), value: slices.Clone(r.Value),
		})
		return nil
	})
	return records
}

func committedPath(p *ledger.Partition) ledger.Path { return p.Branches[len(p.Branches)-1].Committed }

// build derives the logs and the transactions from the ledger.
func (h *backupHistory) build(l *ledger.Ledger) {
	prepared := map[int64][]*committedTxn{} // by producer, in order
	for _, p := range l.Partitions() {
		if p.Name == metadata.TransactionsTopic {
			h.readPrepared(p, prepared)
		}
	}
	h.logs = map[event.TP]*committedLog{}
	for _, p := range l.Partitions() {
		if p.Name != metadata.TransactionsTopic {
			h.logs[p.TP] = h.readLog(p, prepared)
		}
	}
}

func (h *backupHistory) readPrepared(p *ledger.Partition, prepared map[int64][]*committedTxn) {
	for _, b := range committedPath(p) {
		for _, r := range decodeRecords(h.codec, h.data[b]) {
			var key kmsg.TxnMetadataKey
			var value kmsg.TxnMetadataValue
			isState := key.ReadFrom(r.key) == nil && key.Version == 0 && value.ReadFrom(r.value) == nil
			if isState && event.TxnState(value.State) == event.TxnPrepareCommit {
				txn := &committedTxn{producer: value.ProducerID, preparedAt: b.AppendedAt}
				prepared[txn.producer] = append(prepared[txn.producer], txn)
				h.txns = append(h.txns, txn)
			}
		}
	}
}

func (h *backupHistory) readLog(p *ledger.Partition, prepared map[int64][]*committedTxn) *committedLog {
	log, open := &committedLog{partition: p}, map[int64]*txnPart{}
	for _, b := range committedPath(p) {
		data, producer := h.data[b], b.Header.ProducerID()
		if marker, isMarker := data.Marker(); isMarker {
			if part := open[producer]; part != nil && marker.Commit {
				part.marker = b
				part.join(prepared[producer])
			}
			delete(open, producer)
			continue
		}
		if data.Transactional() && open[producer] == nil {
			open[producer] = &txnPart{log: log}
		}
		for _, r := range decodeRecords(h.codec, data) {
			r.batch = b
			if data.Transactional() {
				r.part = open[producer]
			}
			log.records = append(log.records, r)
		}
	}
	log.records = slices.DeleteFunc(log.records, func(r loggedRecord) bool {
		return r.part != nil && r.part.txn == nil
	})
	return log
}

// join adds a part to the last of its producer's transactions that was prepared before its marker was appended.
func (part *txnPart) join(prepared []*committedTxn) {
	part.txn = &committedTxn{} // if the coordinator's log has lost the transaction
	for _, txn := range prepared {
		if txn.preparedAt <= part.marker.AppendedAt {
			part.txn = txn
		}
	}
	part.txn.parts = append(part.txn.parts, part)
}

// loggedOffset is a record that commits or deletes a group's offset.
type loggedOffset struct {
	key     kmsg.OffsetCommitKey
	value   kmsg.OffsetCommitValue
	deleted bool
}

// asOffset decodes a record of the offsets topic.
func (r *loggedRecord) asOffset() (o loggedOffset, ok bool) {
	if len(r.key) < 2 || r.key[0] != 0 || r.key[1] > 1 || o.key.ReadFrom(r.key) != nil {
		return o, false
	}
	o.deleted = r.value == nil
	return o, o.deleted || o.value.ReadFrom(r.value) == nil
}
