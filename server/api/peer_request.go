package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// PeerRequest is an outgoing request to another broker. It encodes the request and decodes the response.
type PeerRequest struct {
	// RequestID is chosen by the core and echoed in the response event.
	RequestID event.RequestID
	Body      event.Body

	sender sender
}

// sender is the client side of an API: it encodes one type of core request and decodes its response.
type sender struct {
	key kafka.Key // set by senderFor
	// accepts reports whether this sender handles body.
	accepts func(body event.Body) bool
	// request converts the body to its kmsg form.
	request func(sent event.Body) kmsg.Request
	// parse converts the response, or returns nil if it does not match the request.
	parse func(sent event.Body, resp kmsg.Response) event.Body
	// encode and decode replace request and parse, bypassing kmsg. encode returns the whole frame;
	// decode must bounds-check the response body.
	encode func(h kafka.Header, sent event.Body) []byte
	decode func(h kafka.Header, sent event.Body, body []byte) (event.Body, error)
}

var errResponseMismatch = errors.New("response does not match the request")

// NewPeerRequest prepares the body of an OpSendRequest effect for sending. It panics if no inter-broker API carries
// that body.
func NewPeerRequest(t event.RequestID, body event.Body) *PeerRequest {
	return &PeerRequest{RequestID: t, Body: body, sender: brokerHandlers.senderFor(body)}
}

// isType accepts bodies of type B.
func isType[B event.Body](body event.Body) bool {
	_, ok := body.(B)
	return ok
}

// isQuorum accepts a Packet with a message of type M.
func isQuorum[M event.QuorumMessage](body event.Body) bool {
	p, ok := body.(*event.Packet)
	if ok {
		_, ok = p.Message.(M)
	}
	return ok
}

// Frame encodes the request, including its length prefix.
func (q *PeerRequest) Frame(correlation int32) []byte {
	return q.sender.frame(correlation, q.Body)
}

// Response decodes a response frame without its length prefix. The result points into frame, which must not change
// afterwards. On error the caller must close the connection.
func (q *PeerRequest) Response(frame []byte) (event.Body, error) {
	body, err := q.sender.read(frame, q.Body)
	if p, ok := body.(*event.Packet); ok {
		p.To, p.RequestID = q.Body.(*event.Packet).From, q.RequestID
	}
	return body, err
}

// header returns a request header for the highest version.
func (s *sender) header(correlation int32) kafka.Header {
	row, _ := kafka.BrokerAPIs().Lookup(s.key)
	return kafka.Header{Key: s.key, Version: row.Max, Correlation: correlation, Flexible: true}
}

func (s *sender) frame(correlation int32, sent event.Body) []byte {
	h := s.header(correlation)
	if s.encode != nil {
		return s.encode(h, sent)
	}
	req := s.request(sent)
	req.SetVersion(h.Version)
	return kafka.EncodeRequest(h, req)
}

func (s *sender) read(frame []byte, sent event.Body) (event.Body, error) {
	h := s.header(0)
	fail := func(err error) (event.Body, error) { return nil, fmt.Errorf("response for API key %d: %w", s.key, err) }
	body, err := kafka.ReadResponse(h, frame)
	if err != nil {
		return fail(err)
	}
	if s.decode != nil {
		result, err := s.decode(h, sent, body)
		if err != nil {
			return fail(err)
		}
		return result, nil
	}
	if err := kafka.CheckResponse(h, body); err != nil {
		return fail(err)
	}
	resp := s.request(sent).ResponseKind()
	resp.SetVersion(h.Version)
	if err := resp.ReadFrom(body); err != nil {
		return fail(err)
	}
	if result := s.parse(sent, resp); result != nil {
		return result, nil
	}
	return fail(errResponseMismatch)
}
