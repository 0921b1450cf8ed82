package api

import (
	"reflect"
	"testing"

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
