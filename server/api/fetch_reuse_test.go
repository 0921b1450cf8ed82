package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/kafka"
)

func fetchFrame(partitions int) []byte {
	req := example(kafka.KeyFetch, 12).(*kmsg.FetchRequest)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "a", Partitions: make([]kmsg.FetchRequestTopicPartition, partitions)}}
	req.ForgottenTopics = nil
	req.Rack = "" // A second name would share its cache entry with the topic in one run of 64.
	return frameOf(req)
}

// serveFetch decodes frame, responds like a router, and returns the request after Encode.
func serveFetch(a *API, frame []byte, records [][]byte) *Pending {
	out := a.Decode(requestID, frame)
	req := out.Body.(*event.Fetch)
	reply := req.Spare
	if reply == nil {
		reply = &event.FetchReply{}
	}
	for range req.Partitions {
		reply.Partitions = append(reply.Partitions, event.FetchPartitionReply{Records: records})
	}
	a.Encode(out.Pending, reply)
	return out.Pending
}

func TestFetch_ReleasedMemoryServesTheNext(t *testing.T) {
	if invariant.Expensive {
		t.Skip("with the race detector, a sync.Pool drops objects at random")
	}
	a, frame, records := New(Config{Fetches: new(FetchPool)}), fetchFrame(48), [][]byte{make([]byte, 1000)}
	// AllocsPerRun counts the whole process, and the collector empties pools. So many runs round that down to none.
	if n := testing.AllocsPerRun(5000, func() { serveFetch(a, frame, records).Release() }); n > 0 {
		t.Errorf("decoding and encoding a fetch allocates %v objects, want none", n)
	}
}

func TestFetch_KeepsMemoryInProportion(t *testing.T) {
	a := New(Config{Fetches: new(FetchPool)})
	if serveFetch(a, fetchFrame(2000), nil).IsReusable() {
		t.Error("a fetch of 2,000 partitions is kept until its response has been sent")
	}
	serveFetch(a, fetchFrame(500), nil).Release()
	if got := a.Decode(requestID, fetchFrame(1)).Body.(*event.Fetch); cap(got.Partitions) >= 500 {
		t.Errorf("a fetch of one partition got the memory of %d", cap(got.Partitions))
	}
}

func TestFetch_IsReleasedOnceAfterEncode(t *testing.T) {
	a := New(Config{Fetches: new(FetchPool)})
	violation.Expect(t, "A-7", a.Decode(requestID, fetchFrame(1)).Pending.Release)
	p := serveFetch(a, fetchFrame(1), nil)
	p.Release()
	violation.Expect(t, "A-7", p.Release)
}
