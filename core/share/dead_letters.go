package share

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

const (
	// maxQueued limits the dead letters that a partition prepares at once.
	maxQueued = 1000
	// maxWriting limits the partitions that have a batch of dead letters in memory.
	maxWriting = 8
	// letterBytes is the size of a read, and the size at which a batch of dead letters is full.
	letterBytes = 256 << 10
	// maxSendingBytes is the size of the batches in flight at which no more are built. A batch with one large record
	// exceeds letterBytes, and its size is known only after decompression.
	maxSendingBytes = 2 * maxWriting * letterBytes
)

// deadLetters is a partition's progress in writing dead letters (SG-4).
type deadLetters struct {
	queue   []letter // ascending
	version int64    // the snapshot that has the states of the queued offsets
	busy    bool
	retry   retry
	blocked string // see event.ShareState
}

type letter struct {
	offset int64
	status
}

// writeDeadLetters starts the next attempt if it is due. Otherwise it returns when that is, if it depends on the time.
func (p *partition) writeDeadLetters() event.Time {
	d := &p.letters
	if len(d.queue) == 0 {
		for first, s := range p.all() {
			for ; s.awaitsDeadLetter() && first < s.end && len(d.queue) < maxQueued; first++ {
				d.queue, d.version = append(d.queue, letter{first, s.status}), p.save()
			}
		}
	}
	switch {
	case len(d.queue) == 0 || d.busy || p.committed < d.version:
	case p.now < d.retry.until:
		return d.retry.until
	case p.writing >= maxWriting || p.sendingBytes >= maxSendingBytes:
		return p.now + 10*event.Millisecond
	default:
		d.busy = true
		p.writing++
		p.attempt()
	}
	return event.Never
}

// attempt writes some of the queued dead letters. Each path ends with one call of endAttempt or stopWriting.
func (p *partition) attempt() {
	name, settings := p.deadLetterTopic, p.cfg.Settings.At(p.image, p.cfg.Node)
	t, limits := p.image.TopicNamed(name), settings.Limits(p.image.Configs(event.ResourceTopic, name))
	switch prefix := settings.String(metadata.DeadLetterPrefix); {
	case name == "": // an operator has chosen to discard them
		p.endAttempt(len(p.letters.queue), "")
	case !strings.HasPrefix(name, prefix):
		p.endAttempt(0, fmt.Sprintf("its name must start with %q (%s)", prefix, metadata.DeadLetterPrefix))
	case t == nil && settings.Bool(metadata.DeadLetterAutoCreate):
		p.createDeadLetterTopic()
	case t == nil:
		p.endAttempt(0, "it does not exist: create it with "+metadata.DeadLetterEnable+"=true")
	case p.image.Override(event.ResourceTopic, name, metadata.DeadLetterEnable) != "true":
		p.endAttempt(0, "it does not accept dead letters: set "+metadata.DeadLetterEnable+"=true on it")
	case limits.Compacted:
		p.endAttempt(0, "compaction would delete dead letters: set cleanup.policy=delete on it")
	default:
		b := &letterBatch{
			p: p, builder: record.NewBuilder(), source: p.image.Topic(p.tp.Topic).Name, queue: p.letters.queue,
			to:    event.TP{Topic: t.ID, Partition: p.tp.Partition % t.Count()},
			limit: int(min(int64(limits.MaxMessageBytes), limits.SegmentBytes)),
		}
		if p.copyRecords {
			b.readRecords()
		} else {
			b.addReferences(noEnd, "")
			b.send()
		}
	}
}

// stopWriting ends an attempt without a result, so that writeDeadLetters starts another.
func (p *partition) stopWriting() {
	p.letters.busy = false
	p.writing--
	p.notify()
}

// endAttempt finishes the offsets of the first n queued letters, or records a problem with the dead-letter topic.
func (p *partition) endAttempt(n int, problem string) {
	d := &p.letters
	p.stopWriting()
	if problem != "" {
		if mutant.Enabled(mutant.ShareLetterDropped) {
			n = len(d.queue)
		}
		p.out.Hit("share/dead-letters-blocked")
		problem = fmt.Sprintf("cannot write to dead-letter topic %.255s: %.400s", p.deadLetterTopic, problem)
	}
	if n == 0 {
		// A save also reveals that the group was deleted or reset, so it is repeated even if nothing has changed.
		d.retry.fail(p.now)
		if d.blocked != problem || p.now >= p.usedAt+idleTime {
			d.blocked, p.usedAt = problem, p.now
			p.save()
		}
		return
	}
	for _, l := range d.queue[:n] {
		for first, s := range p.between(l.offset, l.offset+1) {
			if s.awaitsDeadLetter() { // unless the log was truncated
				p.set(first, s.end, status{state: finished})
			}
		}
	}
	d.queue, d.blocked, d.retry = d.queue[n:], "", newRetry()
	p.save()
}

func (p *partition) createDeadLetterTopic() {
	req := &event.CreateTopics{TimeoutMs: 5000, Topics: []event.CreateTopic{{
		Name: p.deadLetterTopic, Partitions: -1, Replicas: -1,
		Configs: []event.ConfigEntry{
			{Key: "cleanup.policy", Value: "delete"}, {Key: metadata.DeadLetterEnable, Value: "true"},
		},
	}}}
	call(p.Manager, event.MetadataManager, req, func(reply *event.CreateTopicsReply) {
		if t := &reply.Topics[0]; t.Code != event.CodeNone && t.Code != event.CodeTopicAlreadyExists {
			p.endAttempt(0, "it cannot be created: "+t.Reason)
		} else {
			p.endAttempt(0, "")
		}
	})
}

// letterBatch builds one batch from the front of a partition's queue.
type letterBatch struct {
	p       *partition
	builder *record.Builder
	source  string // topic name
	to      event.TP
	limit   int      // bytes
	queue   []letter // not added yet; empty once the batch is full
}

// Values of the header event.DeadLetterOmitted.
const (
	omittedDeleted  = "the record was deleted from its topic"
	omittedTooLarge = "the record exceeds the size limit of the dead-letter topic"
	omittedEncoding = "the record cannot be decompressed"
)

func (b *letterBatch) readRecords() {
	p := b.p
	grant := event.ShardGrant{Item: p.fetchItem(b.queue[0].offset), Bytes: letterBytes, Whole: true}
	grant.Item.ReadCommitted = false
	call(p.Manager, p.shard(), &event.ShardRead{Items: []event.ShardGrant{grant}}, func(data *event.ShardData) {
		defer p.returnBuffers(data.Held)
		if p.sendingBytes >= maxSendingBytes {
			p.stopWriting()
			return
		}
		r := &data.Results[0]
		if r.Code == event.CodeOffsetOutOfRange {
			b.addReferences(max(r.LogStart, grant.Item.Offset+1), omittedDeleted)
		}
		for batch := range record.Batches(r.Records) {
			if len(b.queue) > 0 && b.queue[0].offset < batch.NextOffset() {
				b.addCopies(batch)
			}
		}
		switch {
		case b.builder.Count() > 0:
			b.send()
		case r.Code == event.CodeNone:
			p.endAttempt(0, "")
		default:
			p.endAttempt(0, fmt.Sprintf("offset %d cannot be read for copying (error %d)", grant.Item.Offset, r.Code))
		}
	})
}

func (b *letterBatch) addCopies(batch record.Batch) {
	var err error
	records, omitted := batch.Records(), omittedDeleted
	if batch.Codec() != record.CodecNone && b.p.cfg.Inflate != nil {
		records, err = b.p.cfg.Inflate(batch, nil)
	}
	if err != nil || batch.WalkStored(records, func(r *record.Record) error {
		offset := batch.BaseOffset() + int64(r.Index)
		b.addReferences(offset, omittedDeleted)
		if len(b.queue) > 0 && b.queue[0].offset == offset {
			b.add(r, "")
		}
		return nil
	}) != nil {
		omitted = omittedEncoding
	}
	b.addReferences(batch.NextOffset(), omitted)
}

// addReferences adds the letters below end without their records.
func (b *letterBatch) addReferences(end int64, omitted string) {
	for len(b.queue) > 0 && b.queue[0].offset < end {
		b.add(&record.Record{}, omitted)
	}
}

// add adds the next letter with the content of r, or ends the batch if it is full.
func (b *letterBatch) add(r *record.Record, omitted string) {
	const overhead = 8 // bounds the length fields that a header, or the record, adds
	var headers []record.Header
	for key, value := range r.Headers() {
		if !bytes.HasPrefix(key, []byte(event.DeadLetterPrefix)) { // a producer must not forge them
			headers = append(headers, record.Header{Key: string(key), Value: value})
		}
	}
	l, size, message := b.queue[0], len(r.Encoded)+2*overhead, "Offset rejected by client."
	if l.state == exhausted {
		message = "Offset delivery count exceeded the threshold."
	}
	for _, h := range [][2]string{
		{event.DeadLetterTopic, b.source},
		{event.DeadLetterPartition, strconv.Itoa(int(b.p.tp.Partition))},
		{event.DeadLetterOffset, strconv.FormatInt(l.offset, 10)},
		{event.DeadLetterGroup, b.p.name},
		{event.DeadLetterDeliveries, strconv.Itoa(int(l.deliveries))},
		{event.DeadLetterMessage, message},
		{event.DeadLetterOmitted, omitted},
	} {
		if h[1] != "" {
			headers = append(headers, record.Header{Key: h[0], Value: []byte(h[1])})
			size += len(h[0]) + len(h[1]) + overhead
		}
	}
	switch {
	case r.Encoded != nil && record.HeaderSize+size > b.limit:
		b.add(&record.Record{}, omittedTooLarge)
	case b.builder.Count() > 0 && b.builder.Size()+size > min(b.limit, letterBytes):
		b.queue = nil
	default:
		b.builder.Add(b.p.wall, r.Key, r.Value, headers...)
		b.queue = b.queue[1:]
	}
}

func (b *letterBatch) send() {
	p, n := b.p, int(b.builder.Count())
	batch := b.builder.Build()
	size := len(batch)
	p.sendingBytes += size
	p.relay(&event.ShareOp{Kind: event.ShareAppend, TP: b.to, Batch: batch}, func(r *event.ShareResult) {
		p.sendingBytes -= size
		if r.Code == event.CodeNone {
			p.endAttempt(n, "")
		} else {
			p.endAttempt(0, fmt.Sprintf("partition %d: %s (error %d)", b.to.Partition,
				cmp.Or(r.Reason, "its leader or too many of its replicas are unavailable"), r.Code))
		}
	})
}
