package world

import "github.com/highwater-log/highwater/core/event"

// Companion runs beside a plan's clients, on the world's clock. Package mirroring runs a second cluster as one.
type Companion interface {
	// Start is called before the first Step. The companion may dial and inspect the brokers through cluster, but must
	// neither run it nor inject faults.
	Start(cluster *External)
	// Step is called every few simulated milliseconds, until it returns true. The heal phase lasts at least that long.
	Step() (done bool)
	// Settle is called once the faults have ended, the clients have finished and the brokers have converged.
	Settle()
}

// companionStep is the time between the steps of a Companion.
const companionStep = 4 * event.Millisecond

// companionFeature runs Options.Companion. It comes after all other features.
type companionFeature struct {
	featureDefaults
	companion Companion
	stepAt    event.Time // 0 before the first step
	done      bool
}

func (*companionFeature) configure(c *brokerSetup) { c.configureGroupCoordinator() }

func (f *companionFeature) afterEvent(w *World) {
	if f.done || w.now < f.stepAt {
		return
	}
	if f.stepAt == 0 {
		f.companion.Start(&External{World: w})
	}
	f.done = f.companion.Step()
	f.stepAt = w.now + companionStep
	w.schedule(item{at: f.stepAt, kind: dueCompanion})
}

func (f *companionFeature) pending(*World) string {
	if f.done {
		return ""
	}
	f.companion.Settle()
	return "the mirror's operator is unfinished"
}

// targetFeature configures the target of a mirror, which stores its progress and the copied offsets in groups.
type targetFeature struct{ featureDefaults }

func (*targetFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	c.set("transaction.state.log.num.partitions", "2")
	c.set("transaction.state.log.segment.bytes", "4096")
}
