package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// CommitTier (key 20033), version 0, between brokers; a Highwater extension (docs/internals/protocol/brokers.md).
//
//	request  => broker [topic_id partition leader_epoch state] [purged_topic_id]
//	response => error_code processed metadata_offset
//
// state is an event.TierState as compact bytes. Each message and commit ends with an empty tagged field section.
func commitTier() handler {
	return handler{
		key:     kafka.KeyCommitTier,
		request: func() kmsg.Request { return &commitTierRequest{} },
		decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
			b := &p.request.(*commitTierRequest).CommitTier
			return &event.Forward{Broker: b.Broker, Request: b}, nil
		},
		encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
			r := as[*event.Forwarded](p, reply)
			resp := &commitTierResponse{code: r.Code, processed: r.Code == event.CodeNone, offset: r.Offset}
			if resp.processed {
				resp.code = as[*event.CommitTierReply](p, r.Reply).Code
			}
			return p.reply(resp, 0)
		},
		senders: []sender{{
			accepts: isForward[*event.CommitTier],
			request: func(sent event.Body) kmsg.Request {
				return &commitTierRequest{CommitTier: *sent.(*event.Forward).Request.(*event.CommitTier)}
			},
			parse: func(_ event.Body, result kmsg.Response) event.Body {
				resp := result.(*commitTierResponse)
				if !resp.processed {
					return &event.Forwarded{Code: resp.code, Offset: resp.offset}
				}
				return &event.Forwarded{Offset: resp.offset, Reply: &event.CommitTierReply{Code: resp.code}}
			},
		}},
	}
}

// commitTierMessage is like relayMessage.
type commitTierMessage struct{ introduceMessage }

func (commitTierMessage) Key() int16 { return int16(kafka.KeyCommitTier) }

type commitTierRequest struct {
	commitTierMessage
	event.CommitTier
}

// ResponseKind implements kmsg.Request.
func (*commitTierRequest) ResponseKind() kmsg.Response { return &commitTierResponse{} }

// AppendTo implements kmsg.Request.
func (m *commitTierRequest) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Int32(int32(m.Broker))
	w.CompactArray(len(m.Commits))
	for _, c := range m.Commits {
		w.UUID(c.TP.Topic)
		w.Int32(c.TP.Partition)
		w.Int32(c.LeaderEpoch)
		w.CompactBytes(c.State.AppendTo(nil))
		w.Tags()
	}
	w.CompactArray(len(m.Purged))
	for _, id := range m.Purged {
		w.UUID(id)
	}
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Request.
func (m *commitTierRequest) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Broker = event.NodeID(r.Int32())
	for range r.CompactArray(event.TierStateSize) {
		c := event.TierCommit{TP: event.TP{Topic: r.UUID(), Partition: r.Int32()}, LeaderEpoch: r.Int32()}
		var ok bool
		c.State, ok = event.DecodeTierState(r.CompactBytes())
		if !ok {
			r.Fail(errors.New("invalid tiered state"))
		}
		r.SkipTags()
		m.Commits = append(m.Commits, c)
	}
	for range r.CompactArray(len(event.UUID{})) {
		m.Purged = append(m.Purged, r.UUID())
	}
	r.SkipTags()
	return r.Err()
}

type commitTierResponse struct {
	commitTierMessage
	code      event.Code
	processed bool
	offset    int64
}

// RequestKind implements kmsg.Response.
func (*commitTierResponse) RequestKind() kmsg.Request { return &commitTierRequest{} }

// AppendTo implements kmsg.Response.
func (m *commitTierResponse) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Int16(int16(m.code))
	w.Bool(m.processed)
	w.Int64(m.offset)
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Response.
func (m *commitTierResponse) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.code, m.processed, m.offset = event.Code(r.Int16()), r.Bool(), r.Int64()
	r.SkipTags()
	return r.Err()
}
