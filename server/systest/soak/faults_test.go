package soak

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// scope is what a fault affects.
type scope uint8

const (
	restartsAll scope = iota
	restartsOne
	pausesOne
	links
	outside // the object store or the mirror's target
)

// fault is a kind of fault. inject starts it on the broker with the given index, and returns a function that ends it.
type fault struct {
	name   string
	scope  scope
	inject func(victim int) (end func())
}

func (s *soak) faults(rng *rand.Rand) []fault {
	kill := func(b *broker) func() {
		b.Kill(s)
		return func() { s.launch(b) }
	}
	network := func(apply func(victim, peer int)) func(int) func() {
		return func(v int) func() {
			for distance := 1; distance < members; distance++ {
				apply(v+1, (v+distance)%members+1)
			}
			return s.network.Restore
		}
	}
	return []fault{
		{"kill all", restartsAll, func(int) func() {
			for _, b := range s.brokers {
				b.SendKill()
			}
			return func() {
				for _, b := range s.brokers {
					b.EnsureKilled()
					s.launch(b)
				}
			}
		}},
		{"kill", restartsOne, func(v int) func() { return kill(s.brokers[v]) }},
		{"restart", restartsOne, func(v int) func() {
			s.brokers[v].Stop(s)
			return func() { s.launch(s.brokers[v]) }
		}},
		{"wipe both directories", restartsOne, func(v int) func() {
			end := kill(s.brokers[v])
			for dir := range strings.SplitSeq(s.brokers[v].Data, ",") {
				s.abortOn(os.RemoveAll(dir))
			}
			return end
		}},
		{"replace one directory", restartsOne, func(v int) func() {
			end, dir := kill(s.brokers[v]), strings.Split(s.brokers[v].Data, ",")[rng.IntN(2)]
			s.abortOn(os.RemoveAll(dir))
			s.abortOn(os.Mkdir(dir, 0o700))
			_, err := s.command("storage", "replace", dir)
			s.abortOn(err)
			return end
		}},
		{"pause", pausesOne, func(v int) func() {
			s.brokers[v].Freeze(s)
			return func() { s.brokers[v].Thaw(s) }
		}},
		{"isolate", links, network(s.network.Cut)},
		{"cut one link", links, func(v int) func() {
			s.network.Cut(v+1, (v+1)%members+1)
			return s.network.Restore
		}},
		{"stall outbound", links, network(s.network.Hold)},
		{"stall inbound", links, network(func(v, peer int) { s.network.Hold(peer, v) })},
		{"delay", links, network(func(v, peer int) { s.network.Delay(v, peer, 100*time.Millisecond) })},
		{"kill object store", outside, func(int) func() {
			s.store.Kill()
			return func() { s.store.Start(s) }
		}},
		{"kill mirror target", outside, func(int) func() { return kill(s.mirror) }},
	}
}

// injectFaults starts a fault every 10 to 20 seconds, or once the cluster has recovered from the previous one. One
// time in three, a second fault overlaps it. The kinds take turns in random order, so that a run has all of them.
// It calls recovered between faults.
func (s *soak) injectFaults(rng *rand.Rand, recovered func()) {
	kinds, counts := s.faults(rng), map[string]int{}
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(rng.Int64N(int64(most-least)))
	}
	var slowest time.Duration
	start := func(f fault, victim int) (end func()) {
		counts[f.name]++
		line := time.Now().Format(clock) + " " + f.name
		if f.scope != restartsAll && f.scope != outside {
			line += fmt.Sprint(", broker ", victim+1)
		}
		fmt.Println(line)
		return f.inject(victim)
	}
	target.Sleep(s.ctx, 10*time.Second)
	for order := []int{0}; time.Since(s.begun) < s.duration; order = order[1:] {
		if len(order) == 0 {
			order = rng.Perm(len(kinds))
		}
		first, victim := kinds[order[0]], rng.IntN(members)
		if time.Since(s.begun) > s.duration*15/100 { // broker 1 keeps running
			if first.scope == restartsAll {
				first = kinds[1]
			}
			if first.scope == restartsOne && victim == 0 {
				victim = 1 + rng.IntN(members-1)
			}
		}
		next := time.Now().Add(between(10*time.Second, 20*time.Second))
		s.checkProcesses()
		ends := []func(){start(first, victim)}
		if second := kinds[rng.IntN(len(kinds))]; second.scope >= links && second.scope != first.scope &&
			rng.IntN(4) > 0 {
			ends = append(ends, start(second, rng.IntN(members)))
		}
		for _, end := range ends {
			target.Sleep(s.ctx, between(500*time.Millisecond, 7*time.Second))
			end()
		}
		ended := time.Now()
		s.awaitHealthy()
		slowest = max(slowest, time.Since(ended))
		recovered()
		target.Sleep(s.ctx, time.Until(next))
		s.abortOn(s.ctx.Err())
	}
	report("faults: %s; the slowest recovery took %s", strings.TrimPrefix(fmt.Sprint(counts), "map"),
		slowest.Round(time.Second))
}
