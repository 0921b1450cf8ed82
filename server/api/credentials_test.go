package api

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// bypassesCore reports whether key is one of the APIs that are answered without the core.
func bypassesCore(key kafka.Key) bool {
	return key == kafka.KeySASLHandshake || key == kafka.KeySASLAuthenticate ||
		key >= kafka.KeyCreateDelegationToken && key <= kafka.KeyDescribeDelegationToken
}

func isSecurityAPI(key kafka.Key) bool {
	return bypassesCore(key) || key == kafka.KeyListConfigResources ||
		key >= kafka.KeyDescribeACLs && key <= kafka.KeyDeleteACLs ||
		key >= kafka.KeyDescribeQuotas && key <= kafka.KeyAlterCredentials
}

func securityExampleOf(key kafka.Key) kmsg.Request {
	req := kmsg.RequestForKey(int16(key))
	fillDistinct(reflect.ValueOf(req).Elem(), "", new(0))
	return req
}

func securityReply(body event.Body) event.Body {
	req := body.(event.Rejectable)
	if req.Descriptor().Route == event.RouteController {
		return req.ErrorReply(event.Failure{Code: event.CodeResourceNotFound, Reason: "reason"})
	}
	reply := req.ErrorReply(event.Failure{})
	fillDistinct(reflect.ValueOf(reply).Elem(), "", new(0))
	return reply
}

func FuzzListConfigResources(f *testing.F) { fuzzAPI(f, kafka.KeyListConfigResources) }
func FuzzSASLHandshake(f *testing.F)       { fuzzAPI(f, kafka.KeySASLHandshake) }
func FuzzSASLAuthenticate(f *testing.F)    { fuzzAPI(f, kafka.KeySASLAuthenticate) }
func FuzzDescribeCredentials(f *testing.F) { fuzzAPI(f, kafka.KeyDescribeCredentials) }
func FuzzAlterCredentials(f *testing.F)    { fuzzAPI(f, kafka.KeyAlterCredentials) }
func FuzzDescribeACLs(f *testing.F)        { fuzzAPI(f, kafka.KeyDescribeACLs) }
func FuzzCreateACLs(f *testing.F)          { fuzzAPI(f, kafka.KeyCreateACLs) }
func FuzzDeleteACLs(f *testing.F)          { fuzzAPI(f, kafka.KeyDeleteACLs) }
func FuzzDescribeQuotas(f *testing.F)      { fuzzAPI(f, kafka.KeyDescribeQuotas) }
func FuzzAlterQuotas(f *testing.F)         { fuzzAPI(f, kafka.KeyAlterQuotas) }

func FuzzCreateDelegationToken(f *testing.F)   { fuzzAPI(f, kafka.KeyCreateDelegationToken) }
func FuzzRenewDelegationToken(f *testing.F)    { fuzzAPI(f, kafka.KeyRenewDelegationToken) }
func FuzzExpireDelegationToken(f *testing.F)   { fuzzAPI(f, kafka.KeyExpireDelegationToken) }
func FuzzDescribeDelegationToken(f *testing.F) { fuzzAPI(f, kafka.KeyDescribeDelegationToken) }
