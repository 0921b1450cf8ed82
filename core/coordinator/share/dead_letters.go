package share

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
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
	// limitPollInterval is how often a partition that waits for maxWriting or maxSendingBytes checks them again.
	limitPollInterval = 10 * event.Millisecond
	// createTimeoutMs is how long the controller may take to create a dead-letter topic.
	createTimeoutMs = 5000
)

// deadLetters is a partition's progress in writing dead letters (SG-4). The partition queues some offsets, waits until
// a snapshot with their states is committed, and then makes one attempt at a time until the queue is empty.
type deadLetters struct {
	queue      []letter // ascending
	version    int64    // the snapshot that has the states of the queued offsets
	attempting bool
	retry      retry
	blocked    string // why the last attempt failed, for event.ShareState.Blocked
}

// letter is an offset that awaits its dead letter.
type letter struct {
	offset int64
	status status
}

// writeDeadLetters starts the next attempt if it is due. If only time prevents that, it returns when to try again, and
// otherwise event.Never.
func (p *partition) writeDeadLetters() event.Time {
	m, letters := p.manager, &p.letters
	if len(letters.queue) == 0 {
		p.queueLetters()
	}

	switch {
	case len(letters.queue) == 0 || letters.attempting || p.committed < letters.version:
		return event.Never
	case !letters.retry.due(m.now):
		return letters.retry.notBefore
	case m.writing >= maxWriting || m.sendingBytes >= maxSendingBytes:
		return m.now + limitPollInterval
	}
	letters.attempting = true
	m.writing++
	p.startAttempt()
	return event.Never
}

// queueLetters fills the empty queue from the window, and asks for a snapshot with the states of those offsets.
func (p *partition) queueLetters() {
	letters := &p.letters
	for first, s := range p.window.all() {
		if !s.awaitsDeadLetter() {
			continue
		}
		for offset := first; offset < s.end && len(letters.queue) < maxQueued; offset++ {
			letters.queue = append(letters.queue, letter{offset, s.status})
		}
	}
	if len(letters.queue) > 0 {
		letters.version = p.requestSave()
	}
}

// startAttempt writes some of the queued dead letters. Each path ends, now or in a later step, with one call of
// finishLetters, failAttempt, retryAttempt or endAttempt.
func (p *partition) startAttempt() {
	m, name := p.manager, p.group.config.deadLetterTopic
	settings := m.cfg.Settings.At(m.image, m.cfg.Node)
	prefix := settings.String(metadata.DeadLetterPrefix)
	topic := m.image.TopicNamed(name)
	limits := settings.Limits(m.image.Configs(event.ResourceTopic, name))

	switch {
	case name == "": // An operator has removed the topic from the group's configs, to discard the dead letters.
		p.finishLetters(len(p.letters.queue))
	case !strings.HasPrefix(name, prefix):
		p.failAttempt(fmt.Sprintf("its name must start with %q (%s)", prefix, metadata.DeadLetterPrefix))
	case topic == nil && settings.Bool(metadata.DeadLetterAutoCreate):
		p.createDeadLetterTopic()
	case topic == nil:
		p.failAttempt("it does not exist: create it with " + metadata.DeadLetterEnable + "=true")
	case m.image.Override(event.ResourceTopic, name, metadata.DeadLetterEnable) != "true":
		p.failAttempt("it does not accept dead letters: set " + metadata.DeadLetterEnable + "=true on it")
	case limits.Compacted:
		p.failAttempt("compaction would delete dead letters: set " + cleanupPolicyConfig + "=delete on it")
	default:
		p.writeBatch(topic, int(min(int64(limits.MaxMessageBytes), limits.SegmentBytes)))
	}
}

// writeBatch writes the first queued letters to topic, in a batch of at most maxBytes.
func (p *partition) writeBatch(topic *metadata.Topic, maxBytes int) {
	batch := &letterBatch{
		partition:   p,
		builder:     record.NewBuilder(),
		sourceTopic: p.manager.image.Topic(p.tp.Topic).Name,
		destination: event.TP{Topic: topic.ID, Partition: p.tp.Partition % topic.Count()},
		maxBytes:    maxBytes,
		remaining:   p.letters.queue,
	}
	omitted := ""
	if m := p.manager; p.group.config.copyRecords {
		if m.guard.MayCopy(m.image, p.group.name, batch.sourceTopic, topic.Name) {
			batch.readRecords()
			return
		}
		omitted = omittedPrivate
	}
	batch.addReferences(noEnd, omitted)
	batch.send()
}

func (p *partition) createDeadLetterTopic() {
	topic := event.CreateTopic{
		Name: p.group.config.deadLetterTopic, Partitions: -1, Replicas: -1,
		Configs: []event.ConfigEntry{
			{Key: cleanupPolicyConfig, Value: "delete"},
			{Key: metadata.DeadLetterEnable, Value: "true"},
			// A request that replaces the topic's configs must not stop the dead letters.
			{Key: metadata.ImplicitConfigs, Value: cleanupPolicyConfig + "," + metadata.DeadLetterEnable},
		},
	}
	req := &event.CreateTopics{TimeoutMs: createTimeoutMs, Topics: []event.CreateTopic{topic}, Automatic: true}
	call(p.manager, event.MetadataManager, req, func(reply *event.CreateTopicsReply) {
		result := &reply.Topics[0]
		if result.Code == event.CodeNone || result.Code == event.CodeTopicAlreadyExists {
			p.retryAttempt("") // The topic may not be in this broker's image yet.
		} else {
			p.failAttempt("it cannot be created: " + cmp.Or(result.Reason, result.Code.String()))
		}
	})
}

// endAttempt ends an attempt without a result, so that writeDeadLetters starts another.
func (p *partition) endAttempt() {
	m := p.manager
	if !p.letters.attempting {
		invariant.Violated("SG-10: an attempt to write the dead letters of %s ends twice", p.tp)
	}
	p.letters.attempting = false
	m.writing--
	if m.writing == 0 && m.sendingBytes != 0 {
		invariant.Violated("SG-10: no dead letters are being written, but %d bytes are counted", m.sendingBytes)
	}
	p.wakeAll()
}

// finishLetters ends an attempt that has committed or discarded the first n queued letters, and finishes their offsets.
func (p *partition) finishLetters(n int) {
	letters := &p.letters
	p.endAttempt()
	for _, written := range letters.queue[:n] {
		for first, s := range p.window.between(written.offset, written.offset+1) {
			if s.awaitsDeadLetter() { // A truncation of the log may have reset the offset.
				p.window.set(first, s.end, status{state: finished})
			}
		}
	}

	letters.queue = letters.queue[n:]
	letters.blocked = ""
	letters.retry.reset()
	p.requestSave()
}

// failAttempt ends an attempt because of a problem with the dead-letter topic, which the operator is shown.
func (p *partition) failAttempt(problem string) {
	p.manager.out.Hit("share/dead-letters-blocked")
	if mutant.Enabled(mutant.ShareLetterDropped) {
		p.finishLetters(len(p.letters.queue))
		return
	}
	// The text is part of each snapshot, so its length is limited.
	p.retryAttempt(fmt.Sprintf("cannot write to dead-letter topic %.255s: %.400s",
		p.group.config.deadLetterTopic, problem))
}

// retryAttempt ends an attempt that has written nothing, and delays the next. blocked is "" if nothing is wrong.
func (p *partition) retryAttempt(blocked string) {
	now, letters := p.manager.now, &p.letters
	p.endAttempt()
	letters.retry.fail(now)

	// A save also reveals that the group was deleted or reset, so it is repeated even if nothing has changed.
	if letters.blocked != blocked || now >= p.usedAt+idleTime {
		letters.blocked = blocked
		p.usedAt = now
		p.requestSave()
	}
}
