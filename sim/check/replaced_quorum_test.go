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
				p := fault.Cluster(3)
				p.Header.Voters, p.Header.Topics[0].Partitions = 1, 3
				produce := fault.Op{Do: workload.DoProduce, Acks: -1, Records: 1, Pause: event.Second}
				p.Ops = slices.Repeat([]fault.Op{produce}, 25)
				p.AddFaults(fault.Fault{
					Do: fault.DoPartition, Side: []int{leader}, Other: []int{voter}, For: 20 * event.Second,
					On: fault.Trigger{Node: leader, Point: fault.AtEvent, Nth: 1, NotBefore: 2 * event.Second},
				})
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
