package share

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// letterBatch builds and sends one batch of dead letters, from the front of a partition's queue.
type letterBatch struct {
	partition   *partition
	builder     *record.Builder
	sourceTopic string
	destination event.TP
	maxBytes    int      // the largest batch that the destination accepts
	remaining   []letter // not added yet; empty once the batch is full
}

// Values of the header event.DeadLetterOmitted.
const (
	omittedDeleted  = "the record was deleted from its topic"
	omittedTooLarge = "the record exceeds the size limit of the dead-letter topic"
	omittedEncoding = "the record cannot be decompressed"
	omittedPrivate  = "a principal who may configure the group and read this topic lacks READ on the record's topic"
)

// lengthOverhead bounds the bytes that the length fields of a header add. Those of a record add at most twice as many.
const lengthOverhead = 8

// readRecords reads the records of the first letters, and then sends their copies.
func (b *letterBatch) readRecords() {
	p, offset := b.partition, b.remaining[0].offset
	grant := event.ShardGrant{Item: p.fetchItem(offset), Bytes: letterBytes, Whole: true}
	grant.Item.ReadCommitted = false // The records may have been delivered under another isolation level.
	read := &event.ShardRead{Items: []event.ShardGrant{grant}, Internal: true}
	call(p.manager, p.shard(), read, func(data *event.ShardData) {
		b.onRead(offset, &data.Results[0])
		p.returnBuffers(data.Held)
	})
}

func (b *letterBatch) onRead(offset int64, data *event.FetchPartitionReply) {
	p := b.partition
	if p.manager.sendingBytes >= maxSendingBytes { // Other partitions have reached the limit during the read.
		p.endAttempt()
		return
	}

	if data.Code == event.CodeOffsetOutOfRange {
		b.addReferences(max(data.LogStart, offset+1), omittedDeleted)
	}
	for batch := range record.Batches(data.Records) {
		if b.hasLetterBelow(batch.NextOffset()) {
			b.addCopies(batch)
		}
	}

	switch {
	case b.builder.Count() > 0:
		b.send()
	case data.Code == event.CodeNone:
		p.retryAttempt("")
	default:
		p.failAttempt(fmt.Sprintf("offset %d cannot be read for copying (%s)", offset, data.Code))
	}
}

func (b *letterBatch) hasLetterBelow(end int64) bool {
	return len(b.remaining) > 0 && b.remaining[0].offset < end
}

// addCopies adds the letters up to the end of batch, each with its record if that is still readable.
func (b *letterBatch) addCopies(batch record.Batch) {
	records, err := b.partition.manager.uncompressedRecords(batch)
	if err == nil {
		err = batch.WalkStored(records, func(source *record.Record) error {
			offset := batch.BaseOffset() + int64(source.Index)
			b.addReferences(offset, omittedDeleted)
			if b.hasLetterBelow(offset + 1) {
				b.add(source, "")
			}
			return nil
		})
	}

	omitted := omittedDeleted
	if err != nil {
		omitted = omittedEncoding
	}
	b.addReferences(batch.NextOffset(), omitted)
}

// uncompressedRecords returns the records of batch. They stay compressed if Config.Inflate is nil.
func (m *Manager) uncompressedRecords(batch record.Batch) ([]byte, error) {
	if batch.Codec() == record.CodecNone || m.cfg.Inflate == nil {
		return batch.Records(), nil
	}
	return m.cfg.Inflate(batch, nil)
}

// addReferences adds the letters below end without their records. omitted says why, unless no copies are wanted.
func (b *letterBatch) addReferences(end int64, omitted string) {
	for b.hasLetterBelow(end) {
		b.add(&record.Record{}, omitted)
	}
}

// add adds the next letter with the content of source, or ends the batch if it is full.
func (b *letterBatch) add(source *record.Record, omitted string) {
	description := b.describe(b.remaining[0], omitted)
	size := len(source.Encoded) + 2*lengthOverhead
	for _, header := range description {
		size += len(header.Key) + len(header.Value) + lengthOverhead
	}

	copyTooLarge := source.Encoded != nil && record.HeaderSize+size > b.maxBytes
	batchFull := b.builder.Count() > 0 && b.builder.Size()+size > min(b.maxBytes, letterBytes)
	switch {
	case copyTooLarge:
		b.add(&record.Record{}, omittedTooLarge)
	case batchFull:
		b.remaining = nil
	default:
		headers := append(producerHeaders(source), description...)
		b.builder.Add(b.partition.manager.date, source.Key, source.Value, headers...)
		b.remaining = b.remaining[1:]
	}
}

// producerHeaders returns the headers of a record, except those with which a producer could forge a description.
func producerHeaders(source *record.Record) (headers []record.Header) {
	for key, value := range source.Headers() {
		if !bytes.HasPrefix(key, []byte(event.DeadLetterPrefix)) {
			headers = append(headers, record.Header{Key: string(key), Value: value})
		}
	}
	return headers
}

// describe returns the headers that say where a dead letter comes from, and why.
func (b *letterBatch) describe(l letter, omitted string) (headers []record.Header) {
	message := "Offset rejected by client."
	if l.status.state == exhausted {
		message = "Offset delivery count exceeded the threshold."
	}
	add := func(key, value string) {
		if value != "" {
			headers = append(headers, record.Header{Key: key, Value: []byte(value)})
		}
	}
	add(event.DeadLetterTopic, b.sourceTopic)
	add(event.DeadLetterTopicID, metadata.IDString(b.partition.tp.Topic))
	add(event.DeadLetterPartition, strconv.Itoa(int(b.partition.tp.Partition)))
	add(event.DeadLetterOffset, strconv.FormatInt(l.offset, 10))
	add(event.DeadLetterGroup, b.partition.group.name)
	add(event.DeadLetterDeliveries, strconv.Itoa(int(l.status.deliveries)))
	add(event.DeadLetterMessage, message)
	add(event.DeadLetterOmitted, omitted)
	return headers
}

// send appends the batch to the dead-letter topic, and ends the attempt with the result.
func (b *letterBatch) send() {
	p, m := b.partition, b.partition.manager
	count := int(b.builder.Count())
	if p.committed < p.letters.version {
		invariant.Violated("SG-4: dead letters of %s are written before snapshot %d is committed; the last is %d",
			p.tp, p.letters.version, p.committed)
	}
	if count == 0 || count > len(p.letters.queue) {
		invariant.Violated("SG-4: a batch has %d dead letters of %s, but %d are queued",
			count, p.tp, len(p.letters.queue))
	}

	batch := b.builder.Build()
	size := len(batch)
	m.sendingBytes += size
	p.relay(&event.ShareOp{Kind: event.ShareAppend, TP: b.destination, Batch: batch}, func(result *event.ShareResult) {
		m.sendingBytes -= size
		if result.Code == event.CodeNone {
			p.finishLetters(count)
			return
		}
		reason := cmp.Or(result.Reason, "its leader or too many of its replicas are unavailable")
		p.failAttempt(fmt.Sprintf("partition %d: %s (%s)", b.destination.Partition, reason, result.Code))
	})
}
