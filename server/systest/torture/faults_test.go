package torture

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

// faultType describes a fault that can be injected.
type faultType struct {
	name                     string
	weight                   int
	minDuration, maxDuration time.Duration
	kind                     kind
	begin, end               func(r *harness, victim int)
}

// kind is the scope of a fault. It determines which faults may overlap.
type kind uint8

const (
	oneBroker kind = iota // one broker; may overlap with faults of other brokers or the network
	data                  // like oneBroker, but only injected first, while all replicas are in sync
	network               // between brokers; may overlap with faults of one broker
	all                   // all brokers; never overlaps
)

// faultTypes returns all faults, including disk faults if disks is true. They restart brokers without waiting,
// because a network fault may keep a broker from becoming ready.
func faultTypes(disks bool) []faultType {
	ms := time.Millisecond
	list := []faultType{
		{"kill", 4, 0, 4000 * ms, oneBroker, func(r *harness, v int) { r.Brokers[v].Kill(r.t) }, (*harness).launch},
		{"stop", 4, 500 * ms, 5000 * ms, oneBroker, func(r *harness, v int) {
			r.Brokers[v].Freeze(r.t)
		}, func(r *harness, v int) { r.Brokers[v].Thaw(r.t) }},
		{"restart", 2, 0, 1000 * ms, oneBroker, func(r *harness, v int) { r.Brokers[v].Stop(r.t) }, (*harness).launch},
		{"wipe", 2, 0, 3000 * ms, data, (*harness).wipe, (*harness).launch},
		{"kill all", 2, 0, 0, all, func(r *harness, _ int) { r.killAll() }, func(*harness, int) {}},
		{"kill all twice", 2, 0, 600 * ms, all, func(r *harness, _ int) {
			r.killAll()
		}, func(r *harness, _ int) { r.killAll() }},
		{"isolate", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.forEachPeer(v, r.network.Cut)
		}, restoreNetwork},
		{"cut one link", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.network.Cut(v+1, (v+1)%members+1)
		}, restoreNetwork},
		{"stall both", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.forEachPeer(v, r.network.Hold)
			r.forEachPeer(v, r.holdInbound)
		}, restoreNetwork},
		{"stall outbound", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.forEachPeer(v, r.network.Hold)
		}, restoreNetwork},
		{"stall inbound", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.forEachPeer(v, r.holdInbound)
		}, restoreNetwork},
		{"delay", 2, 500 * ms, 6000 * ms, network, func(r *harness, v int) {
			r.forEachPeer(v, r.delay)
		}, restoreNetwork},
	}
	if !disks {
		return list
	}
	return append(list, []faultType{
		{"power loss", 4, 0, 0, all, func(r *harness, _ int) { r.cutPower() }, func(*harness, int) {}},
		{"disk hangs", 2, 500 * ms, 6000 * ms, oneBroker, func(r *harness, v int) {
			r.disks[v].SetDelay(r.t, device.Hang)
		}, clearDiskDelay},
		{"disk slow", 2, 500 * ms, 6000 * ms, oneBroker, func(r *harness, v int) {
			r.disks[v].SetDelay(r.t, r.latency)
		}, clearDiskDelay},
		{"disk full", 2, 500 * ms, 6000 * ms, oneBroker, func(r *harness, v int) {
			r.noError(r.disks[v].Fill(0))
		}, func(r *harness, v int) { r.noError(r.disks[v].Free()) }},
	}...)
}

func clearDiskDelay(r *harness, victim int) { r.disks[victim].SetDelay(r.t, 0) }

// noError fails the test if err is not nil.
func (h *harness) noError(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func restoreNetwork(r *harness, _ int) { r.network.Restore() }

func (h *harness) launch(victim int) { h.Brokers[victim].Launch(h.t) }

func (h *harness) wipe(victim int) {
	h.Brokers[victim].Kill(h.t)
	if err := os.RemoveAll(h.Brokers[victim].Data); err != nil {
		h.t.Fatal(err)
	}
}

// killAll kills all brokers at once and restarts them.
func (h *harness) killAll() {
	for i, b := range h.Brokers {
		if b.Exited() {
			h.t.Fatalf("broker %d exited unexpectedly", i+1)
		}
	}
	for _, b := range h.Brokers {
		b.SendKill()
	}
	for _, b := range h.Brokers {
		b.EnsureKilled()
		b.Launch(h.t)
	}
}

// cutPower power-cycles all disks and brokers at once.
func (h *harness) cutPower() {
	for _, d := range h.disks {
		d.LosePower(h.loss)
	}
	for _, b := range h.Brokers {
		b.SendKill()
	}
	for i, b := range h.Brokers {
		h.disks[i].Release() // after the kill, so that the broker never sees the I/O errors
		b.EnsureKilled()
		h.disks[i].PowerOff(h.t)
		h.disks[i].PowerOn(h.t)
		b.Launch(h.t)
	}
}

// forEachPeer calls do with the node IDs of the victim and each other broker.
func (h *harness) forEachPeer(victim int, do func(a, b int)) {
	for other := range members {
		if other != victim {
			do(victim+1, other+1)
		}
	}
}

func (h *harness) holdInbound(a, b int) { h.network.Hold(b, a) }

func (h *harness) delay(a, b int) {
	h.network.Delay(a, b, h.latency)
	h.network.Delay(b, a, h.latency)
}

// scheduledFault is a fault with its victim and timing.
type scheduledFault struct {
	faultType
	victim      int // 0 to members-1
	from, lasts time.Duration
}

// pickFaults chooses the faults of a round. One time in three, a second fault overlaps the first.
func pickFaults(rng *rand.Rand, disks bool) []scheduledFault {
	first := pickFault(rng, faultTypes(disks))
	if first.kind == all || rng.IntN(3) > 0 {
		return []scheduledFault{first}
	}
	second := pickFault(rng, slices.DeleteFunc(faultTypes(disks), func(d faultType) bool {
		return d.kind == all || d.kind == data || d.kind == network && first.kind == network
	}))
	second.from = time.Duration(rng.Int64N(int64(first.lasts) + 1))
	if second.victim == first.victim && second.kind == oneBroker && first.kind != network {
		second.victim = (first.victim + 1) % members
	}
	return []scheduledFault{first, second}
}

func pickFault(rng *rand.Rand, of []faultType) scheduledFault {
	sum := 0
	for _, d := range of {
		sum += d.weight
	}
	n := rng.IntN(sum)
	i := slices.IndexFunc(of, func(d faultType) bool { n -= d.weight; return n < 0 })
	return scheduledFault{
		faultType: of[i], victim: rng.IntN(members),
		lasts: of[i].minDuration + time.Duration(rng.Int64N(int64(of[i].maxDuration-of[i].minDuration)+1)),
	}
}

// injectFaults begins and ends the faults on schedule, and returns their actual times.
func (h *harness) injectFaults(what []scheduledFault) []Fault {
	type moment struct {
		at time.Duration
		do func()
	}
	var moments []moment
	done := make([]Fault, len(what))
	for i, d := range what {
		done[i] = Fault{Name: d.name, Broker: d.victim + 1}
		if d.kind == all {
			done[i].Broker = 0
		}
		moments = append(moments, moment{d.from, func() { done[i].From = time.Now(); d.begin(h, d.victim) }},
			moment{d.from + d.lasts, func() { d.end(h, d.victim); done[i].To = time.Now() }})
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	begun := time.Now()
	for _, m := range moments {
		time.Sleep(m.at - time.Since(begun))
		m.do()
	}
	return done
}
