package api

import (
	"fmt"
	"reflect"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/kafka"
)

// Message (key 20100), version 0, between brokers; a Highwater extension (docs/internals/protocol/brokers.md). The
// bodies of the request and the response are each one event.WireMessage. The codec accepts any value of any such type,
// so message_checks.go decides what may reach the core.
var message = handler{
	key:    kafka.KeyMessage,
	direct: decodePeerMessage,
	encode: encodePeerMessage,
	senders: []sender{{
		accepts: isPeerMessage,
		encode:  peerMessageRequest,
		decode:  parsePeerMessageResponse,
	}},
}

func peerMessageRequest(h kafka.Header, sent event.Body) []byte {
	return kafka.EncodeMessage(h, sent.(event.WireMessage))
}

func decodePeerMessage(_ *API, t event.RequestID, h kafka.Header, body []byte) Outcome {
	m, err := event.Unmarshal(body)
	if err != nil {
		return malformed(h, err)
	}
	if !isPeerMessage(m) || !validMessage(m) {
		return malformed(h, fmt.Errorf("%s: %w", messageName(m), errInvalidPeerRequest))
	}
	return Outcome{Body: m, Pending: &Pending{RequestID: t, header: h, message: m}}
}

func encodePeerMessage(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	if !answers(p.message, reply) {
		invariant.Violated("A-2: %T has the wrong type or items for %s", reply, messageName(p.message))
	}
	if f, ok := reply.(*event.Forwarded); ok {
		p.limitReasons(f.Reply)
	}
	return [][]byte{kafka.EncodeMessageResponse(p.header, as[event.WireMessage](p, reply))}, false
}

// limitReasons shortens the reasons in reply to what the client will get. Items that share a reason in memory each
// have a copy in the encoding, so a denied request could otherwise cause a response of many times its size.
func (p *Pending) limitReasons(reply event.Body) {
	walk(reflect.ValueOf(reply), func(v reflect.Value) {
		if v.Kind() != reflect.Struct {
			return
		}
		code, reason := v.FieldByName("Code"), v.FieldByName("Reason")
		if !code.CanInt() || reason.Kind() != reflect.String {
			return
		}
		if short := value(p.itemText(event.Code(code.Int()), reason.String())); len(short) < reason.Len() {
			reason.SetString(short)
		}
	})
}

func parsePeerMessageResponse(_ kafka.Header, sent event.Body, body []byte) (event.Body, error) {
	m, err := event.Unmarshal(body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", messageName(sent), err)
	}
	if !answers(sent, m) || !stringsFit(m) {
		return nil, fmt.Errorf("%s: %w", messageName(sent), errResponseMismatch)
	}
	return m, nil
}

// messageName names a request in errors, because its API key does not.
func messageName(request event.Body) string {
	switch m := request.(type) {
	case *event.Forward:
		return "Forward of " + messageName(m.Request)
	case event.WireMessage:
		return m.WireName()
	}
	return "nothing"
}
