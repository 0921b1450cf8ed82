package web

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// A client that has found a group's coordinator must find its successor. The broker keeps such clients for the HTTP
// API, and a command that starts before the failover has one. See docs/findings/franz-go-stale-coordinator.sh.
func TestNightly_ClientsFollowCoordinator(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for a request timeout")
	t.Parallel()
	for name, fail := range map[string]func(*process.Broker, testing.TB){
		"killed": (*process.Broker).Kill, "hung": (*process.Broker).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, callers := start(t, 3, "")
			callers[0].createTopic("t", 1)
			callers[0].await(200, "", `POST /consumers/g/offsets {"offsets":[{"topic":"t","partition":0,"offset":7}]}`)
			callers[0].await(200, "", `POST /transactions/init {"transactional_id":"g"}`)
			id := kadm.NewClient(cluster.Client(t)).FindGroupCoordinators(t.Context(), "g")["g"].NodeID
			other := callers[id%3]
			other.await(200, `"offset":7`, "GET /consumers/g/offsets")
			time.Sleep(time.Second) // for the followers to join the ISR

			fail(cluster.Nodes[id-1].Process.(*process.Broker), t)
			var commands sync.WaitGroup
			for _, command := range []string{"group describe g", "group list", "txn list"} {
				if name == "killed" {
					break // a command reports a refused connection at once
				}
				commands.Go(func() {
					args := append(strings.Fields(command), "-b", cluster.Bootstrap())
					if r := process.Run(t, time.Minute, highwater, args...); r.Code != 0 {
						t.Errorf("%s: exit code %d: %s", command, r.Code, r.Stderr)
					}
				})
			}
			other.await(200, `"offset":7`, "GET /consumers/g/offsets")
			commands.Wait()
		})
	}
}
