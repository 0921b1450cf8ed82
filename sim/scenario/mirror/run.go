package mirror

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/scenario/mirror/model"
)

const (
	requestTimeout = 2 * event.Second
	retryLimit     = 40 * event.Second
	ms             = event.Millisecond
	stepInterval   = 4 * ms // between two calls of the actors
)

// run is the mirror's part of a simulation.
type run struct {
	scenario.Base
	plan           *fault.Plan
	launch         Launcher
	acks           func() int
	rand           *rand.Rand
	now            event.Time
	stepAt         event.Time // 0 before the first step
	source, target *site
	settleTarget   func()
	standby        *standby        // nil unless the plan has a failback
	scripted       *scriptedSource // nil unless the plan has a second mirror
	walkthrough    *walkthrough    // nil unless the plan has a second mirror
	began          event.Time      // the target's clock when the source's was 0
	actors         []*client
	history        history
	filled         map[event.TP]int64 // the end of the deleted offsets that a copy has skipped; never iterated
	deleting       map[string]bool    // the copies that the operator has asked to delete; never iterated
	faults         *injector
	outageUntil    event.Time // the link is down until then
	settled        bool       // the source's clients have finished, and its faults have ended
	done           bool
	failed         bool
}

// site is one of the clusters.
type site struct {
	*cluster.Cluster
	brokers int
}

// The names of the clusters.
const (
	Source  = "source"
	Target  = "target"
	Standby = "standby" // only in a plan with a failback
)

// Clusters returns the names of the clusters of p, or nil if it has no mirror.
func Clusters(p *fault.Plan) []string {
	switch {
	case !p.IsMirror():
		return nil
	case p.Header.Mirror.Failback == nil:
		return []string{Source, Target}
	}
	return []string{Source, Target, Standby}
}

// FailedCluster returns the name of the cluster whose checkers gave a verdict. It is Source for a verdict that compares
// clusters.
func FailedCluster(verdict string) string {
	for _, name := range []string{Target, Standby} {
		if strings.HasPrefix(verdict, verdictPrefix(name)) {
			return name
		}
	}
	return Source
}

func verdictPrefix(cluster string) string { return "in the " + cluster + ": " }

// Side describes a cluster beside the source.
type Side struct {
	Name       string
	Header     fault.Header
	Hooks      cluster.Hooks
	CallMirror func(call *event.MirrorCall, respond func(*event.MirrorResult)) // see cluster.Config
	// Covers is set if enough checkers watch the cluster that its probes count for the coverage of the run.
	Covers bool
}

// Launcher starts a cluster and runs it until it is ready. settle ends its faults, waits for its background work and
// restarts it, as at the end of a plan.
type Launcher func(Side) (_ *cluster.Cluster, settle func())

// New returns the scenario for the lines of a plan that concern its mirror. acks returns the number of batches that
// the source has acknowledged.
func New(lines *fault.Plan, acks func() int, launch Launcher) scenario.Scenario {
	r := &run{
		plan: lines, launch: launch, acks: acks, rand: rand.New(rand.NewPCG(lines.Header.Seed, 0)),
		history: history{}, filled: map[event.TP]int64{}, deleting: map[string]bool{},
	}
	r.faults = newInjector(r)
	return r
}

// Attach starts the other clusters.
func (r *run) Attach(source *scenario.Run) cluster.Hooks {
	h := &r.plan.Header
	r.source = &site{Cluster: source.Cluster, brokers: h.BrokerCount()}
	gaps := &gapChecker{run: r, firstRecord: map[event.TP]int64{}}
	hooks := cluster.Combine(
		external.New(event.Never).Hooks(), cluster.Hooks{Observer: gaps}, model.Hooks(h.Mirror.Nodes))
	target, settle := r.launch(Side{
		Name: Target, Header: h.TargetHeader(), Hooks: hooks, CallMirror: r.callMirror, Covers: true,
	})
	r.target, r.settleTarget = &site{Cluster: target, brokers: h.Mirror.Nodes}, settle
	r.began = target.Now()
	if h.Mirror.Failback != nil {
		r.standby = newStandby(r)
	}
	return cluster.Hooks{OnAppend: r.history.onAppend, OnFault: r.faults.onSourceFault}
}

// Configure prepares the source for the groups that the mirror copies.
func (*run) Configure(c *scenario.BrokerConfig) { c.SetGroupCoordinator() }

// Close implements scenario.Scenario.
func (r *run) Close() scenario.Summary {
	for _, a := range r.actors {
		a.coroutine.Stop()
	}
	s := r.faults.summary()
	s.Clusters = append(s.Clusters, r.target.Cluster)
	if r.standby != nil {
		s.Clusters = append(s.Clusters, r.standby.Cluster)
	}
	return s
}

func (r *run) start() {
	r.faults.start()
	if r.plan.Header.Mirror.Second > 0 {
		r.startSecond()
		r.walkthrough = r.startWalkthrough()
	}
	if r.standby != nil {
		r.spawn(r.standby.follow)
	}
	r.spawn(func(a *client) {
		(&operator{client: a}).play()
		if r.walkthrough != nil {
			a.await(func() bool { return r.walkthrough.ended })
		}
		if r.standby != nil {
			r.standby.failBack(a)
		}
		r.done = true
	})
}

// Step advances the other clusters to the time of the source, and resumes the actors.
func (r *run) Step(source *scenario.Run) {
	if r.done || source.Now() < r.stepAt {
		return
	}
	if r.stepAt == 0 {
		r.start()
	}
	r.now = source.Now()
	r.target.AdvanceTo(r.began + r.now)
	if r.standby != nil {
		r.standby.step()
	}
	r.resumeActors()
	if r.done && !r.failed && !r.plan.Header.NoFinalRestart {
		r.settleTarget()
	}
	if checker, text := r.target.Failure(); checker != "" {
		r.fail(checker, "%s%s", verdictPrefix(Target), text)
	}
	r.stepAt = r.now + stepInterval
	source.Schedule(r.stepAt, nil)
}

// Pending lets the operator finish.
func (r *run) Pending(*scenario.Run) string {
	if r.done {
		return ""
	}
	r.settled = true
	return "the mirror's operator is unfinished"
}

// wallMs returns the true wall time.
func (r *run) wallMs() int64 { return r.plan.Header.WallMs + int64(r.now/ms) }

// fail ends the run.
func (r *run) fail(checker property.Name, format string, args ...any) {
	r.failed = true
	r.source.Failf(checker, format, args...)
}

// between returns a random duration from low up to high.
func (r *run) between(low, high event.Time) event.Time {
	return low + event.Time(r.rand.Int64N(int64(high-low)))
}

// client is an actor of the run. Only one runs at a time.
type client struct {
	*run
	coroutine *actor.Coroutine
	ready     func() bool
	ended     bool
}

func (r *run) spawn(body func(*client)) *client {
	a := &client{run: r, ready: func() bool { return true }}
	a.coroutine = actor.New(func() { body(a) }, func(p any) { r.fail(property.Panic, "%s", cluster.DescribePanic(p)) })
	r.actors = append(r.actors, a)
	return a
}

func (r *run) resumeActors() {
	for i := 0; i < len(r.actors) && !r.failed; i++ {
		if a := r.actors[i]; a.ready() {
			a.ended = !a.coroutine.Resume()
		}
	}
	r.actors = slices.DeleteFunc(r.actors, func(a *client) bool { return a.ended })
}

// await suspends the actor until a later step at which ready returns true.
func (a *client) await(ready func() bool) {
	a.ready = ready
	a.coroutine.Yield()
}

func (a *client) sleep(d event.Time) {
	until := a.now + d
	a.await(func() bool { return a.now >= until })
}

// retry calls try until it returns "". If that takes too long, the last result becomes a failure of the checker.
func (a *client) retry(checker property.Name, try func() (obstacle string)) {
	for deadline := a.now + retryLimit; ; a.sleep(100 * ms) {
		obstacle := try()
		if obstacle == "" {
			if checker != property.Liveness { // That is checked when the run has ended.
				a.source.Count(checker)
			}
			return
		}
		if a.now > deadline {
			a.fail(checker, "after %d s, %s", retryLimit/event.Second, obstacle)
		}
	}
}

// exchange sends req on a new connection, and returns the response or nil. dial is Dial or DialInternal.
func (a *client) exchange(dial func(int, func()) *cluster.Conn, node int, req kmsg.Request) kmsg.Response {
	return a.exchangeAs("", dial, node, req)
}

// exchangeAs is exchange with a client ID, unless that is "".
func (a *client) exchangeAs(
	clientID string, dial func(int, func()) *cluster.Conn, node int, req kmsg.Request,
) kmsg.Response {
	conn := a.connect(dial, node)
	if conn == nil {
		return nil
	}
	defer conn.Close()
	return a.roundTrip(clientID, conn, req)
}

// connect returns a new connection, or after a pause nil.
func (a *client) connect(dial func(int, func()) *cluster.Conn, node int) (conn *cluster.Conn) {
	if node >= 0 {
		conn = dial(node, func() {})
	}
	if conn == nil {
		a.sleep(20 * ms)
	}
	return conn
}

// roundTrip sends req on conn, and returns the response. After nil, conn must not be used again.
func (a *client) roundTrip(clientID string, conn *cluster.Conn, req kmsg.Request) kmsg.Response {
	api, _ := kafka.Lookup(kafka.Key(req.Key()))
	req.SetVersion(min(api.Max, protocol.MaxVersion(req.Key())))
	trip := actor.NewRoundTrip(clientID, req)
	trip.Poll(conn)
	deadline := a.now + requestTimeout
	a.await(func() bool { return trip.Poll(conn) || a.now >= deadline })
	resp, err := trip.Response()
	if err != nil {
		return nil
	}
	return resp
}

// request is exchange for an ordinary client. It returns nil if there is no response.
func request[R kmsg.Response](a *client, c *site, node int, req kmsg.Request) R {
	resp, _ := a.exchange(c.Dial, node, req).(R)
	return resp
}

// topic returns the newest metadata of a topic, or nil.
func (c *site) topic(name string) *metadata.Topic {
	if im := c.LatestImage(); im != nil {
		return im.TopicNamed(name)
	}
	return nil
}

// leader returns the leader of a partition, or -1.
func (c *site) leader(topic string, partition int32) int {
	if t := c.topic(topic); t != nil && t.Partition(partition) != nil {
		return int(t.Partition(partition).Leader)
	}
	return -1
}

// coordinator returns the coordinator of a group, or -1. It has the internal topic created if necessary.
func (a *client) coordinator(c *site, group string) int {
	if c.topic(metadata.OffsetsTopic) == nil {
		req := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}
		a.exchange(c.Dial, a.rand.IntN(c.brokers), req)
	}
	if t := c.topic(metadata.OffsetsTopic); t != nil {
		return int(t.PartitionFor(group).Leader)
	}
	return -1
}

// callMirror executes a request of a target broker, as server/mirror does.
func (r *run) callMirror(call *event.MirrorCall, respond func(*event.MirrorResult)) {
	if r.walkthrough != nil && call.Source == nil {
		respond = r.walkthrough.withFirstWrite(call, respond)
	}
	switch call.Mirror {
	case secondName:
		r.scripted.call(call, respond)
	case walkthroughName:
		r.walkthrough.script.call(call, respond)
	case failbackName:
		r.execute(r.target, r.standby.site, call, respond)
	default:
		r.execute(r.target, r.source, call, respond)
	}
}

// execute sends a request of a broker of cluster own to that cluster or to the source of its mirror.
func (r *run) execute(own, source *site, call *event.MirrorCall, respond func(*event.MirrorResult)) {
	r.spawn(func(a *client) {
		c, dial, cross := own, own.DialInternal, func() bool { return true }
		if call.Source != nil {
			c, dial, cross = source, source.Dial, a.crossLink
		}
		var resp kmsg.Response
		if cross() {
			resp = a.exchange(dial, a.route(c, call.Broker, call.Request), protocol.Encode(call.Request))
		}
		if resp == nil || !cross() {
			respond(&event.MirrorResult{Error: "no response"})
			return
		}
		respond(protocol.Decode(call.Request, resp))
	})
}

// route returns the broker for a request, as event.MirrorCall.Broker describes.
func (a *client) route(c *site, broker event.NodeID, req event.Body) int {
	if keyed, ok := req.(event.KeyedRequest); ok {
		return a.coordinator(c, keyed.CoordinatorKey())
	}
	if broker < 0 {
		return a.rand.IntN(c.brokers)
	}
	return int(broker)
}

// crossLink delays a message between the clusters, and reports whether it arrives.
func (a *client) crossLink() bool {
	a.sleep(a.between(0, 30*ms))
	if a.rand.IntN(100) == 0 {
		a.sleep(a.between(0, event.Second))
	}
	if a.now < a.outageUntil {
		a.sleep(a.between(0, 500*ms))
		return false
	}
	return true
}
