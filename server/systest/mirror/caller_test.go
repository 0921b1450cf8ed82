package mirror

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	servermirror "github.com/highwater-log/highwater/server/mirror"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A broker that only reads checkpoints must find their next coordinator.
// See docs/findings/franz-go-stale-coordinator.sh.
func TestCallerFollowsCoordinator(t *testing.T) {
	nightly(t)
	c := start(t, 3)
	c.CreateTopic(c.t, "orders", 1)
	c.commit("g", 1)
	found := c.adm.FindGroupCoordinators(t.Context(), "g")
	target.Must(t, found.Error())
	coordinator, responses := found["g"].NodeID, make(chan event.Event, 1)
	caller := servermirror.NewCaller(t.Context(), servermirror.Config{
		Seed: c.Nodes[coordinator%3].Address, Dial: new(net.Dialer).DialContext, Recover: func() {},
		Deliver: func(ev event.Event) { responses <- ev },
	})
	read := func() error {
		caller.Send(event.RequestID{}, &event.MirrorCall{
			Broker: event.NoNode, Request: &event.OffsetFetch{GroupID: "g", All: true},
		})
		result := (<-responses).Body.(*event.MirrorResult)
		if result.Error != "" {
			return errors.New(result.Error)
		}
		if reply := result.Reply.(*event.OffsetFetchReply); len(reply.Topics) != 1 {
			return fmt.Errorf("the response is %+v", reply)
		}
		return nil
	}
	target.Eventually(t, timeout, read)
	c.Nodes[coordinator-1].Kill(t)
	target.Eventually(t, timeout, read)
}
