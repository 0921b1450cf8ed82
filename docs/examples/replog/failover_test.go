package replog

import (
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/anishathalye/porcupine"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// TestFailover checks that the log is linearizable under any faults, and that it recovers once they have ended.
func TestFailover(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkFaults(t, rapid.Uint64().Draw(t, "seed"), rapid.SliceOfN(rapid.Custom(drawFault), 1, 30).Draw(t, "faults"))
	})
}

// TestLostDisk does not leave it to chance that a node without the committed values asks to lead.
func TestLostDisk(t *testing.T) {
	for seed := range uint64(20) {
		checkFaults(t, seed, []fault{
			{Kind: "stalled disk", Hosts: []int{1}, ForMs: 10, NextMs: 1000},
			{Kind: "wiped disk", Hosts: []int{0}, ForMs: 10, NextMs: 2500},
			{Kind: "flipped bit", Hosts: []int{0}, ForMs: 10, NextMs: 2500},
		})
		checkFaults(t, seed, []fault{
			{Kind: "isolation", Hosts: []int{1}, ForMs: 10, NextMs: 1000},
			{Kind: "wiped disk", Hosts: []int{0}, ForMs: 10},
			{Kind: "power loss", Hosts: []int{0, 1, 2}, ForMs: 10, NextMs: maxFaultMs},
			{Kind: "flipped bit", Hosts: []int{0}, ForMs: 10},
			{Kind: "power loss", Hosts: []int{0, 1, 2}, ForMs: 10},
		})
	}
}

func checkFaults(t failer, seed uint64, faults []fault) {
	c := newCluster(t, seed)
	h := &history{cluster: c}
	h.awaitRead()
	for _, f := range faults {
		f.inject(c)
		h.runClients(f.NextMs)
	}
	h.runClients(maxFaultMs)
	final := h.awaitRead()
	for deadline := c.now + 60*event.Second; !c.isRedundant(); c.step() {
		if c.now > deadline {
			t.Fatalf("the cluster has not replaced a lost disk in a minute without faults")
		}
	}
	if !porcupine.CheckOperations(logModel, h.operations(final)) {
		t.Fatalf("the history of %d requests is not linearizable; the final log is %v", len(h.requests), final)
	}
}

const maxFaultMs = 4000

var faultKinds = []string{"power loss", "isolation", "stalled disk", "no metadata", "wiped disk", "flipped bit"}

type fault struct {
	Kind   string
	Hosts  []int // 0 is the leader, and 1 and 2 are its followers
	ForMs  int
	NextMs int // the time until the next fault, which may overlap this one
}

func drawFault(t *rapid.T) fault {
	return fault{
		Kind:   rapid.SampledFrom(faultKinds).Draw(t, "kind"),
		Hosts:  rapid.SampledFrom([][]int{{0}, {1}, {2}, {0, 1, 2}, {1, 2}, {0, 1}}).Draw(t, "hosts"),
		ForMs:  rapid.SampledFrom([]int{2000, 10, 600, maxFaultMs}).Draw(t, "for"),
		NextMs: rapid.SampledFrom([]int{300, 1000, 50, 2500}).Draw(t, "next"),
	}
}

func (f fault) inject(c *cluster) {
	leader, until := c.leader(), c.now+event.Time(f.ForMs)*event.Millisecond
	for _, i := range f.Hosts {
		switch h := &c.hosts[(leader+i)%len(c.hosts)]; f.Kind {
		case "power loss":
			c.cutPower(h, until)
		case "isolation": // Clients still reach the host.
			h.isolatedUntil = until
		case "stalled disk":
			h.stalledUntil = until
		case "no metadata": // The host still replicates values, under an assignment that grows stale.
			h.noMetadataUntil = until
		case "wiped disk":
			c.damage(h, until, func(files *[3]memFile) { *files = [3]memFile{} })
		case "flipped bit":
			c.damage(h, until, func(files *[3]memFile) {
				if data := files[c.rand.IntN(len(files))].durable; len(data) > 0 {
					data[c.rand.IntN(len(data))] ^= 1 << c.rand.IntN(8)
				}
			})
		}
	}
}

// logModel specifies the log as a list on one machine. The input of an append is its value, and that of a read is nil.
var logModel = porcupine.Model{
	Init: func() any { return []string(nil) },
	Step: func(state, input, output any) (bool, any) {
		values := state.([]string)
		if input == nil {
			return slices.Equal(output.([]string), values), values
		}
		return output == len(values), append(slices.Clip(values), input.(string))
	},
	Equal: func(a, b any) bool { return slices.Equal(a.([]string), b.([]string)) },
}

// history sends requests, and records what the clients observe.
type history struct {
	cluster  *cluster
	requests []*porcupine.Operation // Output is nil until the response arrives
}

// send sends a request to a random node.
func (h *history) send(input any) {
	c := h.cluster
	n := c.hosts[c.rand.IntN(len(c.hosts))].node
	if n == nil {
		return
	}
	op := &porcupine.Operation{Input: input, Call: int64(c.now), Return: math.MaxInt64}
	respond := func(output any) { op.Output, op.Return = output, int64(c.now) }
	var err error
	if input == nil {
		err = n.Read(c.now, func(values []string) { respond(values) })
	} else {
		err = n.Append(c.now, input.(string), func(index int) { respond(index) })
	}
	c.check(err)
	if err == nil {
		h.requests = append(h.requests, op)
	}
}

// runClients appends unique values and reads the log for the given time.
func (h *history) runClients(ms int) {
	for range event.Time(ms) * event.Millisecond / stepTime {
		h.cluster.step()
		switch h.cluster.rand.IntN(8) {
		case 0:
			h.send(nil)
		case 1, 2, 3:
			h.send(strconv.Itoa(len(h.requests)))
		}
	}
}

// awaitRead reads the log, and retries until it succeeds.
func (h *history) awaitRead() []string {
	const limit = 60 * event.Second
	first := len(h.requests)
	for range limit / timeout {
		h.send(nil)
		for range timeout / stepTime {
			h.cluster.step()
		}
		for _, op := range h.requests[first:] {
			if op.Output != nil {
				return op.Output.([]string)
			}
		}
	}
	h.cluster.t.Fatalf("no read has succeeded in %v without faults", limit)
	return nil
}

// operations returns the history for Porcupine. It takes the outcome of each append from the final log, because the
// search needs exponential time if appends have no response, or claim the same index.
func (h *history) operations(final []string) (ops []porcupine.Operation) {
	for _, request := range h.requests {
		op := *request
		if value, ok := op.Input.(string); ok {
			index := slices.Index(final, value)
			if op.Output != nil && op.Output != index {
				h.cluster.t.Fatalf("value %q has index %d in the final log, want %d as acknowledged at %v",
					value, index, op.Output, event.Time(op.Return))
			}
			if index >= 0 {
				op.Output = index
			}
		}
		if op.Output != nil {
			ops = append(ops, op)
		}
	}
	return ops
}
