package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// The APIs of delegation tokens (keys 38 to 41, KIP-48). Highwater has no tokens, and answers like a Kafka broker
// without delegation.token.secret.key. The keys are advertised because tools guess a broker's release from them:
// without them, the kversion package of franz-go reports Kafka 1.0.

// delegationTokenAuthDisabled is an error code that the core never returns.
const delegationTokenAuthDisabled = 61

var createDelegationToken = tokensDisabled(kafka.KeyCreateDelegationToken, func(code int16) kmsg.Response {
	return &kmsg.CreateDelegationTokenResponse{
		ErrorCode: code, IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1,
	}
})

var renewDelegationToken = tokensDisabled(kafka.KeyRenewDelegationToken, func(code int16) kmsg.Response {
	return &kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1}
})

var expireDelegationToken = tokensDisabled(kafka.KeyExpireDelegationToken, func(code int16) kmsg.Response {
	return &kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1}
})

var describeDelegationToken = tokensDisabled(kafka.KeyDescribeDelegationToken, func(code int16) kmsg.Response {
	return &kmsg.DescribeDelegationTokenResponse{ErrorCode: code}
})

// tokensDisabled returns a handler that answers every request with DELEGATION_TOKEN_AUTH_DISABLED.
func tokensDisabled(key kafka.Key, failure func(code int16) kmsg.Response) handler {
	return handler{
		key: key,
		decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
			resp := failure(delegationTokenAuthDisabled)
			resp.SetVersion(p.header.Version)
			return nil, resp
		},
	}
}
