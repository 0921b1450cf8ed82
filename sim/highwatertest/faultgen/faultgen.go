// Package faultgen searches for faults that break an application, and shrinks the first case that does.
//
//	faultgen.Check(t, ht.Config{Topics: topics}, nil, func(t testing.TB, c *ht.Cluster) {
//		// Run the application and check its results.
//	})
//
// That derives the faults from a run without any. To aim them yourself, pass a schedule in place of nil. Its parts are
// generators of the property-testing library rapid:
//
//	schedule := faultgen.Schedule(10*time.Second,
//		faultgen.Outage(ht.Leader("orders", 0), ht.Client("worker")),
//		faultgen.On(faultgen.Outage(ht.Client("worker")), ht.Response(kmsg.EndTxn)),
//		faultgen.DropResponse(kmsg.Produce, kmsg.OffsetCommit),
//	)
//
// [CheckInputs] also draws the input of each case from a generator, and [Replay] keeps a failed case as a regression
// test.
package faultgen

import (
	"math/bits"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/baseline"
)

// Seed generates the seed of a cluster, which decides the placement of replicas and coordinators. It shrinks toward 0.
func Seed() *rapid.Generator[uint64] {
	return rapid.Custom(func(t *rapid.T) uint64 { return uint64(index(t, 1024)) })
}

// Schedule generates up to five optional faults that are due within the given time. Each comes from one of the
// generators, of which there must be at least one. A quarter of the faults after the first instead follow the one
// before them, when that fires or ends. A schedule shrinks toward fewer and independent faults.
func Schedule(within time.Duration, faults ...*rapid.Generator[ht.Fault]) *rapid.Generator[[]ht.Fault] {
	// With finer steps, shrinking would end at a boundary where the failure depends on a race.
	const steps = 16
	return rapid.Custom(func(t *rapid.T) (schedule []ht.Fault) {
		for range 5 {
			used := rapid.Bool().Draw(t, "used")
			step := (index(t, steps) + steps/2) % steps // shrinks away from client startup
			f, link := oneOf(faults).Draw(t, "generator").Draw(t, "fault").Optional(), index(t, 8)
			switch last := len(schedule) - 1; {
			case !used:
			case link < 6 || last < 0:
				schedule = append(schedule, f.After(within/steps*time.Duration(step)))
			default:
				name, when := string(rune('a'+last)), ht.Fault.WhenFired
				if link == 7 {
					when = ht.Fault.WhenEnded
				}
				schedule[last] = schedule[last].Named(name)
				schedule = append(schedule, when(f, name).After(baseline.Reaction))
			}
		}
		return schedule
	})
}

// index draws a number below n, bit by bit. rapid's own integers and slices draw many more bits, and shrinking those
// would run the same schedule hundreds of times.
func index(t *rapid.T, n int) (i int) {
	for range max(1, bits.Len(uint(n-1))) {
		i *= 2
		if rapid.Bool().Draw(t, "bit") {
			i++
		}
	}
	return i % n
}

func oneOf[T any](choices []T) *rapid.Generator[T] {
	if len(choices) == 0 {
		panic("faultgen: a generator has nothing to choose from: pass a fault, target, trigger, group or valid API")
	}
	return rapid.Custom(func(t *rapid.T) T { return choices[index(t, len(choices))] })
}

// OneOf generates a fault from one of the generators, with about equal chances. It shrinks in fewer steps than
// rapid.OneOf.
func OneOf(faults ...*rapid.Generator[ht.Fault]) *rapid.Generator[ht.Fault] {
	generator := oneOf(faults)
	return rapid.Custom(func(t *rapid.T) ht.Fault { return generator.Draw(t, "generator").Draw(t, "fault") })
}

// durations outlast a leader election, nothing, a typical request timeout and a typical session timeout.
func durations() *rapid.Generator[time.Duration] {
	return oneOf([]time.Duration{5 * time.Second, time.Second / 5, 15 * time.Second, time.Minute})
}

// Outage generates an outage of one of the targets, which lasts up to a minute: a kill, power loss, pause or either
// partition of a broker, or a kill, pause, isolation or disconnection of a client.
func Outage(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	type constructor = func(ht.Target) ht.Fault
	ofBroker := []constructor{ht.Kill, ht.PowerLoss, ht.Pause, ht.Partition, ht.PartitionClients}
	ofClient := []constructor{ht.Kill, ht.Pause, ht.Isolate, ht.Disconnect}
	target, duration := oneOf(targets), durations()
	return rapid.Custom(func(t *rapid.T) ht.Fault {
		kind, kinds, victim := index(t, 8), ofBroker, target.Draw(t, "target")
		if strings.HasPrefix(victim.String(), "client:") {
			kinds = ofClient
		}
		return kinds[kind%len(kinds)](victim).For(duration.Draw(t, "duration"))
	})
}

// Slowdown generates latency or throttling of up to five seconds for one of the targets. It lasts up to a minute.
func Slowdown(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	kind := oneOf([]func(ht.Target, time.Duration) ht.Fault{ht.Latency, ht.Throttle})
	amount := oneOf([]time.Duration{time.Second, 20 * time.Millisecond, time.Second / 4, 5 * time.Second})
	target, duration := oneOf(targets), durations()
	return rapid.Custom(func(t *rapid.T) ht.Fault {
		f := kind.Draw(t, "kind")(target.Draw(t, "target"), amount.Draw(t, "amount"))
		return f.For(duration.Draw(t, "duration"))
	})
}

// Restart generates a controlled restart of one of the targets, which are brokers. AllBrokers gives a rolling restart.
func Restart(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	return rapid.Map(oneOf(targets), ht.Restart)
}

// MoveLeader generates a move of one of the targets, which are leaders or coordinators.
func MoveLeader(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	return rapid.Map(oneOf(targets), ht.MoveLeader)
}

// ForceRebalance generates a rebalance of one of the groups.
func ForceRebalance(groups ...string) *rapid.Generator[ht.Fault] {
	return rapid.Map(oneOf(groups), ht.ForceRebalance)
}

// ReturnError generates any error that highwatertest.ErrorCodes lists for one of the APIs.
func ReturnError(apis ...kmsg.Key) *rapid.Generator[ht.Fault] { return errorsOf(apis, false) }

// RetriableError is ReturnError without the errors on which clients give up.
func RetriableError(apis ...kmsg.Key) *rapid.Generator[ht.Fault] { return errorsOf(apis, true) }

func errorsOf(apis []kmsg.Key, onlyRetriable bool) *rapid.Generator[ht.Fault] {
	var byAPI []*rapid.Generator[ht.Fault]
	for _, api := range apis {
		var faults []ht.Fault
		for _, code := range ht.ErrorCodes(api) {
			if code.Retriable || !onlyRetriable {
				faults = append(faults, ht.ReturnError(api, code.Name))
			}
		}
		if faults == nil {
			_, err := ht.ParseFault("return-error "+api.Name(), 1) // the error lists the valid APIs
			panic("faultgen: " + err.Error())
		}
		byAPI = append(byAPI, oneOf(faults))
	}
	return OneOf(byAPI...)
}

// On generates faults that wait for one of the first four occurrences of one of the triggers. In a Schedule, they are
// counted from the fault's delay. The faults must not be those of DropResponse or ReturnError, which take no trigger.
func On(faults *rapid.Generator[ht.Fault], triggers ...ht.Trigger) *rapid.Generator[ht.Fault] {
	trigger := oneOf(triggers)
	return rapid.Custom(func(t *rapid.T) ht.Fault {
		f := faults.Draw(t, "fault").On(trigger.Draw(t, "trigger"))
		if n := index(t, 4); n > 0 {
			return f.Nth(n + 1)
		}
		return f
	})
}

// Disk generates a corrupt record, or a wiped disk with five seconds of downtime, on one of the targets. They must not
// include AllBrokers.
func Disk(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	var faults []ht.Fault
	for _, t := range targets {
		faults = append(faults, ht.Corrupt(t), ht.Wipe(t).For(5*time.Second))
	}
	return oneOf(faults)
}

// DropResponse generates the loss of one response of one of the APIs.
func DropResponse(apis ...kmsg.Key) *rapid.Generator[ht.Fault] {
	return rapid.Map(oneOf(apis), ht.DropResponse)
}
