package mirror

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

const (
	accountsTopic  = "accounts"  // fails back, if the standby is promoted after the target
	auditTopic     = "audit"     // is not mirrored
	readerGroup    = "reader"    // commits the end of accountsTopic during the failback
	processorGroup = "processor" // commits beyond that end in a transaction
)

// runningClients are the clients of the target that the operator has not stopped before the failback. Besides running
// on their own, they act just before the command's requests, where a missing fence would matter.
type runningClients struct {
	acknowledged map[place]int64 // the offset after the last acknowledged record; never iterated
	open         []*transaction
	// committedAt is when the last successful commit of a transaction with records in accountsTopic was sent.
	committedAt event.Time
	// readerInDoubt is set if a commit of readerGroup got no response, and so may arrive after the failback.
	readerInDoubt bool
	stopped       bool
}

// createTopics creates the clients' topics in the target, and writes to them.
func (c *runningClients) createTopics(a *client) {
	for _, at := range []place{{accountsTopic, 0}, {accountsTopic, 1}, {auditTopic, 0}} {
		a.retry(property.Liveness, func() string {
			a.exchange(a.target.Dial, a.rand.IntN(a.target.brokers), &kmsg.CreateTopicsRequest{
				TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{
					{Topic: at.topic, NumPartitions: 2, ReplicationFactor: int16(min(3, a.target.brokers))},
				},
			})
			return c.write(a, at)
		})
	}
}

// write tries once to append a record, and returns the obstacle or "".
func (c *runningClients) write(a *client, at place) string {
	base, code := a.produceLocal(at)
	if code != event.CodeNone {
		return fmt.Sprintf("%s rejects a record with %d", at, code)
	}
	c.acknowledged[at] = max(c.acknowledged[at], base+1)
	return ""
}

// keepWriting writes to all mirrored topics until the failback has ended.
func (c *runningClients) keepWriting(a *client) {
	for places := a.places(a.target); !c.stopped && len(places) > 0; a.sleep(a.between(20*ms, 300*ms)) {
		c.write(a, pick(a.rand, places...))
	}
}

// begin opens a transaction with a record in auditTopic, and either a record or an offset in accountsTopic.
func (c *runningClients) begin(a *client, id string, writes bool) {
	t := &transaction{id: id, writes: writes}
	a.retry(property.Liveness, func() string {
		if code := t.init(a, a.target, 600_000); code != event.CodeNone {
			return fmt.Sprintf("transactional ID %s gets error %d instead of a producer", id, code)
		}
		if code := t.fill(a); code != event.CodeNone {
			return fmt.Sprintf("the transaction of %s fails with %d", id, code)
		}
		return ""
	})
	c.open = append(c.open, t)
}

func (t *transaction) fill(a *client) event.Code {
	_, code := a.produceBatch(a.target, place{auditTopic, 0}, &t.id, a.transactionalBatch(t.producer))
	if code != event.CodeNone {
		return code
	}
	if t.writes {
		_, code = a.produceBatch(a.target, place{accountsTopic, a.rand.Int32N(2)}, &t.id,
			a.transactionalBatch(t.producer))
		return code
	}
	return t.commitOffset(a, a.target, processorGroup, place{accountsTopic, 0}, movedOffset)
}

// commitOne tries once to commit one of the open transactions, if any is left.
func (c *runningClients) commitOne(a *client) {
	if len(c.open) == 0 {
		return
	}
	i := a.rand.IntN(len(c.open))
	t, sentAt := c.open[i], a.now
	c.open = slices.Delete(c.open, i, i+1)
	switch code := t.commit(a, a.target); {
	case code == event.CodeNone && t.writes:
		c.committedAt = sentAt
	case code == event.CodeProducerFenced:
		a.source.Hit("mirroring/failback-fenced")
	}
}

// forgetExpired forgets the acknowledged records of a topic that retention has deleted before its truncation. The
// failback does not discard those.
func (c *runningClients) forgetExpired(a *client, topic event.UUID) {
	t := a.target.Ledger().Image().Topic(topic)
	if t == nil || !t.IsFenced() {
		return
	}
	for number := range t.Count() {
		at := place{t.Name, number}
		if own, _ := a.target.committed(at); c.acknowledged[at] <= own.Visible {
			delete(c.acknowledged, at)
		}
	}
}

// interfere runs just before the command sends req.
func (c *runningClients) interfere(a *client, req event.Body) {
	if truncation, ok := req.(*event.FailBack); ok && !truncation.ValidateOnly {
		c.forgetExpired(a, truncation.Topic)
	}
	accounts, at := a.target.Ledger().Image().TopicNamed(accountsTopic), place{accountsTopic, 0}
	switch req := req.(type) {
	case *event.FenceTopic:
		if req.Fence.Topic == accounts.ID {
			pick(a.rand, func() {}, func() { c.write(a, at) }, func() { c.commitOne(a) })()
		}
	case *event.FailBack:
		if req.Topic == accounts.ID && !req.ValidateOnly {
			c.write(a, at)
			c.commitOne(a)
			c.commitEnd(a, at)
		}
	}
}

// commitEnd commits the end of a partition for readerGroup.
func (c *runningClients) commitEnd(a *client, at place) {
	reply := ask[*event.GroupReply](a, a.target, a.coordinator(a.target, readerGroup), &event.OffsetCommit{
		GroupID: readerGroup, Generation: -1, Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: at.topic},
			Partitions:    []event.PartitionOffset{{Partition: at.partition, Offset: c.acknowledged[at]}},
		}},
	})
	// An earlier request of the command may have completed the failback meanwhile.
	c.readerInDoubt = c.readerInDoubt || reply == nil || a.target.Ledger().Image().IsMirrored(at.topic)
}

// checkAborted verifies that the failback of accountsTopic has ended the transactions of idle producers
// (failback-fenced). It must precede finish, because a refused commit ends a transaction too.
func checkAborted(a *client) {
	a.retry(property.FailbackFenced, func() string {
		if got := a.read(a.target, place{auditTopic, 0}); got == nil || got.stable < got.end {
			return "a transaction is still open in the topic that is not mirrored"
		}
		return ""
	})
}

// finish ends the clients after the failback. The idle producers try to commit.
func (c *runningClients) finish(a *client) {
	c.stopped = true
	for len(c.open) > 0 {
		c.commitOne(a)
	}
}

// check verifies that no client has succeeded with something that a partition has lost, and that the last accepted plan
// does not list (failback-fenced).
func (c *runningClients) check(a *client, at place, listed accepted) {
	a.source.Count(property.FailbackFenced)
	if end := c.acknowledged[at]; end > listed.End {
		a.fail(property.FailbackFenced, "%s has acknowledged offset %d, but the plan is %+v", at, end-1, listed)
	}
	if at != (place{accountsTopic, 0}) {
		return
	}
	if c.committedAt >= listed.at {
		a.fail(property.FailbackFenced, "a transaction has committed after the plan, and lost its record in topic %s",
			at.topic)
	}
	groups := []string{processorGroup}
	if !c.readerInDoubt {
		groups = append(groups, readerGroup)
	}
	a.retry(property.FailbackFenced, func() string {
		for _, id := range groups {
			if got := a.stableOffsets(a.target, id); got == nil || got[at].Offset > listed.Divergence {
				return pretty.Sprintf("%s diverges at offset %d, but group %s has %+v",
					at, listed.Divergence, id, got[at])
			}
		}
		return ""
	})
}
