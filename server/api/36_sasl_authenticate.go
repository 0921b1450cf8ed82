package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// SaslAuthenticate (key 36), versions 0 to 2; see saslHandshake.
var saslAuthenticate = handler{
	key: kafka.KeySASLAuthenticate,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		resp := response(p, kmsg.NewPtrSASLAuthenticateResponse)
		resp.ErrorCode, resp.ErrorMessage = int16(event.CodeIllegalSASLState),
			text("No SASL exchange is in progress.")
		return nil, resp
	},
}
