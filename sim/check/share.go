package check

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// shareChecker checks the share group. It takes requests and responses at the share managers, whose order and clock
// decide who holds a lock.
type shareChecker struct {
	cluster.NopObserver
	cl     *cluster.Cluster
	header *fault.Header
	node   int

	requests map[request]shareRequest // in progress
	conns    map[shareMember]map[event.ConnID]bool
	locks    map[shareLockKey]shareLock
	records  map[shareOffset]*shareRecord
}

type shareOffset struct {
	partition int32
	offset    int64
}

type shareRequest struct {
	*event.ShareFetch
	arrived uint64
}

type shareMember struct {
	node int
	id   string
}

type shareLockKey struct {
	node int
	shareOffset
}

type shareLock struct {
	member shareMember
	until  event.Time
}

type shareRecord struct {
	fetchedAt          uint64 // event number of the last request that received it, or 0
	lettered           bool
	accepted, rejected bool   // a consumer has asked for this
	settledAt          uint64 // event number of the first confirmation of either
	copied             *history.Value
}

func attachShare(r *run) cluster.Hooks {
	c := &shareChecker{
		header:   r.header,
		requests: map[request]shareRequest{}, conns: map[shareMember]map[event.ConnID]bool{},
		locks: map[shareLockKey]shareLock{}, records: map[shareOffset]*shareRecord{},
	}
	return cluster.Hooks{
		Observer: c,
		OnEvent:  func(cl *cluster.Cluster, node int, _ *event.Event) { c.cl, c.node = cl, node },
		OnReply:  c.onReply, OnEnd: func(cl *cluster.Cluster) { c.onEnd(cl, &r.clients) },
	}
}

// failf reports a violation about a record. Only the loss of the record, of the group's state or of a dead letter
// explains it, at or after event number since.
func (c *shareChecker) failf(name property.Name, at shareOffset, since uint64, format string, args ...any) {
	report(c.cl, at.violated(name, pretty.Sprintf(format, args...)), c.losses(at, since)...)
}

func (at shareOffset) violated(name property.Name, text string) violation {
	return violated(name, "offset %d of partition %d: %s", at.offset, at.partition, text)
}

func (c *shareChecker) losses(at shareOffset, since uint64) (scopes []waiver.Scope) {
	im := c.cl.Ledger().Image()
	state, _ := cluster.GroupPartition(im, workload.ShareGroup)
	source := im.TopicNamed(c.header.Topics[0].Name)
	for _, p := range c.cl.Ledger().Partitions() {
		if p.Name == workload.DeadLetterTopic || p.TP == state {
			scopes = append(scopes, p.Loss().Since(since))
		} else if source != nil && p.TP == source.TP(at.partition) {
			scopes = append(scopes, p.Loss().Offsets(at.offset, at.offset+1))
		}
	}
	return scopes
}

func (c *shareChecker) record(at shareOffset) *shareRecord {
	if c.records[at] == nil {
		c.records[at] = &shareRecord{}
	}
	return c.records[at]
}

func acknowledged(req *event.ShareFetch) iter.Seq2[shareOffset, event.AckType] {
	return func(yield func(shareOffset, event.AckType) bool) {
		for _, p := range req.Partitions {
			for _, a := range p.Acks {
				for offset := a.First; offset <= a.Last; offset++ {
					if !yield(shareOffset{p.TP.Partition, offset}, a.Type) {
						return
					}
				}
			}
		}
	}
}

func (c *shareChecker) unlock(holder func(shareMember) bool) {
	maps.DeleteFunc(c.locks, func(k shareLockKey, l shareLock) bool { return k.node == c.node && holder(l.member) })
}

// Stepped implements event.Observer.
func (c *shareChecker) Stepped(ev *event.Event, effects []event.Effect) {
	if ev.To.Role != event.RoleShare {
		return
	}
	switch m := ev.Body.(type) {
	case *event.CoordinatorCall:
		if req, ok := m.Request.(*event.ShareFetch); ok && req.Group == workload.ShareGroup {
			c.onRequest(ev.RequestID, req)
		}
	case *event.CancelRequest:
		c.unlock(func(holder shareMember) bool { return c.conns[holder][ev.RequestID.Conn] })
	case *event.ShareResult:
		if m.State.Token != 0 { // locks do not survive loading
			c.unlock(func(shareMember) bool { return true })
		}
	}
	for i := range effects {
		if result, ok := effects[i].Body.(*event.CoordinatorResult); ok {
			key := request{c.node, effects[i].RequestID}
			if reply, ok := result.Reply.(*event.ShareFetchReply); ok && c.requests[key].ShareFetch != nil {
				c.onResponse(ev.Now, c.requests[key], reply)
				delete(c.requests, key)
			}
		}
	}
}

func (c *shareChecker) onRequest(id event.RequestID, req *event.ShareFetch) {
	member := shareMember{c.node, req.Member}
	c.requests[request{c.node, id}] = (shareRequest{req, c.cl.Event()})
	if c.conns[member] == nil {
		c.conns[member] = map[event.ConnID]bool{}
	}
	c.conns[member][id.Conn] = true
	if req.Epoch == event.EpochLeave {
		c.unlock(func(holder shareMember) bool { return holder == member })
	}
	for at, kind := range acknowledged(req) {
		r := c.record(at)
		r.accepted, r.rejected = r.accepted || kind == event.AckAccept, r.rejected || kind == event.AckReject
		if key := (shareLockKey{c.node, at}); kind == event.AckRelease && c.locks[key].member == member {
			delete(c.locks, key)
		}
	}
}

func (c *shareChecker) onResponse(now event.Time, req shareRequest, reply *event.ShareFetchReply) {
	acquired := int32(0)
	for _, p := range reply.Partitions {
		for at, kind := range acknowledged(req.ShareFetch) {
			if at.partition == p.TP.Partition && p.Ack.Code == event.CodeNone &&
				(kind == event.AckAccept || kind == event.AckReject) {
				c.cl.Count(property.ShareRedelivery)
				c.record(at).settledAt = cmp.Or(c.record(at).settledAt, c.cl.Event())
			}
		}
		sent := map[int64]int{}
		for b := range record.Batches(p.Records) {
			for offset := b.BaseOffset(); offset < b.NextOffset(); offset++ {
				sent[offset]++
			}
		}
		for _, a := range p.Acquired {
			for at := (shareOffset{p.TP.Partition, a.First}); at.offset <= a.Last; at.offset++ {
				c.cl.Count(property.ShareResponse, property.ShareLock)
				acquired++
				switch limit := c.header.Share.Deliveries; {
				case sent[at.offset] != 1:
					c.failf(property.ShareResponse, at, c.cl.Event(), "is in %d batches of the response, expected 1",
						sent[at.offset])
				case req.Strict && acquired > req.MaxRecords:
					c.failf(property.ShareResponse, at, c.cl.Event(), "exceeds the limit of %d records", req.MaxRecords)
				case a.Deliveries < 1 || int(a.Deliveries) > limit:
					c.failf(property.ShareResponse, at, c.cl.Event(), "has the delivery count %d, expected 1 to %d",
						a.Deliveries, limit)
				}
				c.onDelivery(now, req, at)
			}
		}
	}
}

func (c *shareChecker) onDelivery(now event.Time, req shareRequest, at shareOffset) {
	r, key := c.record(at), shareLockKey{c.node, at}
	r.fetchedAt = req.arrived
	if r.settledAt != 0 && r.settledAt < req.arrived {
		c.failf(property.ShareRedelivery, at, r.settledAt,
			"delivered again, although its acknowledgement was confirmed at event %d", r.settledAt)
	}
	if l, locked := c.locks[key]; locked && now < l.until {
		c.failf(property.ShareLock, at, c.cl.Event(),
			"delivered to %s while it is locked for %s", req.Member, l.member.id)
	}
	c.locks[key] = shareLock{shareMember{c.node, req.Member}, now + workload.ShareLockMs*event.Millisecond}
}

// onReply checks the dead letters that the final consumer reads.
func (c *shareChecker) onReply(cl *cluster.Cluster, _ int, _ event.RequestID, request, reply event.Body) {
	req, ok := request.(*event.Fetch)
	if !ok || len(req.Partitions) != 1 || req.Partitions[0].Name != workload.DeadLetterTopic {
		return
	}
	for b := range record.Batches(reply.(*event.FetchReply).Partitions[0].Records) {
		if err := b.WalkStored(b.Records(), c.onLetter); err != nil {
			cl.Fail(property.DeadLetter, "malformed dead letter: "+err.Error())
		}
	}
}

func (c *shareChecker) onLetter(letter *record.Record) error {
	h, limits := map[string]string{}, c.header.Share
	for key, value := range letter.Headers() {
		h[string(key)] = string(value)
	}
	var at shareOffset
	_, err := fmt.Sscan(h[event.DeadLetterPartition]+" "+h[event.DeadLetterOffset], &at.partition, &at.offset)
	r := c.record(at)
	c.cl.Count(property.DeadLetter)
	r.lettered = true
	if !r.rejected && h[event.DeadLetterDeliveries] != strconv.Itoa(limits.Deliveries) {
		c.failf(property.DeadLetter, at, 0,
			"has the dead letter %v, but was neither rejected nor at the delivery limit", h)
	}
	if limits.Copy && h[event.DeadLetterOmitted] == "" {
		r.copied = new(history.ParseValue(letter.Value))
	}
	return err
}

// onEnd compares the outcomes with the final reads of the topic. Outcomes are due once the group has no lag.
func (c *shareChecker) onEnd(cl *cluster.Cluster, seen *Clients) {
	if cl.HaltReason() != "" {
		return
	}
	t := &c.header.Topics[0]
	for _, op := range seen.History {
		if !op.Final || op.Topic != t.Name || op.Partition >= t.Partitions || op.Outcome != history.OK {
			continue
		}
		visible := map[int64]bool{}
		for _, stored := range op.Records {
			at := shareOffset{op.Partition, stored.Offset}
			visible[at.offset] = true
			if seen.ShareDrained {
				cl.Count(property.ShareOutcome)
			}
			if r := c.record(at); seen.ShareDrained && !r.accepted && !r.lettered && !c.deleted(t.Name, at) {
				c.failf(property.ShareOutcome, at, 0,
					"was neither accepted nor dead-lettered, but the group reports no lag: %+v", *r)
			} else if r.copied != nil && *r.copied != stored.Value && t.Compacted == nil {
				c.failf(property.DeadLetter, at, 0, "has the value %v, but its dead letter has %v", stored.Value,
					*r.copied)
			}
		}
		for at := (shareOffset{op.Partition, op.Offset}); at.offset < op.End && t.Compacted == nil; at.offset++ {
			if r := c.record(at); r.fetchedAt != 0 && !visible[at.offset] {
				f := at.violated(property.ShareResponse, "was delivered, but a read_committed consumer does not see it")
				scopes := c.losses(at, 0)
				if p := cl.Ledger().Partition(tpOf(op)); p != nil {
					scopes = append(scopes, p.MarkerLoss(at.offset, r.fetchedAt)...)
				}
				report(cl, f, scopes...)
			}
		}
	}
}

// deleted reports whether retention or compaction may have removed a record before the group could receive it.
func (c *shareChecker) deleted(topic string, at shareOffset) bool {
	t := c.cl.Image(0).TopicNamed(topic)
	tp := event.TP{Topic: t.ID, Partition: at.partition}
	p := c.cl.Ledger().Partition(tp)
	return p != nil && at.offset < max(p.Visible, p.Rewritten)
}
