package txn

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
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
)

// maxRecordSize bounds the bytes of the key and the value, in any state.
func maxRecordSize(id event.TransactionalID, partitions partitionSet) int {
	const fixedFields, perTopic = 80, 8
	size := fixedFields + len(id) + 4*len(partitions)
	for i, p := range partitions {
		if i == 0 || p.topic != partitions[i-1].topic {
			size += perTopic + len(p.topic)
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

// store writes t's record.
func (t *transaction) store() {
	t.recharge()
	t.updatedAt = t.rt.Wall()
	key := appendKey(t.buf[:0], t.id)
	w := wire.NewWriter(key)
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
		w.Tags()
	}
	w.Int64(t.updatedAt)
	w.Int64(t.startedAt)
	w.Tags(t.tags()...)
	t.buf = w.Bytes()
	t.rt.Write(key, t.buf[len(key):])
}

// tags returns the tagged fields that differ from their defaults.
func (t *transaction) tags() []wire.Tag {
	tags := make([]wire.Tag, 0, 4)
	put := func(number uint32, v int64, size int) {
		if v >= 0 {
			tags = append(tags, wire.Tag{Number: number, Data: binary.BigEndian.AppendUint64(nil, uint64(v))[8-size:]})
		}
	}
	put(tagPreviousID, t.previous.ID, 8)
	put(tagNextID, t.nextID, 8)
	if t.bumped {
		put(tagClientVersion, 2, 2)
	}
	put(tagPreviousEpoch, int64(t.previous.Epoch), 2)
	return tags
}

// Replay implements coordinator.State. Like Kafka, it skips records of unknown types.
func (c *Coordinator) Replay(key, value []byte) error {
	k := wire.NewReader(key)
	if k.Int16() != keyType {
		return nil
	}
	id := event.TransactionalID(k.Raw(int(k.Uint16())))
	if value == nil {
		delete(c.txns, id)
		return k.Err()
	}
	t := &transaction{Coordinator: c, id: id, previous: noProducer(), nextID: -1}
	if err := cmp.Or(k.Err(), t.decode(wire.NewReader(value))); err != nil {
		return fmt.Errorf("record for transactional ID %q: %w", id, err)
	}
	c.txns[id] = t
	return nil
}

func (t *transaction) decode(r *wire.Reader) error {
	if v := r.Int16(); v != valueVersion {
		return fmt.Errorf("value version %d is not supported", v)
	}
	t.producer, t.timeoutMs = event.Producer{ID: r.Int64(), Epoch: r.Int16()}, r.Int32()
	t.state = event.TxnState(r.Int8())
	if t.state < event.TxnEmpty || t.state > event.TxnCompleteAbort {
		return fmt.Errorf("state %d is not supported", t.state)
	}
	var partitions []partition
	for topics, _ := r.CompactNullableArray(3); topics > 0; topics-- {
		name := r.CompactString()
		for range r.CompactArray(4) {
			partitions = append(partitions, partition{name, r.Int32()})
		}
		r.SkipTags()
	}
	t.partitions, t.updatedAt, t.startedAt = t.partitions.union(partitions), r.Int64(), r.Int64()
	for tag, field := range r.Tags() {
		switch tag {
		case tagPreviousID:
			t.previous.ID = field.Int64()
		case tagNextID:
			t.nextID = field.Int64()
		case tagClientVersion:
			t.bumped = field.Int16() >= 2
		case tagPreviousEpoch:
			t.previous.Epoch = field.Int16()
		}
	}
	return r.Err()
}
