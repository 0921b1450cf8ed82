package workload

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
)

// session is the client's side of a fetch session (KIP-227). With the zero value, the next fetch creates a session.
type session struct {
	id    int32
	epoch int32
	parts []sessionPart
}

// sessionPart holds the last requested offset and the last reported state of one partition.
type sessionPart struct {
	partitionRef
	offset        int64
	reported      bool
	highWatermark int64
	logStart      int64
}

func (s *session) find(at partitionRef) *sessionPart {
	for i := range s.parts {
		if s.parts[i].partitionRef == at {
			return &s.parts[i]
		}
	}
	return nil
}

// changedParts returns the partitions that a request must list: all for a new session, otherwise those that are new
// or have a new offset.
func (s *session) changedParts(parts []fetchPart) []fetchPart {
	if s.id == 0 {
		return parts
	}
	var out []fetchPart
	for _, x := range parts {
		if p := s.find(x.partitionRef); p == nil || p.offset != x.op.Offset {
			out = append(out, x)
		}
	}
	return out
}

// fillRequest sets the session fields and forgotten topics of req, and makes parts the session's partitions.
func (s *session) fillRequest(c *Client, req *kmsg.FetchRequest, parts []fetchPart) {
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	var kept []sessionPart
	for _, x := range parts {
		p := sessionPart{partitionRef: x.partitionRef}
		if old := s.find(x.partitionRef); old != nil {
			p = *old
		}
		p.offset = x.op.Offset
		kept = append(kept, p)
	}
	if s.id != 0 {
		for _, p := range s.parts {
			gone := !slices.ContainsFunc(kept, func(k sessionPart) bool { return k.partitionRef == p.partitionRef })
			if t := &c.topics[p.topic]; gone {
				req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
					Topic: t.Name, TopicID: t.id, Partitions: []int32{p.partition},
				})
			}
		}
	}
	s.parts = kept
}

// advance updates the session's ID and epoch from resp, and reports whether resp is incremental.
func (s *session) advance(resp *kmsg.FetchResponse) (incremental bool) {
	incremental = s.id != 0
	s.id, s.epoch = resp.SessionID, s.epoch+1
	if s.id == 0 {
		s.epoch = 0
	}
	return incremental
}

// handleOmitted completes the operation for a partition that an incremental response omitted as unchanged.
func (r *consumer) handleOmitted(c *Client, m Moment, x fetchPart) {
	p := r.session.find(x.partitionRef)
	if p == nil || !p.reported {
		c.fail(
			fmt.Sprintf("incremental Fetch response omits %s/%d, expected it because the session has not reported "+
				"its state yet", c.topics[x.topic].Name, x.partition))
		return
	}
	x.op.Return, x.op.Outcome = m.Event, history.OK
	x.op.HighWatermark, x.op.LogStart = p.highWatermark, p.logStart
}

// recordState saves the state that a response reported for a partition.
func (s *session) recordState(at partitionRef, part *kmsg.FetchResponseTopicPartition) {
	if p := s.find(at); p != nil {
		p.reported = event.Code(part.ErrorCode) == event.CodeNone
		p.highWatermark, p.logStart = part.HighWatermark, part.LogStartOffset
	}
}
