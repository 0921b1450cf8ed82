package check

import (
	"fmt"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// recoveryChecker checks that recovery is idempotent and crash-safe (repeatable-recovery), using copies of the disk
// that a node is about to boot from.
//
//	recover                               -> first: what the node will serve
//	recover, kill, recover                -> same as first (WAL9)
//	recover, power loss, recover          -> same as first, unless first refused to start (WAL10)
//	kill during recovery, recover         -> same as first (WAL9), but damage may have ended
//	power loss, recover                   -> lower
//	power loss during recovery, recover   -> between lower and first
type recoveryChecker struct {
	wallMs int64 // for the recoveries
	boots  uint64
}

// check runs the scenarios on copies of a node's disk and returns the recovered content.
func (r *recoveryChecker) check(cl *cluster.Cluster, node int) (*content, violation) {
	r.boots++
	clone := cl.Disk(node).Clone() // unlimited capacity: a full disk could halt one recovery but not the next
	clone.SetCapacity(0)
	b := &recoveryHarness{
		disk: clone, config: func(seed uint64) broker.Config { return cl.TrialConfig(node, seed) },
		wall: r.wallMs, report: reporterOf(cl), ledger: cl.Ledger(), stale: staleFiles(cl, node),
		seed: rand.Mix3(cl.Seed(), rand.Label("recovery"), r.boots),
	}
	c, v := b.check()
	if b.haltCleared {
		cl.Hit("check/halt-cleared-by-power-loss")
	}
	if b.damageEnded {
		cl.Hit("check/damage-ended-by-kill")
	}
	return c, v
}

// recoveryHarness runs the trial recoveries for one boot.
type recoveryHarness struct {
	disk   *disk.Disk // cloned, never modified
	config func(seed uint64) broker.Config
	wall   int64
	report reporter
	ledger *ledger.Ledger
	stale  waiver.Scope
	seed   uint64
	trials uint64

	haltCleared bool // a power loss changed the outcome of a recovery that had halted
	damageEnded bool // a log that the first recovery found damaged was whole after an interrupted one
}

// newTrial returns a broker on d with its own random IDs. Every trial but the first completes disk operations in
// random order.
func (b *recoveryHarness) newTrial(d *disk.Disk) *trial {
	b.trials++
	seed := rand.Mix2(b.seed, b.trials)
	order := seed
	if b.trials == 1 {
		order = 0
	}
	return newTrial(d, b.config(seed), b.wall, order)
}

// recoverDisk starts a broker on d and returns what it serves.
func (b *recoveryHarness) recoverDisk(d *disk.Disk) (*content, violation) {
	t := b.newTrial(d)
	c := &content{}
	if t.start(-1) {
		c.read(t)
	}
	c.halted = t.halted
	return c, t.violation
}

// check returns the content of the first recovery, and the first violation in any scenario.
func (b *recoveryHarness) check() (*content, violation) {
	t := b.newTrial(b.disk.Clone())
	first := &content{}
	ready := t.start(-1)
	operations, after := t.done, t.disk.Clone()
	if ready {
		first.read(t)
	}
	first.halted, first.torn = t.halted, t.torn
	if f := b.evaluate("recovery of a disk copy", first, t.violation, ""); f != (violation{}) {
		return nil, f
	}
	powerLost := after.Clone()
	powerLost.LosePower(disk.Crash{})
	for _, again := range []struct {
		name string
		disk *disk.Disk
	}{{"kill after recovery", after}, {"power loss after recovery", powerLost}} {
		c, violated := b.recoverDisk(again.disk)
		difference := diffContent(first, c)
		if again.disk == powerLost && first.halted != "" {
			b.haltCleared = difference != ""
			difference = "" // nothing was synced before the halt, so its cause may be gone
		}
		if f := b.evaluate(again.name, c, violated, difference); f != (violation{}) {
			return nil, f
		}
	}
	return first, b.checkInterrupted(first, operations)
}

// checkInterrupted crashes a recovery after a random number of disk operations, then recovers again.
func (b *recoveryHarness) checkInterrupted(first *content, operations int) violation {
	draw := rand.Mix2(b.seed, 0)
	t := b.newTrial(b.disk.Clone())
	at := int(draw % uint64(operations+1))
	t.start(at)
	if f := b.evaluate("partial recovery of a disk copy", &content{halted: t.halted}, t.violation, ""); f !=
		(violation{}) {
		return f
	}
	if draw>>32%2 == 0 {
		t.disk.Kill(disk.Crash{Seed: draw, InFlight: disk.KeepSome})
		c, violated := b.recoverDisk(t.disk)
		what := fmt.Sprintf("kill after %d of %d disk operations of recovery", at, operations)
		first, b.damageEnded = first.withRepairsOf(c)
		return b.evaluate(what, c, violated, diffContent(first, c))
	}
	keep := disk.Keep(draw >> 33 % 2) // KeepNone or KeepSome
	t.disk.LosePower(disk.Crash{Seed: draw, InFlight: disk.KeepSome, Data: keep, Meta: keep})
	c, violated := b.recoverDisk(t.disk)
	d := b.disk.Clone()
	d.LosePower(disk.Crash{})
	lower, failure := b.recoverDisk(d)
	if f := b.evaluate("power loss before recovery", lower, failure, ""); f != (violation{}) {
		return f
	}
	what := fmt.Sprintf("power loss after %d of %d disk operations of recovery", at, operations)
	return b.evaluate(what, c, violated, diffBounds(lower, c, first))
}

// evaluate returns a violation if a recovery failed an assertion or differed from its reference. It reports a halt or
// a damaged log itself, because the scenarios continue if a fault explains that.
func (b *recoveryHarness) evaluate(what string, c *content, failure violation, difference string) violation {
	switch {
	case failure != (violation{}):
		return violation{Property: failure.Property, Text: what + ": " + failure.Text}
	case difference != "":
		return violated(property.RepeatableRecovery, "%s changed the result of the next recovery: %s", what, difference)
	case c.halted != "":
		b.report(violated(property.UnexpectedHalt, "%s: the broker halted unexpectedly: %s", what, c.halted),
			waiver.Of(waiver.Halt), b.stale)
	}
	for i := range c.logs {
		if l := &c.logs[i]; l.damaged() {
			b.report(violation{Property: property.LostRecord, Text: what + ": " + l.label() +
				" returned a storage error, expected it to be readable: no fault damaged it beyond repair"},
				b.ledger.History(l.tp).Damage(), b.stale)
		}
	}
	return violation{}
}

// staleFiles returns the scope of files from a backup that a node has yet to accept or reject.
func staleFiles(cl *cluster.Cluster, node int) waiver.Scope {
	return waiver.Of(waiver.StaleFiles).On(event.NodeID(node)).Since(cl.Event())
}
