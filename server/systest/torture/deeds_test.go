package torture

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

// deed is something that may be done to the brokers of a cluster.
type deed struct {
	name        string
	weight      int
	least, most time.Duration // how long it may last
	kind        kind
	begin, end  func(r *rig, victim int)
}

// kind says to whom a deed is done, and what else may be done meanwhile.
type kind uint8

const (
	process kind = iota // of one broker: anything else, but not to that one
	data                // of one broker: the same, but it comes first, when all replicas are in sync
	network             // between brokers: anything to a process
	all                 // brokers at once: nothing else
)

// deeds are all there are; some need disks that fail. A broker that was killed, stopped or wiped is started and not waited for: the network may not let it
// come back yet.
func deeds(disks bool) []deed {
	ms := time.Millisecond
	list := []deed{
		{"kill", 4, 0, 4000 * ms, process, func(r *rig, v int) { r.brokers[v].Kill(r.t) }, (*rig).launch},
		{"stop", 4, 500 * ms, 5000 * ms, process, func(r *rig, v int) { r.brokers[v].Freeze(r.t) }, func(r *rig, v int) { r.brokers[v].Thaw(r.t) }},
		{"restart", 2, 0, 1000 * ms, process, func(r *rig, v int) { r.brokers[v].Stop(r.t) }, (*rig).launch},
		{"wipe", 2, 0, 3000 * ms, data, (*rig).wipe, (*rig).launch},
		{"kill all", 2, 0, 0, all, func(r *rig, _ int) { r.killAll() }, func(*rig, int) {}},
		{"kill all twice", 2, 0, 600 * ms, all, func(r *rig, _ int) { r.killAll() }, func(r *rig, _ int) { r.killAll() }},
		{"cut off", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.others(v, r.network.Cut) }, mend},
		{"cut one link", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.network.Cut(v+1, (v+1)%members+1) }, mend},
		{"silence", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.others(v, r.network.Hold); r.others(v, r.holdBack) }, mend},
		{"mute", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.others(v, r.network.Hold) }, mend},
		{"deaf", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.others(v, r.holdBack) }, mend},
		{"delay", 2, 500 * ms, 6000 * ms, network, func(r *rig, v int) { r.others(v, r.delay) }, mend},
	}
	if !disks {
		return list
	}
	return append(list, []deed{
		{"power cut", 4, 0, 0, all, func(r *rig, _ int) { r.cutPower() }, func(*rig, int) {}},
		{"disk hangs", 2, 500 * ms, 6000 * ms, process, func(r *rig, v int) { r.disks[v].Slow(r.t, device.Hang) }, hasten},
		{"disk slow", 2, 500 * ms, 6000 * ms, process, func(r *rig, v int) { r.disks[v].Slow(r.t, r.late) }, hasten},
		{"disk full", 2, 500 * ms, 6000 * ms, process, func(r *rig, v int) { r.try(r.disks[v].Fill(0)) }, func(r *rig, v int) { r.try(r.disks[v].Free()) }},
	}...)
}

func hasten(r *rig, victim int) { r.disks[victim].Slow(r.t, 0) }

// try does what has to succeed.
func (r *rig) try(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func mend(r *rig, _ int) { r.network.Mend() }

func (r *rig) launch(victim int) { r.brokers[victim].Launch(r.t) }

func (r *rig) wipe(victim int) {
	r.brokers[victim].Kill(r.t)
	if err := os.RemoveAll(r.brokers[victim].Data); err != nil {
		r.t.Fatal(err)
	}
}

// killAll kills all brokers at one instant, and starts them.
func (r *rig) killAll() {
	for i, b := range r.brokers {
		if b.Ended() {
			r.t.Fatalf("broker %d ended by itself", i+1)
		}
	}
	for _, b := range r.brokers {
		b.Strike()
	}
	for _, b := range r.brokers {
		b.End()
		b.Launch(r.t)
	}
}

// cutPower takes the power from all disks and all brokers at one instant, and gives it back.
func (r *rig) cutPower() {
	for _, d := range r.disks {
		d.Cut(r.loss)
	}
	for _, b := range r.brokers {
		b.Strike()
	}
	for i, b := range r.brokers {
		r.disks[i].Release() // behind the kill: whoever dies of it never sees an answer
		b.End()
		r.disks[i].PowerOff(r.t)
		r.disks[i].PowerOn(r.t)
		b.Launch(r.t)
	}
}

// others does something to the roads between a broker and each of the others.
func (r *rig) others(victim int, do func(a, b int)) {
	for other := range members {
		if other != victim {
			do(victim+1, other+1)
		}
	}
}

func (r *rig) holdBack(a, b int) { r.network.Hold(b, a) }

func (r *rig) delay(a, b int) {
	r.network.Delay(a, b, r.late)
	r.network.Delay(b, a, r.late)
}

// drawn is a deed that will be done.
type drawn struct {
	deed
	victim      int // 0 to members-1
	from, lasts time.Duration
}

// draw chooses what happens in a round: in one of three, a second deed while the first one lasts.
func draw(dice *rand.Rand, disks bool) []drawn {
	first := one(dice, deeds(disks))
	if first.kind == all || dice.IntN(3) > 0 {
		return []drawn{first}
	}
	second := one(dice, slices.DeleteFunc(deeds(disks), func(d deed) bool {
		return d.kind == all || d.kind == data || d.kind == network && first.kind == network
	}))
	second.from = time.Duration(dice.Int64N(int64(first.lasts) + 1))
	if second.victim == first.victim && second.kind == process && first.kind != network {
		second.victim = (first.victim + 1) % members
	}
	return []drawn{first, second}
}

func one(dice *rand.Rand, of []deed) drawn {
	sum := 0
	for _, d := range of {
		sum += d.weight
	}
	n := dice.IntN(sum)
	i := slices.IndexFunc(of, func(d deed) bool { n -= d.weight; return n < 0 })
	return drawn{deed: of[i], victim: dice.IntN(members), lasts: of[i].least + time.Duration(dice.Int64N(int64(of[i].most-of[i].least)+1))}
}

// do does what was drawn, and tells when.
func (r *rig) do(what []drawn) []Deed {
	type moment struct {
		at time.Duration
		do func()
	}
	var moments []moment
	done := make([]Deed, len(what))
	for i, d := range what {
		done[i] = Deed{Name: d.name, Broker: d.victim + 1}
		if d.kind == all {
			done[i].Broker = 0
		}
		moments = append(moments, moment{d.from, func() { done[i].From = time.Now(); d.begin(r, d.victim) }},
			moment{d.from + d.lasts, func() { d.end(r, d.victim); done[i].To = time.Now() }})
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	begun := time.Now()
	for _, m := range moments {
		time.Sleep(m.at - time.Since(begun))
		m.do()
	}
	return done
}
