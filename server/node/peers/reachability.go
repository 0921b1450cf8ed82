package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/blocking"
)

// reachabilityWait is how long a health check waits for the other brokers. Kubernetes gives a probe one second by
// default.
const reachabilityWait = 500 * time.Millisecond

// reachability records which nodes have shown that they can connect to this broker.
type reachability struct {
	round     blocking.Call[string]
	confirmed map[event.NodeID]bool // Only the running round uses it.
}

// ReachabilityProblem returns "" once each of the nodes has connected to this broker, and otherwise a description of
// the first that has not. It calls ask, which makes a node try that, for those that have never succeeded. It waits for
// at most half a second, and the calls continue in the background.
func (p *Peers) ReachabilityProblem(nodes []event.NodeID, ask func(context.Context, event.NodeID) error) string {
	r := &p.reachability
	problem, finished := r.round.Do(p.ctx, reachabilityWait, func() string {
		defer p.config.Recover()
		for _, node := range nodes {
			if r.confirmed[node] {
				continue
			}
			if err := ask(p.ctx, node); err != nil {
				return fmt.Sprintf("broker %d has not connected to this broker: %v", node, err)
			}
			r.confirmed[node] = true
		}
		return ""
	})
	if problem == "" && !finished {
		return "waiting for the other brokers to connect to this one"
	}
	return problem
}
