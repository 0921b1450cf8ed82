package check

import (
	"cmp"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
)

// sentBatches tracks produce requests for the max.message.bytes check. Its maps are never iterated.
type sentBatches struct {
	names map[event.UUID]string      // topic names, from Metadata responses
	first map[fingerprint]uint64     // logical time of each batch's first arrival
	sent  map[event.RequestID]uint64 // logical time of each request's arrival
}

// onProduce records that the batches of the last call of recordBatches are those of a request to this node.
func (s *configChecker) onProduce(t event.RequestID) { s.batches.sent[t] = s.clock }

// fingerprintsOf returns the fingerprints of the batches in req.
func fingerprintsOf(req *event.Produce) (batches []fingerprint) {
	for i := range req.Partitions {
		if b := req.Partitions[i].Batch; len(b) >= record.HeaderSize {
			batches = append(batches, fingerprintOf(b))
		}
	}
	return batches
}

// recordBatches records batches that arrived at any node. A later leader may have replicated them, and then
// acknowledges a retry as a duplicate regardless of the current limit.
func (s *configChecker) recordBatches(batches []fingerprint) {
	s.clock++
	if s.batches.first == nil {
		s.batches.first, s.batches.sent = map[fingerprint]uint64{}, map[event.RequestID]uint64{}
	}
	for _, key := range batches {
		s.batches.first[key] = cmp.Or(s.batches.first[key], s.clock)
	}
}

// checkMessageSize checks a produce response against max.message.bytes (message-size). It applies only if the limit is
// unambiguous: acknowledged before the request arrived, with no change requested since. Retries are skipped, because
// the first attempt may have been appended under an earlier limit.
func (s *configChecker) checkMessageSize(t event.RequestID, req *event.Produce, r *event.ProduceReply) violation {
	sent := s.batches.sent[t]
	delete(s.batches.sent, t)
	for i := range min(len(req.Partitions), len(r.Partitions)) {
		p := &req.Partitions[i]
		name := p.Name
		if !p.ID.IsZero() {
			name = s.batches.names[p.ID]
		}
		limit, at, ok := s.maxMessageBytes(name)
		if !ok || len(p.Batch) < record.HeaderSize || at >= sent || s.batches.first[fingerprintOf(p.Batch)] != sent {
			continue
		}
		s.cl.Count(property.MessageSize)
		switch size := len(p.Batch); {
		case r.Partitions[i].Code == event.CodeNone && size > limit:
			return violated(property.MessageSize,
				"batch of %d bytes was accepted, expected MESSAGE_TOO_LARGE: topic %s has max.message.bytes=%d", size,
				name, limit)
		case r.Partitions[i].Code == event.CodeMessageTooLarge && size <= limit && !s.topic(name).converts:
			return violated(property.MessageSize,
				"batch of %d bytes was rejected as too large, expected it to fit: topic %s has max.message.bytes=%d",
				size, name, limit)
		}
	}
	return violation{}
}

// maxMessageBytes returns the topic-level limit and the logical time of its acknowledgement. ok is false if another
// value may be in effect.
func (s *configChecker) maxMessageBytes(name string) (bytes int, since uint64, ok bool) {
	for _, cfg := range s.settings {
		if cfg.kind != event.ResourceTopic || cfg.name != name || cfg.key != "max.message.bytes" {
			continue
		}
		bytes, err := strconv.Atoi(cfg.value.Value)
		return bytes, cfg.ackedAt, cfg.known && len(cfg.pending) == 0 && err == nil
	}
	return 0, 0, false
}
