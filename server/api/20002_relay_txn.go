package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// RelayTxn (key 20002), version 0, between brokers; a Highwater extension (docs/internals/protocol/brokers.md).
//
//	request  => node worker broker_epoch sequence [verify] [marker]
//	  verify => target transactional_id add
//	  marker => target leader_epoch coordinator_epoch commit bumped
//	  target => producer_id producer_epoch topic_id partition
//	response => [error_code coordinator_epoch]
//
// Each message and array element ends with a tagged field section. A commit marker has the
// field 0, an int64 with its timestamp.
func relayTxn() handler {
	return handler{
		key:     kafka.KeyRelayTxn,
		request: func() kmsg.Request { return &relayRequest{} },
		decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
			return &p.request.(*relayRequest).RelayTxn, nil
		},
		encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
			r := &relayResponse{RelayTxnReply: *as[*event.RelayTxnReply](p, reply)}
			return p.reply(r, len(r.Results)/8)
		},
		senders: []sender{{
			accepts: isType[*event.RelayTxn],
			request: func(sent event.Body) kmsg.Request { return &relayRequest{RelayTxn: *sent.(*event.RelayTxn)} },
			parse: func(sent event.Body, resp kmsg.Response) event.Body {
				req, r := sent.(*event.RelayTxn), &resp.(*relayResponse).RelayTxnReply
				if len(r.Results) != len(req.Verify)+len(req.Markers) {
					return nil
				}
				return r
			},
		}},
	}
}

// relayMessage implements the kmsg methods shared by the request and the response. Its versions are Introduce's.
type relayMessage struct{ introduceMessage }

func (relayMessage) Key() int16 { return int16(kafka.KeyRelayTxn) }

type relayRequest struct {
	relayMessage
	event.RelayTxn
}

// ResponseKind implements kmsg.Request.
func (*relayRequest) ResponseKind() kmsg.Response { return &relayResponse{} }

// AppendTo implements kmsg.Request.
func (m *relayRequest) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.Int32(int32(m.Origin.Node))
	w.Int8(int8(m.Origin.Worker))
	w.Int64(m.Origin.BrokerEpoch)
	w.Int64(m.Origin.Sequence)
	w.CompactArray(len(m.Verify))
	for _, v := range m.Verify {
		writeTarget(w, v.Producer, v.TP)
		w.CompactString(string(v.TransactionalID))
		w.Bool(v.Add)
		w.Tags()
	}
	w.CompactArray(len(m.Markers))
	for _, k := range m.Markers {
		writeTarget(w, k.Producer, k.TP)
		w.Int32(k.LeaderEpoch)
		w.Int32(k.CoordinatorEpoch)
		w.Bool(k.Commit)
		w.Bool(k.Bumped)
		if k.CommittedMs == 0 {
			w.Tags()
		} else {
			w.Tags(wire.Tag{Number: tagCommittedMs, Data: binary.BigEndian.AppendUint64(nil, uint64(k.CommittedMs))})
		}
	}
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Request.
func (m *relayRequest) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Origin = event.RelayOrigin{
		Node: event.NodeID(r.Int32()), Worker: uint8(r.Int8()), BrokerEpoch: r.Int64(), Sequence: r.Int64(),
	}
	m.Verify = make([]event.VerifyTxn, r.CompactArray(targetSize))
	for i := range m.Verify {
		v := &m.Verify[i]
		v.Producer, v.TP = readTarget(r)
		v.TransactionalID, v.Add = event.TransactionalID(r.CompactString()), r.Bool()
		r.SkipTags()
	}
	m.Markers = make([]event.WriteMarker, r.CompactArray(targetSize))
	for i := range m.Markers {
		k := &m.Markers[i]
		k.Producer, k.TP = readTarget(r)
		k.LeaderEpoch, k.CoordinatorEpoch, k.Commit, k.Bumped = r.Int32(), r.Int32(), r.Bool(), r.Bool()
		for tag, field := range r.Tags() {
			if tag == tagCommittedMs {
				k.CommittedMs = field.Int64()
			}
		}
	}
	r.SkipTags()
	return r.Err()
}

// tagCommittedMs is the tagged field of a marker for event.Marker.CommittedMs.
const tagCommittedMs = 0

// Minimum encoded sizes, in bytes.
const (
	targetSize      = 8 + 2 + 16 + 4
	relayResultSize = 2 + 4 + 1
)

func writeTarget(w *wire.Writer, p event.Producer, tp event.TP) {
	w.Int64(p.ID)
	w.Int16(p.Epoch)
	w.UUID(tp.Topic)
	w.Int32(tp.Partition)
}

func readTarget(r *wire.Reader) (event.Producer, event.TP) {
	return event.Producer{ID: r.Int64(), Epoch: r.Int16()}, event.TP{Topic: r.UUID(), Partition: r.Int32()}
}

type relayResponse struct {
	relayMessage
	event.RelayTxnReply
}

// RequestKind implements kmsg.Response.
func (*relayResponse) RequestKind() kmsg.Request { return &relayRequest{} }

// AppendTo implements kmsg.Response.
func (m *relayResponse) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	w.CompactArray(len(m.Results))
	for _, r := range m.Results {
		w.Int16(int16(r.Code))
		w.Int32(r.CoordinatorEpoch)
		w.Tags()
	}
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Response.
func (m *relayResponse) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Results = make([]event.TxnResult, r.CompactArray(relayResultSize))
	for i := range m.Results {
		m.Results[i] = event.TxnResult{Code: event.Code(r.Int16()), CoordinatorEpoch: r.Int32()}
		r.SkipTags()
	}
	r.SkipTags()
	return r.Err()
}
