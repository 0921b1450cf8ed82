package highwatertest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

const (
	// pollInterval is how often waiting faults are tried.
	pollInterval = 20 * event.Millisecond
	// maxExtension is the longest step in which a broker's pause or partition is extended. The simulation cannot
	// shorten those, so this is also the longest time that Heal takes.
	maxExtension = 250 * event.Millisecond
	// optionalWait is how long an optional fault waits to fire.
	optionalWait = 10 * event.Second
	// maxFaults bounds the faults that are pending or in effect, and separately those that are remembered afterwards.
	maxFaults = 1000
)

// FaultStatus is the state of an injected fault.
type FaultStatus struct {
	Fault   Fault
	State   EventKind     // Pending, or the kind of the fault's last event; Fired means that it is in effect
	FiredAt time.Duration // since the cluster became ready; for Fired and Ended
	Brokers []int         // the affected brokers; for Fired and Ended
	Reason  string        // why it has not fired; for Pending and Skipped
}

// injector fires and ends faults.
type injector struct {
	cluster *Cluster
	sim     *simulation
	seed    uint64
	all     []*injection // in the order of Inject
	pending []*injection
	active  []*injection
	next    event.Time // when poll must be called
	lastEnd event.Time // when a fault last fired or ended; 0 if none has
	errs    []error    // of faults that never fired
	unknown []Fault    // skipped optional faults whose target did not exist yet
}

// injection is one use of a Fault.
type injection struct {
	Fault
	seed                uint64 // 0 until it is first tried
	state               EventKind
	due, firedAt, until event.Time
	endedAt             event.Time // 0 unless it was in effect for some time
	follows             *injection // until that has released it; due is event.Never meanwhile
	seen                int        // occurrences of its trigger or API
	brokers             []int
	injected            bool        // its pause or partition has begun, and is extended from now on
	instances           []*Instance // that it has killed
	failure             *injectableError
	operation           operation
	obstacle            error // why it could not fire when it was last tried
}

// awaitsOccurrence reports whether j has a trigger or API that has yet to occur often enough.
func (j *injection) awaitsOccurrence() bool {
	return (j.trigger.kind != "" || j.isRequestFault()) && j.seen < max(1, j.nth)
}

// expiry returns when j is skipped if it has not fired.
func (j *injection) expiry() event.Time {
	if !j.optional || j.awaitsOccurrence() && (j.trigger.kind != "" || j.nth != 0) {
		return event.Never
	}
	return j.due + optionalWait
}

func (in *injector) add(faults []Fault) {
	chainErrors, named, first := in.chainErrors(faults), in.named(), len(in.pending)
	for i, f := range faults {
		j := &injection{Fault: f, state: Pending, due: in.sim.Now() + event.Time(f.delay)}
		in.remember(j)
		named[f.name] = j
		j.obstacle = cmp.Or(in.admit(f, 0), chainErrors[i])
		if j.obstacle != nil {
			in.skip(j, true)
			continue
		}
		if f.kind == kindError {
			j.failure, _ = findErrorCode(f.api, f.code) // f is valid
		}
		in.pending = append(in.pending, j)
	}
	for _, j := range in.pending[first:] {
		if j.when.name != "" {
			j.follows, j.due = named[j.when.name], event.Never
		}
	}
	in.poll()
}

// admit returns why f cannot be injected after some other faults, or nil. A plain Heal needs no room.
func (in *injector) admit(f Fault, others int) error {
	if f != Heal() && len(in.pending)+len(in.active)+others >= maxFaults {
		return fmt.Errorf("more than %d faults would be pending or in effect: heal, or wait for some", maxFaults)
	}
	return f.validate(len(in.cluster.addrs))
}

// remember adds j to the list for Cluster.Faults, from which it drops the oldest finished fault if it is full.
func (in *injector) remember(j *injection) {
	if len(in.all) > 2*maxFaults {
		i := slices.IndexFunc(in.all, (*injection).isOver)
		in.all = slices.Delete(in.all, i, i+1)
	}
	in.all = append(in.all, j)
}

// poll does all that is due at the simulation's time.
func (in *injector) poll() {
	in.pollOnce()
	for slices.ContainsFunc(in.pending, (*injection).isReleased) {
		in.pollOnce()
	}
}

func (in *injector) pollOnce() {
	now := in.sim.Now()
	in.next = event.Never
	in.endBy(now)
	var waiting []*injection
	for _, j := range in.pending {
		if retry, waits := in.try(j, now); waits {
			waiting, in.next = append(waiting, j), min(in.next, retry)
		}
	}
	in.pending = waiting
	for _, j := range in.active {
		in.next = min(in.next, in.extend(j))
	}
}

// nextAtClient returns when a fault on a client is next due to fire or end, or event.Never. An instance notices that
// without using a connection, so it must happen on time.
func (in *injector) nextAtClient() event.Time {
	next := event.Never
	for _, j := range in.pending {
		if j.target.isClient() && j.due > in.sim.Now() {
			next = min(next, j.due)
		}
	}
	for _, j := range in.active {
		if j.target.isClient() {
			next = min(next, j.until)
		}
	}
	return next
}

// try fires or skips j, or else returns when to try again.
func (in *injector) try(j *injection, now event.Time) (retry event.Time, waits bool) {
	if j.isReleased() {
		if j.follows.state == Skipped {
			in.skip(j, false)
			return 0, false
		}
		j.follows, j.due = nil, now+event.Time(j.delay)
	}
	if now < j.due {
		return j.due, true
	}
	retry = j.expiry()
	if !j.awaitsOccurrence() {
		retry = now + pollInterval
		j.obstacle = in.fire(j)
		if j.obstacle == nil {
			in.begin(j)
			return 0, false
		}
	}
	if now >= j.expiry() {
		in.skip(j, false)
		return 0, false
	}
	return retry, true
}

// fire selects the targets of j and applies its immediate effect, or returns why it cannot.
func (in *injector) fire(j *injection) (err error) {
	if j.seed == 0 { // A fault that never becomes due must not change the seeds of the others.
		in.seed = rand.Mix2(in.seed, 1)
		j.seed = in.seed
	}
	switch {
	case j.kind == kindHeal:
		in.endBy(event.Never)
		return nil
	case j.target.isClient():
		return in.fireAtClient(j)
	case j.kind == kindMoveLeader:
		return j.moveLeader(in.sim)
	case j.kind == kindRebalance:
		return j.joinGroup(in.sim)
	case j.kind == kindRestart:
		if err := in.sim.CheckRedundant(); err != nil {
			return err
		}
	}
	j.brokers, err = j.target.resolve(in.sim)
	if err != nil {
		return err
	}
	for _, id := range j.brokers {
		if err := in.fireAtBroker(j, id); err != nil {
			return err
		}
	}
	return nil
}

func (in *injector) fireAtBroker(j *injection, id int) error {
	if !in.sim.Up(id) {
		return fmt.Errorf("broker %d is down", id)
	}
	switch t, at := j.target, cluster.On(id); j.kind {
	case kindKill, kindPowerLoss:
		in.sim.Inject(fault.NewCrash(j.kind == kindPowerLoss, rand.Mix2(j.seed, uint64(id))), at)
	case kindWipe:
		if err := in.sim.CheckWipe(id); err != nil {
			return err
		}
		in.sim.Inject(fault.NewCrash(false, 0), at)
		if wiped := in.sim.Inject(&fault.Fault{Do: fault.DoWipe}, at); !wiped {
			panic("highwatertest: the cluster has refused a wipe that CheckWipe had allowed")
		}
	case kindCorrupt:
		f, err := in.sim.ChooseRecord(id, j.seed, func(topic string, partition int32) bool {
			return !t.isReplica() || topic == t.name && int(partition) == t.number
		})
		if err != nil {
			return err
		}
		in.sim.Inject(f, at)
	}
	return nil
}

func (in *injector) fireAtClient(j *injection) (err error) {
	if err := in.cluster.network.checkClient(j.target.name); err != nil {
		return err
	}
	switch j.kind {
	case kindKill:
		j.instances, err = in.cluster.killInstances(j.target.name)
	case kindDisconnect:
		in.cluster.network.disconnect(j.affects)
	}
	return err
}

// affects reports whether k belongs to the clients or brokers that j has selected.
func (j *injection) affects(k *conn) bool {
	if j.target.isClient() {
		return k.named && matchesClient(j.target.name, k.client)
	}
	return slices.Contains(j.brokers, k.broker)
}

// begin records that j has fired.
func (in *injector) begin(j *injection) {
	now, duration := in.sim.Now(), j.duration
	j.state, j.firedAt, in.lastEnd = Fired, now, now
	in.emit(j, "")
	if j.kind == kindRebalance {
		duration = cmp.Or(duration, rebalanceTime)
	}
	switch lifetime := j.describe().lifetime; {
	case duration > 0:
		j.until = now + event.Time(duration)
	case lifetime == once, lifetime == instant:
		j.state = Ended
		return
	default:
		j.until = event.Never
	}
	in.active, in.next = append(in.active, j), min(in.next, j.until)
	in.cluster.network.applyFaults()
}

// extend keeps j in effect, and returns when it must next be extended or ended.
func (in *injector) extend(j *injection) event.Time {
	var lasting func(event.Time) *fault.Fault
	switch {
	case j.kind == kindRestart:
		if done := j.continueRestart(in.sim); done {
			j.until = in.sim.Now()
		}
		return min(j.until, in.sim.Now()+pollInterval)
	case j.kind == kindPause && !j.target.isClient():
		lasting = fault.NewPause
	case j.kind == kindPartition:
		lasting = fault.NewIsolation
	default:
		return j.until
	}
	now := in.sim.Now()
	d := min(max((now-j.firedAt)/4, pollInterval), maxExtension, j.until-now)
	for _, id := range j.brokers {
		f := lasting(d + 1) // It outlasts the next poll.
		if j.injected {
			in.sim.Extend(f, id)
		} else {
			in.sim.Inject(f, cluster.On(id))
		}
	}
	j.injected = true
	return now + d
}

// endBy ends the faults that last until t at most.
func (in *injector) endBy(t event.Time) {
	for {
		i := slices.IndexFunc(in.active, func(j *injection) bool { return j.until <= t })
		if i < 0 {
			return
		}
		j := in.active[i]
		in.active = slices.Delete(in.active, i, i+1)
		j.state, in.lastEnd = Ended, in.sim.Now()
		j.endedAt = in.lastEnd
		in.emit(j, "")
		in.undo(j)
		in.cluster.network.applyFaults()
	}
}

func (in *injector) undo(j *injection) {
	switch j.kind {
	case kindKill, kindPowerLoss, kindWipe:
		for _, id := range j.brokers {
			in.sim.Boot(id)
		}
		for _, instance := range j.instances {
			instance.start()
		}
	case kindRebalance:
		j.leaveGroup(in.sim)
	}
}

func (in *injector) emit(j *injection, reason string) {
	e := Event{Kind: j.state, Fault: j.Fault, Reason: reason}
	if j.state != Skipped {
		e.Brokers = slices.Clone(j.brokers)
	}
	in.cluster.emit(e)
}

// explain returns why j has not fired.
func (in *injector) explain(j *injection) error {
	switch {
	case j.obstacle != nil:
		return j.obstacle
	case j.follows != nil && j.follows.state == Skipped:
		return fmt.Errorf("it follows the fault %q, which was skipped", j.when.name)
	case j.follows != nil && !j.isReleased():
		return fmt.Errorf("it waits until the fault %q has %s", j.when.name, j.when.event)
	case in.sim.Now() < j.due && in.cluster.closed:
		return errors.New("the cluster was closed before it was due")
	case in.sim.Now() < j.due:
		return errors.New("it is not due yet")
	}
	if err := in.checkNames(j.Fault); err != nil {
		return err
	}
	awaited := j.api.Name() + " response"
	switch t := j.trigger; {
	case t.kind == onRebalance:
		awaited = "rebalance of group " + t.group
	case t.kind != "":
		awaited = t.api.Name() + " " + t.kind
	case j.kind == kindError:
		awaited = fmt.Sprintf("%s request that can fail with %s", j.api.Name(), j.code)
	}
	if j.sender() != "" && j.trigger.kind != onRebalance {
		awaited += " of client " + j.sender()
	}
	if j.seen == 0 {
		return fmt.Errorf("there was no %s", awaited)
	}
	return fmt.Errorf("it waits for number %d, and the last %s was number %d", j.nth, awaited, j.seen)
}

// checkNames returns an error if f names a client, partition, group or transactional ID that has never existed.
func (in *injector) checkNames(f Fault) error {
	if !f.target.existed(in.sim) || !GroupCoordinator(f.trigger.group).existed(in.sim) {
		return errors.New("its target or group never existed: check the name")
	}
	return in.cluster.network.checkClientsOf(f)
}

// skip records that j will never fire. That is an error unless j is valid and optional.
func (in *injector) skip(j *injection, invalid bool) {
	j.obstacle, j.state = in.explain(j), Skipped
	j.operation.abandon()
	in.emit(j, j.obstacle.Error())
	switch {
	case len(in.errs)+len(in.unknown) >= maxFaults:
	case invalid || !j.optional:
		in.errs = append(in.errs, fmt.Errorf("fault %q %w: %w", j.Fault, ErrNotFired, j.obstacle))
	case !j.generated && in.checkNames(j.Fault) != nil:
		in.unknown = append(in.unknown, j.Fault)
	}
}

// stop ends all faults, and reports those that never fired.
func (in *injector) stop() error {
	in.endBy(event.Never)
	for _, j := range in.pending {
		in.skip(j, false)
	}
	in.pending = nil
	check := func(f Fault) error {
		if err := in.checkNames(f); err != nil {
			return fmt.Errorf("fault %q %w: %w", f, ErrNotFired, err)
		}
		return nil
	}
	if search := in.cluster.search; search != nil {
		search.CheckNames(in.unknown, check)
	} else {
		for _, f := range in.unknown {
			in.errs = append(in.errs, check(f))
		}
	}
	return errors.Join(in.errs...)
}

func (in *injector) statuses() (list []FaultStatus) {
	for _, j := range in.all {
		s := FaultStatus{Fault: j.Fault, State: j.state}
		if j.state == Fired || j.state == Ended {
			s.FiredAt, s.Brokers = time.Duration(j.firedAt-in.cluster.origin), slices.Clone(j.brokers)
		} else {
			s.Reason = in.explain(j).Error()
		}
		list = append(list, s)
	}
	return list
}

// occurred counts an occurrence of a trigger, and makes the faults that waited for it due. They fire at the next poll,
// because the simulation may be in the middle of a step. k is nil for a rebalance.
func (in *injector) occurred(t Trigger, k *conn) {
	now := in.sim.Now()
	for _, j := range in.pending {
		if j.trigger != t || now < j.due || !j.awaitsOccurrence() || k != nil && !matchesClient(j.sender(), k.client) {
			continue
		}
		j.seen++
		if !j.awaitsOccurrence() {
			j.due, in.next = now, now
		}
	}
}

// claim counts a request of k for the request faults that accept it, and returns one that acts on it, or nil.
func (in *injector) claim(k *conn, accepts func(*injection) bool) *injection {
	matches := func(j *injection) bool {
		return j.isRequestFault() && j.due <= in.sim.Now() && matchesClient(j.from, k.client) && accepts(j)
	}
	for _, j := range in.pending {
		if matches(j) {
			j.seen++
		}
	}
	ready := func(j *injection) bool { return matches(j) && !j.awaitsOccurrence() }
	if i := slices.IndexFunc(in.pending, ready); i >= 0 {
		j := in.pending[i]
		in.pending, j.brokers = slices.Delete(in.pending, i, i+1), []int{k.broker}
		for _, other := range in.pending {
			if other.isRequestFault() {
				other.seen = min(other.seen, max(1, other.nth)-1) // one that chose the same request takes the next
			}
		}
		in.begin(j)
		if j.name != "" {
			in.next = in.sim.Now() // for the faults that follow it
		}
		return j
	}
	if i := slices.IndexFunc(in.active, matches); i >= 0 {
		return in.active[i]
	}
	return nil
}

// conditions are the combined effect of the active faults on one connection.
type conditions struct {
	blocked, paused, refused bool
	latency, throttle        event.Time
}

func (in *injector) conditionsOf(k *conn) (c conditions) {
	for _, j := range in.active {
		if !j.affects(k) {
			continue
		}
		switch j.kind {
		case kindIsolate, kindPartitionClients:
			c.blocked = true
		case kindPause:
			c.paused = c.paused || j.target.isClient()
		case kindDisconnect:
			c.refused = true
		case kindLatency:
			c.latency += event.Time(j.amount)
		case kindThrottle:
			c.throttle = max(c.throttle, event.Time(j.amount))
		}
	}
	return c
}
