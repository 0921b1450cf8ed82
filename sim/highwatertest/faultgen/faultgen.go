// Package faultgen generates highwatertest faults for the property-testing library rapid.
//
//	rapid.Check(t, func(t *rapid.T) {
//		faults := faultgen.Schedule(10*time.Second,
//			faultgen.Outage(highwatertest.Leader("orders", 0), highwatertest.GroupCoordinator("billing")),
//			faultgen.DropResponse(kmsg.Produce, kmsg.OffsetCommit),
//		).Draw(t, "faults")
//		rapid.SyncTest(t, func(t *rapid.T) {
//			c := highwatertest.New(t, highwatertest.Config{Topics: map[string]int{"orders": 1}})
//			c.Inject(faults...)
//			// Run the application and check its results.
//		})
//	})
//
// rapid shrinks a failure only while it repeats with the same message. Log details that vary between runs, such as
// offsets, and keep them out of the message.
package faultgen

import (
	"math/bits"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// Schedule generates up to five optional faults that are due within the given time. Each comes from one of the
// generators, of which there must be at least one. A schedule shrinks toward fewer faults.
func Schedule(within time.Duration, faults ...*rapid.Generator[ht.Fault]) *rapid.Generator[[]ht.Fault] {
	// With finer steps, shrinking would end at a boundary where the failure depends on a race.
	const steps = 16
	return rapid.Custom(func(t *rapid.T) (schedule []ht.Fault) {
		for range 5 {
			used := rapid.Bool().Draw(t, "used")
			step := (index(t, steps) + steps/2) % steps // shrinks away from client startup
			if f := oneOf(faults).Draw(t, "generator").Draw(t, "fault"); used {
				schedule = append(schedule, f.After(within/steps*time.Duration(step)).Optional())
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
		panic("faultgen: a generator needs at least one fault, target or API")
	}
	return rapid.Custom(func(t *rapid.T) T { return choices[index(t, len(choices))] })
}

// Outage generates a kill, power loss, pause or either partition of one of the targets. It lasts up to a minute.
func Outage(targets ...ht.Target) *rapid.Generator[ht.Fault] {
	kind := oneOf([]func(ht.Target) ht.Fault{
		ht.Kill, ht.PowerLoss, ht.Pause, ht.Partition, ht.PartitionClients,
	})
	target := oneOf(targets)
	// These outlast a leader election, nothing, a typical request timeout and a typical session timeout.
	duration := oneOf([]time.Duration{5 * time.Second, time.Second / 5, 15 * time.Second, time.Minute})
	return rapid.Custom(func(t *rapid.T) ht.Fault {
		return kind.Draw(t, "kind")(target.Draw(t, "target")).For(duration.Draw(t, "duration"))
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
