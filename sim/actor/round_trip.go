package actor

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Conn is a client's end of a connection. Its methods never block.
type Conn interface {
	// Send queues as much of p as fits, and returns the number of bytes.
	Send(p []byte) int
	// ReceiveAll returns the bytes that have arrived since its last call.
	ReceiveAll() []byte
	// Ended reports whether either side has closed the connection.
	Ended() bool
}

// ErrNoResponse is the error of a round trip whose response has not arrived completely.
var ErrNoResponse = errors.New("no response")

// RoundTrip is one request on a connection that carries no other meanwhile.
type RoundTrip struct {
	request kmsg.Request
	out, in []byte
}

// NewRoundTrip encodes req in the version that it has. clientID may be empty.
func NewRoundTrip(clientID string, req kmsg.Request) *RoundTrip {
	formatter := kmsg.NewRequestFormatter()
	if clientID != "" {
		formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	}
	return &RoundTrip{request: req, out: formatter.AppendRequest(nil, req, 0)}
}

// Poll sends as much of the request as fits, and takes what has arrived. It reports whether the round trip is over,
// because the response is complete or the connection has ended.
func (r *RoundTrip) Poll(c Conn) (over bool) {
	if len(r.out) > 0 && !c.Ended() {
		r.out = r.out[c.Send(r.out):]
	}
	r.in = append(r.in, c.ReceiveAll()...)
	return r.Complete() || c.Ended()
}

// Complete reports whether the whole response has arrived.
func (r *RoundTrip) Complete() bool {
	return len(r.in) >= 4 && len(r.in)-4 >= int(binary.BigEndian.Uint32(r.in))
}

// Response decodes the response. It returns ErrNoResponse unless that is complete.
func (r *RoundTrip) Response() (kmsg.Response, error) {
	if !r.Complete() {
		return nil, ErrNoResponse
	}
	resp, header := r.request.ResponseKind(), 8
	if resp.IsFlexible() && kmsg.Key(r.request.Key()) != kmsg.ApiVersions {
		header++ // It has no tagged fields.
	}
	return resp, resp.ReadFrom(r.in[header:])
}
