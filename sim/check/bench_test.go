package check_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// BenchmarkSeed measures the cost of one seed: without checkers, with the cheap ones, and with each expensive one.
func BenchmarkSeed(b *testing.B) {
	run := func(name string, opt world.Options) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			began := cpuTime()
			for i := range b.N {
				world.Run(plan(b, uint64(i%100), "crash"), opt)
			}
			b.ReportMetric(float64(cpuTime()-began)/float64(b.N)/1e6, "cpu-ms/seed")
		})
	}
	run("world", world.Options{NoCheckers: true})
	run("direct", world.Options{Checks: check.Options{NoSearch: true, NoRecovery: true}})
	run("search", world.Options{Checks: check.Options{NoRecovery: true}})
	run("recovery", world.Options{Checks: check.Options{NoSearch: true}})
}

// cpuTime returns the CPU time of the process. Wall time is unreliable on a shared machine.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkCluster measures the cost of one sweep seed for the main cluster profiles.
func BenchmarkCluster(b *testing.B) {
	for _, profile := range []string{"quorum", "quorum-all", "replicas", "replicas-all"} {
		b.Run(profile, func(b *testing.B) {
			b.ReportAllocs()
			began, events := cpuTime(), uint64(0)
			for i := range b.N {
				events += mutation.Sampled(plan(b, uint64(i), profile)).Events
			}
			b.ReportMetric(float64(cpuTime()-began)/float64(b.N)/1e6, "cpu-ms/seed")
			b.ReportMetric(float64(events)/float64(b.N), "events/seed")
		})
	}
}

// BenchmarkThreeBrokers uses the same topology for every seed: three brokers, six clients and about 20
// acknowledgements per simulated second, with the faults of the "replicas" profile.
func BenchmarkThreeBrokers(b *testing.B) {
	profile, _ := fault.ProfileOf(0, "replicas")
	began, acked, simulated := cpuTime(), 0, event.Time(0)
	for seed := range uint64(b.N) {
		p := fault.Cluster(3)
		h := &p.Header
		h.Seed, h.Clients = seed, append(h.Clients, h.Clients[0], h.Clients[0], h.Clients[1])
		for i := range h.Clients {
			h.Clients[i].Backoff = 100 * event.Millisecond
		}
		p.Ops = workload.Generate(h, workload.Size{Produce: 300, Fetch: 180})
		p.Faults = fault.Faults(h, profile, fault.Expected{Events: 8000, Writes: 60, Replies: 100, Messages: 300})
		r := mutation.Sampled(p)
		if r.Verdict != world.VerdictOK {
			b.Fatal(r.Line(), r.Text)
		}
		acked, simulated = acked+r.Acked, simulated+r.Simulated
	}
	took := (cpuTime() - began).Seconds()
	b.ReportMetric(1e3*took/float64(b.N), "cpu-ms/seed")
	b.ReportMetric(float64(acked)/took, "acked/cpu-s")
	b.ReportMetric(float64(acked)/time.Duration(simulated).Seconds(), "acked/simulated-s")
}

// BenchmarkMixed measures the cost of one seed of a default sweep.
func BenchmarkMixed(b *testing.B) {
	began, arena := cpuTime(), disk.NewArena(256<<20)
	for i := range b.N {
		arena.Reset()
		p := plan(b, uint64(i), fault.Mixed)
		world.Run(p, world.Options{Probes: true, NoDigest: true, Arena: arena, Scenarios: operator.For(p)})
	}
	b.ReportMetric(float64(cpuTime()-began)/float64(b.N)/1e6, "cpu-ms/seed")
}
