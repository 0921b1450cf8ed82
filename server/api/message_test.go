package api

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

var messageHeader = kafka.Header{Key: kafka.KeyMessage, Flexible: true}

// receive decodes m as a request, without the checks of a sender.
func receive(m event.WireMessage) Outcome {
	return NewForBrokers().Decode(requestID, kafka.EncodeMessage(messageHeader, m)[4:])
}

func forwardOf(request event.Body) *event.Forward { return &event.Forward{Request: request} }

func TestMessage_RejectsInvalidRequests(t *testing.T) {
	client, long := &event.Identity{Principal: "User:a"}, strings.Repeat("x", kafka.MaxString+1)
	deletion := []event.ConfigAlteration{{Ops: []event.ConfigOp{{Op: event.ConfigDelete}}}}
	for i, m := range []event.WireMessage{
		&event.Introduced{}, &event.CreateTopics{}, forwardOf(nil), forwardOf(&event.AdminReply{}),
		forwardOf(&event.RegisterBroker{}), forwardOf(forwardOf(&event.PIDRequest{})),
		&event.Forward{Client: client, Request: &event.PIDRequest{}},
		&event.Forward{Client: client, Request: &event.AlterPartition{}},
		&event.Forward{Client: client, Request: &event.CommitTier{}},
		forwardOf(&event.AlterPartition{Broker: 1}), forwardOf(&event.CommitTier{Broker: 1}),
		forwardOf(&event.CommitTier{Commits: []event.TierCommit{{State: event.TierState{Active: true}}}}),
		forwardOf(&event.AlterCredentials{Changes: []event.CredentialChange{{User: "a"}, {User: "b"}, {User: "a"}}}),
		forwardOf(&event.AlterConfigs{Replace: true, Resources: deletion}),
		forwardOf(&event.AutoCreate{Names: []string{long}}),
		forwardOf(&event.AddVoter{Voter: event.Voter{Address: long + long}}),
		&event.RegisterBroker{Rack: long}, &event.RegisterBroker{Layout: &event.Layout{Hashed: -1}},
		&event.RegisterBroker{Layout: &event.Layout{Dirs: []event.LogDir{{Shards: []int{-1, 1}}}}},
		&event.RelayShare{Ops: []event.ShareOp{{Kind: event.ShareResume + 1}}},
		&event.RelayShare{Ops: []event.ShareOp{{Kind: event.ShareAppend, Batch: batch(1)[1:]}}},
		&event.RelayTxn{Verify: []event.VerifyTxn{{TransactionalID: event.TransactionalID(long)}}},
	} {
		if out := receive(m); !out.Close || !strings.Contains(out.Reason, messageName(m)) {
			t.Errorf("request %d, %s: got %+v, want a close that names it", i, messageName(m), out)
		}
	}
}

// A sender rejects a response that does not match its request, and the core of the receiver must not produce one.
func TestMessage_RejectsMismatchedResponses(t *testing.T) {
	pairs := [][2]event.WireMessage{
		{&event.Introduce{}, &event.Forwarded{}},
		{&event.RegisterBroker{}, &event.BrokerHeartbeatReply{}},
		{&event.BrokerHeartbeat{}, &event.RegisterBrokerReply{}},
		{&event.RelayTxn{Markers: make([]event.WriteMarker, 1)}, &event.RelayTxnReply{}},
		{&event.RelayShare{Ops: make([]event.ShareOp, 1)}, &event.RelayShareReply{}},
		{forwardOf(&event.PIDRequest{}), &event.Forwarded{Code: event.CodeRequestTimedOut}},
	}
	other := []event.PartitionResult{{PartitionNamed: event.PartitionNamed{Partition: 1}}}
	for request, reply := range map[event.Body]event.Body{
		&event.PIDRequest{}:     nil,
		&event.CommitTier{}:     &event.PIDBlock{},
		&event.AddVoter{}:       &event.CommitTierReply{},
		&event.CreateACLs{}:     &event.ItemsReply{Items: make([]event.Failure, 1)},
		&event.AutoCreate{}:     &event.AutoCreated{Codes: make([]event.Code, 1)},
		&event.AlterPartition{}: &event.AlterPartitionReply{Codes: make([]event.Code, 1)},

		&event.ElectLeaders{Partitions: make([]event.PartitionNamed, 1)}: &event.ElectLeadersReply{Partitions: other},
		&event.CreateTopics{Topics: []event.CreateTopic{{Name: "a"}}}: &event.CreateTopicsReply{
			Topics: []event.CreateTopicReply{{Name: "b"}},
		},
	} {
		pairs = append(pairs, [2]event.WireMessage{forwardOf(request), &event.Forwarded{Reply: reply}})
	}
	for _, pair := range pairs {
		request, reply := pair[0], pair[1]
		_, err := NewPeerRequest(senderID, request).Response(kafka.EncodeMessageResponse(messageHeader, reply)[4:])
		violated := violates(func() { NewForBrokers().Encode(receive(request).Pending, reply) })
		if !errors.Is(err, errResponseMismatch) || !violated {
			t.Errorf("%s with %s: error %v, violation %t", messageName(request), formatBody(reply), err, violated)
		}
	}
}

func TestForward_CarriesTheClientWithoutItsListener(t *testing.T) {
	want := event.Identity{Principal: "User:CN=a:b", Host: "2001:db8::1"}
	client := want
	client.Listener = event.PeerListener
	got := receive(&event.Forward{Client: &client, Request: &event.AutoCreate{}}).Body.(*event.Forward).Client
	if *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}

func TestForwarded_LimitsReasons(t *testing.T) {
	counts := map[event.Code]int{event.CodeClusterAuthorizationFailed: 100, event.CodeInvalidRequest: 1}
	for code, items := range counts {
		request := &event.CreateACLs{ACLs: make([]event.ACL, items)}
		reply := request.ErrorReply(event.Failure{Code: code, Reason: strings.Repeat("x", 3*kafka.MaxString)})
		bufs, _ := NewForBrokers().Encode(receive(forwardOf(request)).Pending, &event.Forwarded{Reply: reply})
		_, err := NewPeerRequest(senderID, forwardOf(request)).Response(bufs[0][4:])
		if err != nil || len(bufs[0]) > 2*kafka.MaxString {
			t.Errorf("%s: got %d bytes and error %v, want one shortened reason", code, len(bufs[0]), err)
		}
	}
}

func TestForward_LimitsRepeatedNames(t *testing.T) {
	for length, want := range map[int]bool{249: true, kafka.MaxString: false} {
		req := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{
			Topic: strings.Repeat("x", length), Partitions: make([]int32, 100_000),
		}}}
		if out := New(Config{}).Decode(requestID, frameOf(req)); out.Close || (out.Body != nil) != want {
			t.Errorf("a name of %d bytes: accepted %t, closed %t", length, out.Body != nil, out.Close)
		}
	}
}

func FuzzHello(f *testing.F) {
	f.Add(EncodeHello(event.Hello{To: event.BrokerID{Cluster: event.UUID{1}, Node: 2}})[4:])
	f.Add(EncodeHello(event.Hello{Client: &event.Identity{Principal: "User:a", Host: "::1"}})[4:])
	f.Fuzz(func(t *testing.T, p []byte) {
		d := fuzz.Decoder[event.Hello]{
			Decode: DecodeHello,
			Encode: func(hello event.Hello) []byte { return EncodeHello(hello)[4:] },
			Same:   func(a, b event.Hello) bool { return reflect.DeepEqual(a, b) },
		}
		d.Check(t, p)
	})
}
