package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// Broker 0 is the only voter. Broker 1 loses contact with it at 2 s, and is replaced as a leader. Other brokers are
// down or paused from 10 s to 15 s. The test forges an acknowledgement by broker 1.
func TestReplaced_OnlyALostQuorumExcusesAnAcknowledgement(t *testing.T) {
	const voter, leader, observer = 0, 1, 2
	for name, c := range map[string]struct {
		down []int
		at   event.Time
		want property.Name
	}{
		"all brokers run":               {nil, 14 * event.Second, property.LostRecord},
		"the voter is down":             {[]int{voter}, 14 * event.Second, ""},
		"the voter has just returned":   {[]int{voter}, 17 * event.Second, ""},
		"the voter has long been back":  {[]int{voter}, 19 * event.Second, property.LostRecord},
		"most brokers are down":         {[]int{voter, observer}, 14 * event.Second, property.LostRecord},
		"an observer is down":           {[]int{observer}, 14 * event.Second, property.LostRecord},
		"an observer has just returned": {[]int{observer}, 17 * event.Second, property.LostRecord},
	} {
		for _, do := range []string{fault.DoKill, fault.DoPause} {
			t.Run(name+", "+do, func(t *testing.T) {
				p := cutOffFromVoters(3, leader, []int{voter})
				for _, node := range c.down {
					p.AddFaults(fault.Fault{
						Do: do, For: 5 * event.Second,
						On: fault.Trigger{Node: node, Point: fault.AtEvent, Nth: 1, NotBefore: 10 * event.Second},
					})
				}
				hooks, forged := attachReplacedLeaders(runOf(&p.Header)), false
				hooks.OnStepped = func(cl *cluster.Cluster, node int) {
					if node == leader && !forged && cl.Now() >= c.at {
						forged = forgeReplacedAck(cl, node, &hooks, &p.Header.Topics[0])
					}
				}
				expectViolation(t, p, hooks, c.want)
				if !forged {
					t.Error("the leader was never replaced")
				}
			})
		}
	}
}

// Brokers 0 to 2 of five are the voters. Broker 3 loses contact with them at 2 s, and is replaced as a leader. The test
// reports two silences of two seconds to the checker, and forges an acknowledgement by broker 3 at 12.5 s.
func TestReplaced_OnlySilencesThatStopTheQuorumExcuse(t *testing.T) {
	const leader = 3
	const active, first, second = 0, 1, 2 // the voters, counted from the active controller
	const lost = property.LostRecord
	type silence struct {
		node            int
		atMs            event.Time
		keepsController bool
	}
	for name, c := range map[string]struct {
		silences []silence
		want     property.Name
	}{
		"two voters at once":               {[]silence{{first, 11000, false}, {second, 12000, false}}, ""},
		"two voters, until a moment ago":   {[]silence{{first, 9000, false}, {second, 10000, false}}, ""},
		"two voters in turn":               {[]silence{{first, 9000, false}, {second, 12000, false}}, lost},
		"one voter keeps the controller":   {[]silence{{first, 11000, true}, {second, 12000, false}}, lost},
		"the kept controller is silent":    {[]silence{{first, 11000, true}, {active, 12000, false}}, ""},
		"the controller keeps only itself": {[]silence{{active, 11000, true}, {first, 12000, false}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := cutOffFromVoters(5, leader, []int{0, 1, 2})
			hooks, forged, left := attachReplacedLeaders(runOf(&p.Header)), false, c.silences
			hooks.OnStepped = func(cl *cluster.Cluster, node int) {
				if len(left) > 0 && cl.Now() >= left[0].atMs*event.Millisecond {
					hooks.OnInterrupted(cl, (cl.ActiveController()+left[0].node)%3, cluster.Interruption{
						Silent: true, For: 2 * event.Second,
						Partial: left[0].keepsController, KeepsController: left[0].keepsController,
					})
					left = left[1:]
				}
				if node == leader && !forged && cl.Now() >= 12500*event.Millisecond {
					forged = forgeReplacedAck(cl, node, &hooks, &p.Header.Topics[0])
				}
			}
			expectViolation(t, p, hooks, c.want)
			if !forged {
				t.Error("the leader was never replaced")
			}
		})
	}
}

// A leader that hears no broker cannot know that the others have no quorum.
func TestReplaced_ALostQuorumDoesNotExcuseAnIsolatedLeader(t *testing.T) {
	const voter, leader = 0, 3
	p := cutOffFromVoters(5, leader, []int{voter})
	p.Faults[0].Side, p.Faults[0].Other, p.Faults[0].Isolate = nil, nil, true
	p.AddFaults(fault.Fault{
		Do: fault.DoPause, For: 5 * event.Second,
		On: fault.Trigger{Node: voter, Point: fault.AtEvent, Nth: 1, NotBefore: 10 * event.Second},
	})
	hooks := attachReplacedLeaders(runOf(&p.Header))
	hooks.OnStepped = func(cl *cluster.Cluster, node int) {
		if node == leader && cl.Now() >= 13*event.Second && cl.Now() < 15*event.Second {
			forgeReplacedAck(cl, node, &hooks, &p.Header.Topics[0])
		}
	}
	expectViolation(t, p, hooks, property.LostRecord)
}

// cutOffFromVoters returns a plan in which leader loses contact with the voters, which are the first nodes, at 2 s.
func cutOffFromVoters(nodes, leader int, voters []int) *fault.Plan {
	p := fault.Cluster(nodes)
	p.Header.Voters, p.Header.Topics[0].Partitions = len(voters), int32(nodes)
	p.Header.Topics[0].Replicas = int16(nodes) // The creation then waits for every broker.
	produce := fault.Op{Do: workload.DoProduce, Acks: -1, Records: 1, Pause: event.Second}
	p.Ops = slices.Repeat([]fault.Op{produce}, 25)
	p.AddFaults(fault.Fault{
		Do: fault.DoPartition, Side: []int{leader}, Other: voters, For: 20 * event.Second,
		On: fault.Trigger{Node: leader, Point: fault.AtEvent, Nth: 1, NotBefore: 2 * event.Second},
	})
	return p
}

// forgeReplacedAck shows hooks a write with acks=1 that node acknowledges as a replaced leader, if it is one.
func forgeReplacedAck(cl *cluster.Cluster, node int, hooks *cluster.Hooks, topic *fault.Topic) bool {
	for n := range topic.Partitions {
		r := external.ReplicaOn(cl, node, topic.Name, event.UUID{}, n)
		if r.Role != replica.Leader || r.Epoch == r.Partition.LeaderEpoch {
			continue
		}
		req := &event.Produce{Acks: 1, Partitions: []event.ProducePartition{{Name: topic.Name, Partition: n}}}
		hooks.OnRequest(cl, node, &event.Event{Body: req})
		hooks.OnReply(cl, node, event.RequestID{}, req, produceReply(event.CodeNone, r.End))
		return true
	}
	return false
}
