package api

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
)

func TestEnvelope_CarriesTheClient(t *testing.T) {
	for _, client := range []*event.Identity{
		nil, {Principal: "User:CN=a:b", Host: "10.1.2.3"}, {Principal: event.BrokerPrincipal, Host: "2001:db8::1"},
	} {
		sent := &event.Forward{Broker: 2, Client: client, Request: &event.AutoCreate{Names: []string{"t"}}}
		out := NewForBrokers(Config{}).Decode(senderID, NewPeerRequest(senderID, sent).Frame(1)[4:])
		if !reflect.DeepEqual(out.Body, sent) {
			t.Errorf("client %+v: got %+v", client, out.Body)
		}
	}
}

func FuzzIdentity(f *testing.F) {
	client, envelope := &event.Identity{Principal: "User:a", Host: "::1"}, &kmsg.EnvelopeRequest{}
	setClient(envelope, client)
	f.Add(envelope.RequestPrincipal)
	f.Add(EncodeDelegate(client)[4:])
	f.Fuzz(func(t *testing.T, p []byte) {
		fuzz.Memory{}.Check(t, len(p), func() {
			clientOf(&kmsg.EnvelopeRequest{RequestPrincipal: p, ClientHostAddress: p})
			if want, err := DecodeDelegate(p); err == nil {
				if got, err := DecodeDelegate(EncodeDelegate(want)[4:]); err != nil || *got != *want {
					t.Errorf("got %+v, error %v; want %+v", got, err, want)
				}
			}
		})
	})
}
