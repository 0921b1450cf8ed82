package txn

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/wire"
)

// The records are Kafka's TransactionLogKey and TransactionLogValue.
const (
	keyType      = 0
	valueVersion = 1

	tagPreviousID    = 0
	tagNextID        = 1
	tagClientVersion = 2
	// Kafka 4.4 does not store the previous epoch, and its readers skip this field.
	tagPreviousEpoch = 10_000
	tagCommittedAt   = 10_001
	tagUncleanEpochs = 10_002
	// tagTopicID is a field of a topic entry. Kafka does not store it either.
	tagTopicID = 10_000

	// bumpingVersion is the transaction version from which the prepare record increases the epoch (KIP-890).
	bumpingVersion = 2
)

// maxRecordSize bounds the bytes of the key and the value, in any state.
func maxRecordSize(id event.TransactionalID, partitions partitionSet) int {
	const fixedFields = 92
	const perTopic = 8
	const perTopicID = 20
	size := fixedFields + len(id) + 4*len(partitions)
	for i, p := range partitions {
		if !partitions.startsTopic(i) {
			continue
		}
		size += perTopic + len(p.topic)
		if !p.id.IsZero() {
			size += perTopicID
		}
	}
	return size
}

func appendKey(dst []byte, id event.TransactionalID) []byte {
	w := wire.NewWriter(dst)
	w.Int16(keyType)
	w.Int16(int16(len(id)))
	return append(w.Bytes(), id...)
}

// store writes t's record, which replaces all earlier ones.
func (t *transaction) store() {
	c := t.coordinator
	if c.txns[t.id] != t {
		invariant.Violated("TX-8: transactional ID %q is stored after it has expired", t.id)
	}
	if t.outdated {
		invariant.Violated("TX-11: transactional ID %q is stored after a loss, but producer %d is not fenced",
			t.id, t.producer.ID)
	}
	t.recharge()
	t.updatedAt = t.runtime.Date()
	t.markUsed()

	key := appendKey(c.buf[:0], t.id)
	c.buf = t.appendValue(key)
	if invariant.Expensive && len(c.buf) > maxRecordSize(t.id, t.partitions) {
		invariant.Violated("TX-9: the record of transactional ID %q has %d bytes, but only %d were allowed for",
			t.id, len(c.buf), maxRecordSize(t.id, t.partitions))
	}
	t.runtime.WriteOwned(&t.charged, key, c.buf[len(key):])
}

// appendValue appends t's TransactionLogValue.
func (t *transaction) appendValue(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Int16(valueVersion)
	w.Int64(t.producer.ID)
	w.Int16(t.producer.Epoch)
	w.Int32(t.timeoutMs)
	w.Int8(int8(t.state))

	topics := t.partitions.byTopic()
	if t.state == event.TxnEmpty {
		w.CompactNull()
	} else {
		w.CompactArray(len(topics))
	}
	for _, topic := range topics {
		w.CompactString(topic.Name)
		w.CompactArray(len(topic.Partitions))
		for _, number := range topic.Partitions {
			w.Int32(number)
		}
		if topic.ID.IsZero() {
			w.Tags()
		} else {
			w.Tags(wire.Tag{Number: tagTopicID, Data: topic.ID[:]})
		}
	}

	w.Int64(t.updatedAt)
	w.Int64(t.startedAt)
	w.Tags(t.tags()...)
	return w.Bytes()
}

// tags returns the tagged fields that differ from their defaults.
func (t *transaction) tags() []wire.Tag {
	tags := make([]wire.Tag, 0, 5)
	// put adds a field of size bytes, unless the value is negative, which stands for none.
	put := func(number uint32, value int64, size int) {
		if value >= 0 {
			data := binary.BigEndian.AppendUint64(nil, uint64(value))
			tags = append(tags, wire.Tag{Number: number, Data: data[8-size:]})
		}
	}

	put(tagPreviousID, t.previous.ID, 8)
	put(tagNextID, t.nextID, 8)
	if t.bumped {
		put(tagClientVersion, bumpingVersion, 2)
	}
	put(tagPreviousEpoch, int64(t.previous.Epoch), 2)
	if t.committedAt != 0 {
		put(tagCommittedAt, t.committedAt, 8)
	}
	if t.state == event.TxnOngoing && t.uncleanEpochs != 0 {
		put(tagUncleanEpochs, t.uncleanEpochs, 8)
	}
	return tags
}

// Replay implements coordinator.State. Like Kafka, it skips records of unknown types.
func (c *Coordinator) Replay(key, value []byte) error {
	keyReader := wire.NewReader(key)
	kind := keyReader.Int16()
	if kind != keyType {
		return nil
	}

	id := event.TransactionalID(keyReader.Raw(int(keyReader.Uint16())))
	if value == nil {
		delete(c.txns, id)
		return keyReader.Err()
	}

	t := c.newTransaction(id)
	err := t.decode(wire.NewReader(value))
	if err = cmp.Or(keyReader.Err(), err); err != nil {
		return fmt.Errorf("record for transactional ID %q: %w", id, err)
	}

	t.outdated = c.runtime.PredatesLoss()
	c.runtime.RestoreOwner(&t.charged)
	c.txns[id] = t
	return nil
}

// decode reverses appendValue.
func (t *transaction) decode(r *wire.Reader) error {
	version := r.Int16()
	if version != valueVersion {
		return fmt.Errorf("value version %d is not supported", version)
	}
	t.producer = event.Producer{ID: r.Int64(), Epoch: r.Int16()}
	t.timeoutMs = r.Int32()
	t.state = event.TxnState(r.Int8())
	if t.state < event.TxnEmpty || t.state > event.TxnCompleteAbort {
		return fmt.Errorf("state %d is not supported", t.state)
	}

	var partitions []partition
	topics, _ := r.CompactNullableArray(3) // null reads as empty
	for range topics {
		name := r.CompactString()
		first := len(partitions)
		for range r.CompactArray(4) {
			partitions = append(partitions, partition{topic: name, number: r.Int32()})
		}
		for tag, field := range r.Tags() {
			if tag == tagTopicID {
				id := field.UUID()
				for i := first; i < len(partitions); i++ {
					partitions[i].id = id
				}
			}
		}
	}
	t.partitions = t.partitions.union(partitions)

	t.updatedAt = r.Int64()
	t.startedAt = r.Int64()
	for tag, field := range r.Tags() {
		switch tag {
		case tagPreviousID:
			t.previous.ID = field.Int64()
		case tagNextID:
			t.nextID = field.Int64()
		case tagClientVersion:
			t.bumped = field.Int16() >= bumpingVersion
		case tagCommittedAt:
			t.committedAt = field.Int64()
		case tagUncleanEpochs:
			t.uncleanEpochs = field.Int64()
		case tagPreviousEpoch:
			t.previous.Epoch = field.Int16()
		}
	}
	return r.Err()
}
