package world_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

const (
	cutBegins = 6 * event.Second
	cutLasts  = 27 * event.Second // long enough for several leader rebalances
	maxStall  = 10 * event.Second
	// maxElections bounds the leader changes of one partition during a cut: a fencing, a demotion, and a correction
	// once all reports have arrived.
	maxElections = 3
)

// cut is a set of blocked links between three brokers. C is the active controller when it begins, and "A>B" means that
// A cannot connect to B.
type cut []string

var allLinks = cut{"C>A", "C>B", "A>C", "A>B", "B>C", "B>A"}

// hasConnectedMajority reports whether two brokers can connect to each other.
func (c cut) hasConnectedMajority() bool {
	return slices.ContainsFunc(allLinks, func(l string) bool {
		return !slices.Contains(c, l) && !slices.Contains(c, l[2:]+">"+l[:1])
	})
}

// allCuts returns every cut that leaves a connected majority.
func allCuts() (cuts []cut) {
	for set := 1; set < 1<<len(allLinks); set++ {
		var c cut
		for i, l := range allLinks {
			if set&(1<<i) != 0 {
				c = append(c, l)
			}
		}
		if c.hasConnectedMajority() {
			cuts = append(cuts, c)
		}
	}
	return cuts
}

// Writes, reads, offset commits and transactions resume while a cut lasts, and leaderships then stay where they are.
func TestCuts_ClientsProgressDuringTheFault(t *testing.T) {
	few := []cut{{"A>C", "B>C"}, {"A>B", "B>A"}}
	simple := append([]cut{
		{"A>C"}, {"C>A"}, {"A>B"}, {"C>A", "A>C"}, {"C>A", "B>A"}, {"C>A", "C>B"}, {"A>C", "A>B"},
		{"A>C", "B>C", "C>A", "C>B"},
	}, few...)
	for i, c := range testsize.Pick(few[:1], simple, allCuts()) {
		for _, refuse := range testsize.Pick([]bool{false}, []bool{i%2 == 0}, []bool{false, true}) {
			t.Run(fmt.Sprintf("%s refuse=%t", strings.Join(c, " "), refuse), func(t *testing.T) {
				t.Parallel()
				if err := runCut(t, c, refuse); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// A shard that does not respond lets fetches time out, but its broker responds to pings and is not demoted.
func TestCuts_ABusyShardIsNotABrokenLink(t *testing.T) {
	plan := fault.Cluster(3)
	plan.Header.Shards, plan.Header.Topics[0].Partitions, plan.Header.FaultsUntil = 2, 12, 12*event.Second
	plan.AddFaults(fault.Fault{
		Do: fault.DoPause, Worker: 2, For: 8 * event.Second,
		On: fault.Trigger{Point: fault.AtEvent, Nth: 1, NotBefore: 4 * event.Second},
	})
	pings := 0
	onEffect := func(cl *cluster.Cluster, _ int, e *event.Effect) {
		switch body := e.Body.(type) {
		case *event.Introduce:
			if cl.Phase() == cluster.PhaseChaos && cl.Now() > 4*event.Second {
				pings++
			}
		case *event.BrokerHeartbeat:
			if len(body.Unreachable) > 0 && cl.Phase() == cluster.PhaseChaos {
				t.Errorf("broker %d reports %v as unreachable", body.Broker, body.Unreachable)
			}
		}
	}
	r := world.Run(plan, world.Options{Hooks: cluster.Hooks{OnEffect: onEffect}})
	if r.Verdict != world.VerdictOK || pings == 0 {
		t.Errorf("%s, after %d pings: %s", r.Verdict, pings, r.Text)
	}
}

// runCut returns an error if a client stalls or leaderships oscillate during c.
func runCut(t *testing.T, c cut, refuse bool) error {
	t.Helper()
	p := progress{last: map[string]event.Time{}, elections: map[string]int32{}, fenced: map[event.NodeID]bool{}}
	r := world.Run(cutPlan(c, refuse), world.Options{Hooks: cluster.Hooks{OnReply: p.onReply, OnStepped: p.onStep}})
	if r.Verdict != world.VerdictOK || len(r.Stale) > 0 {
		t.Fatalf("%s: %s; faults that never fired: %v", r.Checker, r.Text, r.Stale)
	}
	if want := 4 * clientsPerKind; len(p.last) != want {
		t.Fatalf("%d of %d clients ever succeeded: %v", len(p.last), want, p.last)
	}
	for client := range p.last {
		p.record(client, cutBegins+cutLasts)
	}
	t.Logf("longest stall: %v, of %s", time.Duration(p.longest), p.slowest)
	if p.longest > maxStall {
		return fmt.Errorf("%s stalled for %v", p.slowest, time.Duration(p.longest))
	}
	if len(c) <= 2 && len(p.fenced) > 1 { // more links can cut off two brokers in turn
		return fmt.Errorf("a healthy broker was fenced: %v", p.fenced)
	}
	for partition, n := range p.elections {
		if n > maxElections {
			return fmt.Errorf("%s changed its leader %d times", partition, n)
		}
	}
	return nil
}

const clientsPerKind = 3

// cutPlan has a producer and a consumer for each partition, and as many clients that commit offsets and that run
// transactions. The producers wait as long for a response as the Java client does.
func cutPlan(c cut, refuse bool) *fault.Plan {
	plan := fault.Cluster(3)
	h := &plan.Header
	h.Topics[0].Partitions = clientsPerKind
	h.Topics = append(h.Topics, h.Topics[0]) // Plain consumers do not read transactions.
	h.Topics[1].Name = "plain"
	h.Groups, h.Transactions = true, &fault.TxnLimits{PlainTopics: 1}
	h.GroupSessionMs, h.FaultsUntil = 45_000, cutBegins+cutLasts
	admin := slices.IndexFunc(h.Clients, func(c fault.Client) bool { return c.Role == fault.Admin })
	plan.Ops = append(plan.Ops, fault.Op{ // for the internal topics, as in a real cluster of three
		Client: admin, Do: "alter-config", Topic: -1, Key: "min.insync.replicas", Value: "2",
	})
	groups := []string{workload.ClassicGroup, workload.ConsumerGroup, workload.StandaloneGroup}
	add := func(client fault.Client, op fault.Op) {
		client.Bootstrap, client.Backoff = []int{0, 1, 2}, 100*event.Millisecond
		op.Client, op.Records, op.Bytes = len(h.Clients), 1, 16
		h.Clients = append(h.Clients, client)
		for op.NotBefore = event.Second; op.NotBefore < cutBegins+cutLasts; op.NotBefore += event.Second / 2 {
			if client.Role == fault.Transactor {
				op.Variant++
			}
			plan.Ops = append(plan.Ops, op)
		}
	}
	for i := range int32(clientsPerKind) {
		add(fault.Client{Role: fault.Producer, Idempotent: true, InFlight: 1, Timeout: 30 * event.Second},
			fault.Op{Do: workload.DoProduce, Acks: -1, Topic: 1, Partition: i})
		add(fault.Client{Role: fault.Consumer, MaxWait: 100, Timeout: 30 * event.Second},
			fault.Op{Do: workload.DoFetch, Topic: 1, Partition: i, Pause: event.Second / 2})
		add(fault.Client{Role: fault.Member, Group: groups[i], Timeout: event.Second},
			fault.Op{Do: workload.DoCommit, Pause: event.Second / 2})
		add(fault.Client{Role: fault.Transactor, Group: fmt.Sprint("txn-", i), TxnVersion: 2, Timeout: event.Second},
			fault.Op{Do: workload.DoCommitTxn, Partition: i, Extra: 2})
	}
	for i, l := range c {
		begins := cutBegins + event.Time(i)*200*event.Millisecond // brokers rarely notice a fault in step
		plan.AddFaults(fault.Fault{
			Do: fault.DoBlock, For: cutLasts, OneWay: true, Relative: true, Refuse: refuse,
			Side: []int{strings.Index("CAB", l[:1])}, Other: []int{strings.Index("CAB", l[2:])},
			On: fault.Trigger{Leads: true, Point: fault.AtEvent, Nth: 1, NotBefore: begins},
		})
	}
	return plan
}

// progress measures the time between each client's successful responses until the cut ends.
type progress struct {
	last      map[string]event.Time
	longest   event.Time
	slowest   string
	elections map[string]int32      // the highest leader epoch of each partition
	fenced    map[event.NodeID]bool // during or after the cut
}

func (p *progress) record(client string, now event.Time) {
	if stall := now - max(p.last[client], cutBegins); stall > p.longest {
		p.longest, p.slowest = stall, client
	}
	p.last[client] = now
}

func (p *progress) onStep(cl *cluster.Cluster, node int) {
	if cl.Now() < cutBegins || cl.Phase() != cluster.PhaseChaos && cl.Phase() != cluster.PhaseHeal {
		return
	}
	for b := range cl.Image(node).Brokers() {
		if b.Fenced {
			p.fenced[b.Node] = true
		}
	}
}

func (p *progress) onReply(cl *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
	if cl.Now() > cutBegins+cutLasts {
		return
	}
	for topic := range cl.Image(node).Topics() {
		for partition := range topic.Partitions() {
			name := fmt.Sprint(topic.Name, "-", partition.Number)
			p.elections[name] = max(p.elections[name], partition.LeaderEpoch)
		}
	}
	response, ok := reply.(interface{ CountCodes(event.CodeCounter) })
	if !ok {
		return
	}
	var failures failureCounter
	response.CountCodes(&failures)
	if failures > 0 {
		return
	}
	switch req := request.(type) {
	case *event.Produce:
		if req.Txn == nil {
			p.record(fmt.Sprint("the producer of partition ", req.Partitions[0].Partition), cl.Now())
		}
	case *event.Fetch:
		if len(reply.(*event.FetchReply).Partitions[0].Records) > 0 {
			p.record(fmt.Sprint("the consumer of partition ", req.Partitions[0].Partition), cl.Now())
		}
	case *event.OffsetCommit:
		p.record(fmt.Sprint("group ", req.GroupID), cl.Now())
	case *event.EndTxn:
		if req.Commit {
			p.record(fmt.Sprint("transactional ID ", req.TransactionalID), cl.Now())
		}
	}
}

type failureCounter int

func (c *failureCounter) Count(code event.Code) {
	if code != event.CodeNone {
		*c++
	}
}
