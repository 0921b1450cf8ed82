package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// RelayShare (key 20032), version 0, between brokers; a Highwater extension (docs/internals/protocol/brokers.md).
//
//	request  => node [group kind topic_id partition state batch]
//	response => [error_code error_message state end_offset]
//	  state  => leader_epoch token version start_offset finished dead_letters blocked spans
//
// Each message, array element and state ends with a tagged field section, currently empty.
func relayShare() handler {
	return handler{
		key:     kafka.KeyRelayShare,
		request: func() kmsg.Request { return &relayShareRequest{} },
		decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
			if m := &p.request.(*relayShareRequest).RelayShare; !slices.ContainsFunc(m.Ops, invalidShareOp) {
				return m, nil
			}
			return nil, nil
		},
		encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
			r := &relayShareResponse{RelayShareReply: *as[*event.RelayShareReply](p, reply)}
			return p.reply(r, len(r.Results))
		},
		senders: []sender{{
			accepts: isType[*event.RelayShare],
			request: func(sent event.Body) kmsg.Request {
				return &relayShareRequest{RelayShare: *sent.(*event.RelayShare)}
			},
			parse: func(sent event.Body, resp kmsg.Response) event.Body {
				r := &resp.(*relayShareResponse).RelayShareReply
				if len(r.Results) != len(sent.(*event.RelayShare).Ops) {
					return nil
				}
				return r
			},
		}},
	}
}

func invalidShareOp(op event.ShareOp) bool {
	if op.Kind != event.ShareAppend {
		return op.Kind < 0 || op.Kind > event.ShareResume
	}
	b, rest, err := record.Parse(op.Batch)
	return err != nil || len(rest) > 0 || record.Verify(b) != nil || b.Attributes() != 0 || b.ProducerID() >= 0 ||
		b.Count() != b.LastOffsetDelta()+1
}

// relayShareMessage is like relayMessage.
type relayShareMessage struct{ introduceMessage }

func (relayShareMessage) Key() int16 { return int16(kafka.KeyRelayShare) }

type relayShareRequest struct {
	relayShareMessage
	event.RelayShare
}

// ResponseKind implements kmsg.Request.
func (*relayShareRequest) ResponseKind() kmsg.Response { return &relayShareResponse{} }

// AppendTo implements kmsg.Request.
func (m *relayShareRequest) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Int32(int32(m.From))
	w.CompactArray(len(m.Ops))
	for _, op := range m.Ops {
		w.CompactString(string(op.GroupID))
		w.Int8(int8(op.Kind))
		w.UUID(op.TP.Topic)
		w.Int32(op.TP.Partition)
		writeShareState(w, &op.State)
		w.CompactBytes(op.Batch)
		w.Tags()
	}
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Request. The result does not point into p.
func (m *relayShareRequest) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.From = event.NodeID(r.Int32())
	m.Ops = make([]event.ShareOp, r.CompactArray(shareStateSize))
	for i := range m.Ops {
		m.Ops[i] = event.ShareOp{
			GroupID: event.GroupID(r.CompactString()), Kind: event.ShareOpKind(r.Int8()),
			TP: event.TP{Topic: r.UUID(), Partition: r.Int32()}, State: readShareState(r),
			Batch: slices.Concat(r.CompactBytes()),
		}
		r.SkipTags()
	}
	r.SkipTags()
	return r.Err()
}

// shareStateSize is the minimum encoded size of a state, in bytes.
const shareStateSize = 4 + 5*8 + 3

func writeShareState(w *wire.Writer, s *event.ShareState) {
	w.Int32(s.LeaderEpoch)
	for _, n := range []int64{s.Token, s.Version, s.Start, s.Finished, s.DeadLetters} {
		w.Int64(n)
	}
	w.CompactString(s.Blocked)
	w.CompactBytes(s.Spans)
	w.Tags()
}

func readShareState(r *wire.Reader) event.ShareState {
	defer r.SkipTags()
	return event.ShareState{
		LeaderEpoch: r.Int32(), Token: r.Int64(), Version: r.Int64(), Start: r.Int64(), Finished: r.Int64(),
		DeadLetters: r.Int64(), Blocked: r.CompactString(), Spans: slices.Concat(r.CompactBytes()),
	}
}

type relayShareResponse struct {
	relayShareMessage
	event.RelayShareReply
}

// RequestKind implements kmsg.Response.
func (*relayShareResponse) RequestKind() kmsg.Request { return &relayShareRequest{} }

// AppendTo implements kmsg.Response.
func (m *relayShareResponse) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.CompactArray(len(m.Results))
	for _, r := range m.Results {
		w.Int16(int16(r.Code))
		w.CompactString(r.Reason)
		writeShareState(w, &r.State)
		w.Int64(r.End)
		w.Tags()
	}
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Response.
func (m *relayShareResponse) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Results = make([]event.ShareResult, r.CompactArray(shareStateSize))
	for i := range m.Results {
		m.Results[i] = event.ShareResult{
			Failure: event.Failure{Code: event.Code(r.Int16()), Reason: r.CompactString()},
			State:   readShareState(r), End: r.Int64(),
		}
		r.SkipTags()
	}
	r.SkipTags()
	return r.Err()
}
