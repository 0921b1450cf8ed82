package highwatertest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/world"
)

const (
	// pollInterval is how often waiting faults are tried, and pauses and partitions are extended. The world cannot
	// shorten a pause, so this is also the longest time that Heal takes.
	pollInterval = 20 * event.Millisecond
	// optionalWait is how long an optional fault waits to fire.
	optionalWait = 10 * event.Second
)

// injector fires and ends faults.
type injector struct {
	world   *world.External
	seed    uint64
	emit    func(Event)
	pending []*injection
	active  []*injection
	next    event.Time // when poll must be called
	errs    []error    // of faults that never fired
	unknown []Fault    // skipped optional faults whose target did not exist yet
}

// injection is one use of a Fault.
type injection struct {
	Fault
	seed       uint64
	due, until event.Time
	brokers    []int
	obstacle   error // why it has not fired
}

func (in *injector) add(faults []Fault) {
	for _, f := range faults {
		in.seed = rand.Mix2(in.seed, 1)
		j := &injection{
			Fault: f, seed: in.seed, due: in.world.Now() + event.Time(f.delay),
			obstacle: errors.New("the cluster was closed before it was due"),
		}
		if err := f.validate(in.world.Plan().Header.NodeCount()); err != nil {
			j.obstacle, j.optional = err, false
			in.skip(j)
			continue
		}
		in.pending = append(in.pending, j)
	}
	in.poll()
}

// poll does all that is due at the world's time.
func (in *injector) poll() {
	now := in.world.Now()
	in.next = event.Never
	in.endBy(now)
	var waiting []*injection
	for _, j := range in.pending {
		if now < j.due {
			waiting, in.next = append(waiting, j), min(in.next, j.due)
		} else {
			j.obstacle = in.fire(j)
			if j.obstacle == nil {
				in.begin(j)
			} else if j.optional && now >= j.due+optionalWait {
				in.skip(j)
			} else {
				waiting, in.next = append(waiting, j), min(in.next, now+pollInterval)
			}
		}
	}
	in.pending = waiting
	for _, j := range in.active {
		in.next = min(in.next, in.extend(j))
	}
}

// fire selects the brokers of j and applies its immediate effect, or returns why it cannot.
func (in *injector) fire(j *injection) (err error) {
	switch j.kind {
	case kindHeal:
		in.endBy(event.Never)
		return nil
	case kindDrop: // fires in dropResponse
		return fmt.Errorf("there was no %s response to drop", j.api.Name())
	}
	j.brokers, err = j.target.resolve(in.world)
	if err != nil {
		return err
	}
	for _, id := range j.brokers {
		switch t := j.target; {
		case !in.world.Up(id):
			return fmt.Errorf("broker %d is down", id)
		case j.kind == kindKill, j.kind == kindPowerLoss:
			in.world.Crash(id, j.kind == kindPowerLoss, rand.Mix2(j.seed, uint64(id)))
		case j.kind == kindWipe:
			return in.world.Wipe(id)
		case j.kind == kindCorrupt:
			return in.world.Corrupt(id, j.seed, func(topic string, partition int32) bool {
				return !t.isReplica() || topic == t.name && int(partition) == t.number
			})
		}
	}
	return nil
}

// begin records that j has fired.
func (in *injector) begin(j *injection) {
	in.emit(Event{Kind: Fired, Fault: j.Fault, Brokers: slices.Clone(j.brokers)})
	switch {
	case j.duration > 0:
		j.until = in.world.Now() + event.Time(j.duration)
	case j.kind == kindHeal, j.kind == kindCorrupt, j.kind == kindDrop:
		return
	default:
		j.until = event.Never
	}
	in.active = append(in.active, j)
}

// extend keeps j in effect, and returns when it must next be extended or ended.
func (in *injector) extend(j *injection) event.Time {
	var apply func(int, event.Time)
	switch j.kind {
	case kindPause:
		apply = in.world.Pause
	case kindPartition:
		apply = in.world.PartitionBrokers
	case kindPartitionClients:
		apply = in.world.PartitionClients
	default:
		return j.until
	}
	d := min(pollInterval, j.until-in.world.Now())
	for _, id := range j.brokers {
		apply(id, d+1) // outlasts the next poll
	}
	return in.world.Now() + d
}

// endBy ends the faults that last until t at most.
func (in *injector) endBy(t event.Time) {
	var rest []*injection
	for _, j := range in.active {
		if j.until > t {
			rest = append(rest, j)
			continue
		}
		if j.kind == kindKill || j.kind == kindPowerLoss || j.kind == kindWipe {
			for _, id := range j.brokers {
				in.world.Boot(id)
			}
		}
		in.emit(Event{Kind: Ended, Fault: j.Fault, Brokers: j.brokers})
	}
	in.active = rest
}

// dropResponse reports whether a broker must drop the response that it is about to send.
func (in *injector) dropResponse(broker int, api int16) bool {
	matches := func(j *injection) bool { return j.kind == kindDrop && int16(j.api) == api && j.due <= in.world.Now() }
	if i := slices.IndexFunc(in.pending, matches); i >= 0 {
		j := in.pending[i]
		in.pending, j.brokers = slices.Delete(in.pending, i, i+1), []int{broker}
		in.begin(j)
		return true
	}
	return slices.ContainsFunc(in.active, matches)
}

func (in *injector) skip(j *injection) {
	in.emit(Event{Kind: Skipped, Fault: j.Fault, Reason: j.obstacle.Error()})
	if !j.optional {
		in.errs = append(in.errs, fmt.Errorf("fault %q %w: %w", j.Fault, ErrNotFired, j.obstacle))
	} else if !j.target.existed(in.world) {
		in.unknown = append(in.unknown, j.Fault)
	}
}

// stop ends all faults, and reports those that never fired.
func (in *injector) stop() error {
	in.endBy(event.Never)
	for _, j := range in.pending {
		in.skip(j)
	}
	in.pending = nil
	for _, f := range in.unknown {
		if !f.target.existed(in.world) {
			in.errs = append(in.errs, fmt.Errorf("fault %q %w: its target never existed: check the name",
				f, ErrNotFired))
		}
	}
	return errors.Join(in.errs...)
}
