package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// Introduce (key 20000), version 0, between brokers; a Highwater extension (docs/internals/protocol/brokers.md).
//
//	request  => node directory address cluster
//	response => node directory address cluster [voter]
//	  voter  => node directory address
//	    node: int32, directory and cluster: uuid, address: compact string
//
// Each struct ends with a tagged field section, currently empty.
func introduce() handler {
	return handler{
		key:     kafka.KeyIntroduce,
		request: func() kmsg.Request { return &introduceRequest{} },
		decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
			return &p.request.(*introduceRequest).Introduce, nil
		},
		encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
			r := &introduceResponse{Introduced: *as[*event.Introduced](p, reply)}
			return p.reply(r, len(r.BootstrapVoters))
		},
		senders: []sender{{
			accepts: isType[*event.Introduce],
			request: func(sent event.Body) kmsg.Request {
				return &introduceRequest{Introduce: *sent.(*event.Introduce)}
			},
			parse: func(_ event.Body, resp kmsg.Response) event.Body { return &resp.(*introduceResponse).Introduced },
		}},
	}
}

// introduceMessage implements the kmsg methods shared by the request and the response.
type introduceMessage struct{}

func (introduceMessage) Key() int16        { return int16(kafka.KeyIntroduce) }
func (introduceMessage) MaxVersion() int16 { return 0 }
func (introduceMessage) GetVersion() int16 { return 0 }
func (introduceMessage) SetVersion(int16)  {}
func (introduceMessage) IsFlexible() bool  { return true }

type introduceRequest struct {
	introduceMessage
	event.Introduce
}

// ResponseKind implements kmsg.Request.
func (*introduceRequest) ResponseKind() kmsg.Response { return &introduceResponse{} }

// AppendTo implements kmsg.Request.
func (m *introduceRequest) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	writeVoter(w, &m.Self)
	w.UUID(m.Cluster)
	w.Tags()
	return w.Bytes()
}

// ReadFrom implements kmsg.Request.
func (m *introduceRequest) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Self = readVoter(r)
	m.Cluster = r.UUID()
	r.SkipTags()
	return r.Err()
}

type introduceResponse struct {
	introduceMessage
	event.Introduced
}

// RequestKind implements kmsg.Response.
func (*introduceResponse) RequestKind() kmsg.Request { return &introduceRequest{} }

// AppendTo implements kmsg.Response.
func (m *introduceResponse) AppendTo(dst []byte) []byte {
	w := wire.NewWriter(dst)
	writeVoter(w, &m.Self)
	w.UUID(m.Cluster)
	w.CompactArray(len(m.BootstrapVoters))
	for i := range m.BootstrapVoters {
		writeVoter(w, &m.BootstrapVoters[i])
		w.Tags()
	}
	w.Tags()
	return w.Bytes()
}

// minVoterSize is the minimum encoded size of a voter in a list, in bytes.
const minVoterSize = 4 + 16 + 1 + 1

// ReadFrom implements kmsg.Response.
func (m *introduceResponse) ReadFrom(p []byte) error {
	r := wire.NewReader(p)
	m.Self = readVoter(r)
	m.Cluster = r.UUID()
	if n := r.CompactArray(minVoterSize); n > 0 {
		m.BootstrapVoters = make([]event.Voter, n)
	}
	for i := range m.BootstrapVoters {
		m.BootstrapVoters[i] = readVoter(r)
		r.SkipTags()
	}
	r.SkipTags()
	return r.Err()
}

func writeVoter(w *wire.Writer, v *event.Voter) {
	w.Int32(int32(v.Node))
	w.UUID(v.Directory)
	w.CompactString(v.Address)
}

func readVoter(r *wire.Reader) event.Voter {
	return event.Voter{
		VoterID: event.VoterID{Node: event.NodeID(r.Int32()), Directory: r.UUID()}, Address: r.CompactString(),
	}
}
