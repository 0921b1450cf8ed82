package api

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Each target fuzzes the requests and responses of one inter-broker API.

func FuzzQuorumFetch(f *testing.F)      { fuzzPeerAPI(f, kafka.KeyFetch) }
func FuzzReplicaFetch(f *testing.F)     { fuzzPeerRequest(f, kafka.KeyFetch, generator.replicaFetch) }
func FuzzVote(f *testing.F)             { fuzzPeerAPI(f, kafka.KeyVote) }
func FuzzBeginQuorumEpoch(f *testing.F) { fuzzPeerAPI(f, kafka.KeyBeginQuorumEpoch) }
func FuzzEndQuorumEpoch(f *testing.F)   { fuzzPeerAPI(f, kafka.KeyEndQuorumEpoch) }
func FuzzFetchSnapshot(f *testing.F)    { fuzzPeerAPI(f, kafka.KeyFetchSnapshot) }
func FuzzMessage(f *testing.F)          { fuzzPeerAPI(f, kafka.KeyMessage) }

// seeds is the number of seed inputs per target.
const seeds = 32

// fuzzPeerAPI fuzzes the default request type of an API.
func fuzzPeerAPI(f *testing.F, key kafka.Key) {
	fuzzPeerRequest(f, key, func(d generator) event.Body { return d.peerRequest(key) })
}

// fuzzPeerRequest fuzzes request frames, with the key and version fixed, and responses to the requests from draw.
func fuzzPeerRequest(f *testing.F, key kafka.Key, draw func(d generator) event.Body) {
	a := NewForBrokers()
	for seed := range uint64(seeds) {
		d := newGenerator(seed)
		frame := NewPeerRequest(senderID, draw(d)).Frame(correlation)[4:]
		out := a.Decode(requestID, frame)
		bufs, _ := a.Encode(out.Pending, d.peerResponse(out.Body))
		f.Add(seed, frame, bytes.Join(bufs, nil)[4:])
	}
	row, _ := kafka.BrokerAPIs().Lookup(key)
	f.Fuzz(func(t *testing.T, seed uint64, frame, result []byte) {
		if len(frame) < 4 {
			return
		}
		copy(frame, []byte{byte(row.Key >> 8), byte(row.Key), byte(row.Max >> 8), byte(row.Max)})
		var out Outcome
		fuzz.Memory{}.Check(t, len(frame), func() { out = a.Decode(requestID, frame) })
		if !validOutcome(out) {
			t.Fatalf("outcome %+v of %x", out, frame)
		}
		if out.Body != nil {
			again := a.Decode(requestID, NewPeerRequest(senderID, out.Body).Frame(correlation)[4:])
			if !equivalent(reflect.ValueOf(again.Body), reflect.ValueOf(out.Body)) {
				t.Fatalf("%x decodes to %s, but to %s after re-encoding",
					frame, formatBody(out.Body), formatBody(again.Body))
			}
		}
		checkResponseRoundTrip(t, NewPeerRequest(senderID, draw(newGenerator(seed))), result)
	})
}

// checkResponseRoundTrip checks that a response that decodes is unchanged by re-encoding.
func checkResponseRoundTrip(t *testing.T, q *PeerRequest, frame []byte) {
	t.Helper()
	a := NewForBrokers()
	var body event.Body
	var err error
	fuzz.Memory{}.Check(t, len(frame), func() { body, err = q.Response(frame) })
	if (body == nil) == (err == nil) {
		t.Fatalf("%x: got body %v and error %v, want exactly one", frame, body, err)
	}
	if err != nil {
		return
	}
	bufs, _ := a.Encode(a.Decode(requestID, q.Frame(correlation)[4:]).Pending, body)
	again, err := q.Response(bytes.Join(bufs, nil)[4:])
	if err != nil || !equivalent(reflect.ValueOf(again), reflect.ValueOf(body)) {
		t.Fatalf("%x decodes to %s, but to %s after re-encoding: %v", frame, formatBody(body), formatBody(again), err)
	}
}
