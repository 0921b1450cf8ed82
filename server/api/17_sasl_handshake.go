package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// SaslHandshake (key 17), versions 0 and 1. On a SASL listener, server/sasl takes the request before it is decoded
// here. Other listeners reject it.
var saslHandshake = handler{
	key: kafka.KeySASLHandshake,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		resp := response(p, kmsg.NewPtrSASLHandshakeResponse)
		resp.ErrorCode = int16(event.CodeIllegalSASLState)
		return nil, resp
	},
}
