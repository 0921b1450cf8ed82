package api

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// isSASL reports whether key is one of the APIs that are answered without the core.
func isSASL(key kafka.Key) bool {
	return key == kafka.KeySASLHandshake || key == kafka.KeySASLAuthenticate
}

func isAuthenticationAPI(key kafka.Key) bool {
	return isSASL(key) || key == kafka.KeyDescribeCredentials || key == kafka.KeyAlterCredentials
}

func authenticationExampleOf(key kafka.Key) kmsg.Request {
	req := kmsg.RequestForKey(int16(key))
	fillDistinct(reflect.ValueOf(req).Elem(), "", new(0))
	return req
}

func credentialsReply(body event.Body) event.Body {
	if req, ok := body.(*event.AlterCredentials); ok {
		return req.ErrorReply(event.Failure{Code: event.CodeResourceNotFound, Reason: "reason"})
	}
	reply := &event.DescribeCredentialsReply{}
	fillDistinct(reflect.ValueOf(reply).Elem(), "", new(0))
	return reply
}

func FuzzSASLHandshake(f *testing.F)       { fuzzAPI(f, kafka.KeySASLHandshake) }
func FuzzSASLAuthenticate(f *testing.F)    { fuzzAPI(f, kafka.KeySASLAuthenticate) }
func FuzzDescribeCredentials(f *testing.F) { fuzzAPI(f, kafka.KeyDescribeCredentials) }
func FuzzAlterCredentials(f *testing.F)    { fuzzAPI(f, kafka.KeyAlterCredentials) }
