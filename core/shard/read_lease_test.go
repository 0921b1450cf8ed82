package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

// H-23: the sender has taken the message back, or has given it to another request.
func TestShard_RejectsMessageOfAnotherLease(t *testing.T) {
	for _, lease := range []event.Lease{{Ended: true}, {Request: event.RequestID{Conn: 1, Seq: 2}}} {
		for _, m := range []event.Body{&event.ShardWatch{Lease: lease}, &event.ShardRead{Lease: lease}} {
			r := newHarness(t)
			r.boot()
			violation.Expect(t, "H-23", func() { r.message(1, 1, m) })
		}
	}
}
