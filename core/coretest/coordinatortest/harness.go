// Package coordinatortest runs a coordinator.Runtime against an in-memory log with one partition.
package coordinatortest

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// MaxBatch is the harness's batch limit in bytes.
const MaxBatch = 32 << 10

// MaxBytes is the harness's memory limit.
const MaxBytes = 16 << 20

// Share is the part of each limit that a principal may hold, once AddUsers has been called.
const Share = 75

// Harness plays the router and the shard. Tests may change its exported fields between calls.
type Harness struct {
	Runtime *coordinator.Runtime
	Image   *metadata.Image
	Log     []record.Batch
	Writes  []int // the number of batches in each write
	Now     event.Time
	Paused  bool           // shard requests wait for a later Advance
	Failure event.Code     // the shard's response to every request; a write that times out is still appended
	Sent    []event.Effect // requests to the relay and the metadata manager, until Respond

	Principal string // the sender of the next calls

	purged  int64
	results []*Result
	waiting []event.Effect
}

// Result receives the response to a call. Reply is nil until then.
type Result struct{ Reply event.Body }

// New returns a harness whose broker, number 1, has loaded an empty log.
func New(newState func(*coordinator.Partition) coordinator.State) *Harness {
	h := &Harness{Image: metadata.New(event.UUID{1}), Runtime: coordinator.New(coordinator.Config{
		Node: 1, Role: event.RoleGroups, Shards: 1, Topic: metadata.OffsetsTopic,
		MaxBatch: MaxBatch, MaxBytes: MaxBytes, Pools: fair.Policy{Share: Share, StoredUsersOnly: true},
		NewState: newState,
	})}
	h.Apply(&metadata.RegisterBrokerRecord{Broker: 1})
	h.CreateTopic(metadata.OffsetsTopic, 1)
	return h
}

// Apply publishes an image with the given records.
func (h *Harness) Apply(records ...metadata.Record) {
	e := h.Image.Edit()
	for i, r := range records {
		if err := e.Apply(h.Image.Offset()+1+int64(i), 1, r); err != nil {
			panic(err) //pure:ok a mistake in the test
		}
	}
	h.Image = e.Image()
	h.step(event.KindMessage, event.RequestID{}, &event.ImageUpdate{Image: h.Image})
}

// CreateTopic creates a topic and returns its ID. IDs increase.
func (h *Harness) CreateTopic(name string, partitions int32) event.UUID {
	id, one := event.UUID{1, byte(h.Image.Offset() >> 8), byte(h.Image.Offset())}, []event.NodeID{1}
	records := []metadata.Record{&metadata.TopicRecord{Name: name, ID: id}}
	for p := range partitions {
		records = append(records, &metadata.PartitionRecord{
			Partition: p, Topic: id, Replicas: one, ISR: one, Leader: 1,
		})
	}
	h.Apply(records...)
	return id
}

// AddUsers gives the cluster several users, so that Share applies.
func (h *Harness) AddUsers() {
	for _, user := range []string{"a", "b"} {
		h.Apply(&metadata.CredentialRecord{User: user, Mechanism: event.ScramSHA256})
	}
}

// Reload starts a new leader epoch and gives the runtime a millisecond to load the log.
func (h *Harness) Reload() {
	id := h.Image.TopicNamed(metadata.OffsetsTopic).ID
	h.Apply(&metadata.PartitionChangeRecord{Topic: id, Leader: 1, Recovering: -1})
	h.Advance(event.Millisecond)
}

// ElectUncleanly records an unclean election in the first partition of a topic, and waits like Reload.
func (h *Harness) ElectUncleanly(topic string) {
	t := h.Image.TopicNamed(topic)
	h.Apply(&metadata.PartitionChangeRecord{Topic: t.ID, Leader: 1, UncleanEpoch: t.Partition(0).LeaderEpoch + 1})
	h.Advance(event.Millisecond)
}

// Call sends a request.
func (h *Harness) Call(req event.Rejectable) *Result {
	r := &Result{}
	h.results = append(h.results, r)
	h.step(event.KindMessage, event.RequestID{}, &event.CoordinatorCall{
		Index: len(h.results) - 1, Request: req, Principal: h.Principal,
	})
	return r
}

// Respond answers the oldest request in Sent, and returns it.
func (h *Harness) Respond(reply event.Body) event.Body {
	e := h.Sent[0]
	h.Sent = h.Sent[1:]
	h.step(event.KindMessage, e.RequestID, reply)
	return e.Body
}

// Advance moves the clocks forward by d, ticking at each deadline.
func (h *Harness) Advance(d event.Time) {
	end := h.Now + d
	for next := h.Now; next <= end; next = h.Runtime.NextDeadline() {
		h.Now = next
		h.step(event.KindTick, event.RequestID{}, nil)
	}
	h.Now = end
}

func (h *Harness) step(kind event.Kind, id event.RequestID, body event.Body) {
	var out event.Buf
	wall := int64(1_700_000_000_000) + int64(h.Now/event.Millisecond)
	h.Runtime.Step(&event.Event{Kind: kind, Now: h.Now, Wall: wall, RequestID: id, Body: body}, &out)
	for _, e := range out.Effects() {
		switch r := e.Body.(type) {
		case *event.CoordinatorResult:
			h.results[r.Index].Reply = r.Reply
		case *event.VerifyTxn, *event.WriteMarker, *event.PIDRequest, *event.Forward:
			h.Sent = append(h.Sent, e)
		default:
			h.waiting = append(h.waiting, e)
		}
	}
	if !h.Paused && len(h.waiting) > 0 {
		e := h.waiting[0]
		h.waiting = h.waiting[1:]
		h.step(event.KindMessage, e.RequestID, h.serve(e.Body))
	}
}

func (h *Harness) serve(req event.Body) event.Body {
	end, code := int64(0), h.Failure
	if len(h.Log) > 0 {
		end = h.Log[len(h.Log)-1].NextOffset()
	}
	switch req := req.(type) {
	case *event.ShardProduce:
		item := req.Items[0]
		h.Writes = append(h.Writes, len(req.Items))
		if _, p := h.Image.Partition(item.TP); item.Internal && p.LeaderEpoch != item.LeaderEpoch {
			code = event.CodeNotLeaderOrFollower
		} else if code == event.CodeNone || code == event.CodeRequestTimedOut {
			for _, item := range req.Items {
				b := record.Batch(bytes.Clone(item.Batch))
				b.Stamp(end, p.LeaderEpoch)
				h.Log, end = append(h.Log, b), b.NextOffset()
			}
		}
		return &event.ShardProduced{Results: slices.Repeat([]event.ProducePartitionReply{{Code: code}}, len(req.Items))}
	case *event.ShardRead:
		var page []byte
		for _, b := range h.Log {
			if g := req.Items[0]; code == 0 && b.NextOffset() > g.Item.Offset && int64(len(page)) < g.Bytes {
				page = append(page, b...)
			}
		}
		return &event.ShardData{
			Results: []event.FetchPartitionReply{{Code: code, Records: [][]byte{page}}}, Purged: h.purged,
		}
	}
	return &event.ShardListedOffsets{Results: []event.ListOffsetsPartitionReply{{Code: code, Offset: end}}}
}

// Records returns the records in the log, with their offsets in Index.
func (h *Harness) Records() (all []record.Record) {
	for _, b := range h.Log {
		_ = b.WalkStored(b.Records(), func(r *record.Record) error { // the runtime built the batch
			all = append(all, *r)
			all[len(all)-1].Index += int32(b.BaseOffset())
			return nil
		})
	}
	return all
}

// Compact keeps the latest record of each key, and its tombstone only on request. It leaves sparse batches, empty
// batches and gaps between batches.
func (h *Harness) Compact(keepTombstones bool) {
	all, latest := h.Records(), map[string]int32{}
	for _, r := range all {
		latest[string(r.Key)] = r.Index
		if r.Value == nil && !keepTombstones {
			h.purged = int64(r.Index) + 1
		}
	}
	var log []record.Batch
	for i, b := range h.Log {
		cleaned, count := slices.Clone(b[:record.HeaderSize]), uint32(0)
		for _, r := range all[:b.Count()] {
			if latest[string(r.Key)] == r.Index && (r.Value != nil || keepTombstones) {
				cleaned, count = append(cleaned, r.Encoded...), count+1
			}
		}
		all = all[b.Count():]
		binary.BigEndian.PutUint32(cleaned[record.HeaderSize-4:], count)
		cleaned.Seal()
		if count > 0 || (len(h.Log)-i)%2 == 1 {
			log = append(log, cleaned)
		}
	}
	h.Log = log
}
