package node

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/api"
)

// A response that waits for an earlier one keeps the memory of its request until it is in the output.
func TestOutput_ReleasesFetchOnlyWithItsResponse(t *testing.T) {
	c := newConnection(nil, startServer(t, t.TempDir()), false)
	c.frames = conn.New(1, conn.Limits{})
	a := api.New(api.Config{Fetches: new(api.FetchPool)})
	var pending [2]*api.Pending
	for i := range pending {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.SessionID, req.SessionEpoch = 12, 1, 1
		if err := c.frames.Feed(new(kmsg.RequestFormatter).AppendRequest(nil, req, int32(i))); err != nil {
			t.Fatal(err)
		}
		seq, frame, _ := c.frames.Next()
		pending[i] = a.Decode(event.RequestID{Seq: seq}, frame).Pending
	}
	respond := func(i int) *output {
		bufs, _ := a.Encode(pending[i], &event.FetchReply{})
		c.frames.Respond(uint64(i), bufs, nil)
		return c.nextOutput()
	}

	c.reusable = pending[1]
	respond(1)
	c.endOutput()
	if !pending[1].IsReusable() {
		t.Fatal("the second request was released while its response waited for the first")
	}
	bufs := respond(0).bufs
	if len(bufs) != 2 || binary.BigEndian.Uint32(bufs[1][4:]) != 1 {
		t.Fatalf("got output %x, want both responses", bufs)
	}
	c.endOutput()
	if c.reusable != nil || pending[1].Key() != 0 {
		t.Error("the second request was not released after its response")
	}
}
