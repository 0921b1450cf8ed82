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
	// response returns an empty response. It may be nil, at the cost of converting the body a second time.
	response func() kmsg.Response
	// parse converts the response, or returns nil if it does not match the request. Results are matched by position,
	// so parse must check that each names the requested item.
	parse func(sent event.Body, resp kmsg.Response) event.Body
	// encode and decode replace request and parse on hot paths, bypassing kmsg. encode returns the whole frame;
	// decode must bounds-check the response body.
	encode func(h kafka.Header, sent event.Body) []byte
	decode func(h kafka.Header, sent event.Body, body []byte) (event.Body, error)
}

var errResponseMismatch = errors.New("response does not match the request")

// NewPeerRequest prepares the body of an OpSendRequest effect for sending. It panics if no inter-broker API carries
// that body.
func NewPeerRequest(t event.RequestID, body event.Body) *PeerRequest {
	return &PeerRequest{RequestID: t, Body: body, sender: brokerHandlers.mustSenderFor(body)}
}

// isType accepts bodies of type B.
func isType[B event.Body](body event.Body) bool {
	_, ok := body.(B)
	return ok
}

// isForward accepts a Forward of a request of type B.
func isForward[B event.Body](body event.Body) bool {
	f, ok := body.(*event.Forward)
	return ok && isType[B](f.Request)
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
	return q.sender.frame(kafka.BrokerAPIs(), correlation, q.Body)
}

// Response decodes a response frame without its length prefix. The result points into frame, which must not change
// afterwards. On error the caller must close the connection.
func (q *PeerRequest) Response(frame []byte) (event.Body, error) {
	body, err := q.sender.read(kafka.BrokerAPIs(), frame, q.Body)
	if f, ok := body.(*event.Forwarded); ok && f.Code == event.CodeNone && f.Reply == nil {
		return nil, fmt.Errorf("response for API key %d: it has neither an error code nor a result", q.sender.key)
	}
	if p, ok := body.(*event.Packet); ok {
		p.To, p.RequestID = q.Body.(*event.Packet).From, q.RequestID
	}
	return body, err
}

// header returns a request header for the highest version in table.
func (s *sender) header(table kafka.Table, correlation int32) kafka.Header {
	row, _ := table.Lookup(s.key)
	return kafka.Header{Key: s.key, Version: row.Max, Correlation: correlation, Flexible: true}
}

func (s *sender) frame(table kafka.Table, correlation int32, sent event.Body) []byte {
	h := s.header(table, correlation)
	if s.encode != nil {
		return s.encode(h, sent)
	}
	req := s.request(sent)
	req.SetVersion(h.Version)
	return kafka.EncodeRequest(h, req)
}

func (s *sender) read(table kafka.Table, frame []byte, sent event.Body) (event.Body, error) {
	h := s.header(table, 0)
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
	resp := s.newResponse(sent)
	resp.SetVersion(h.Version)
	if err := resp.ReadFrom(body); err != nil {
		return fail(err)
	}
	if result := s.parse(sent, resp); result != nil {
		return result, nil
	}
	return fail(errResponseMismatch)
}

func (s *sender) newResponse(sent event.Body) kmsg.Response {
	if s.response != nil {
		return s.response()
	}
	return s.request(sent).ResponseKind()
}
