package mirroring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/mirror/protocol"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

const (
	brokers        = 3
	startMs        = 1_800_000_000_000
	step           = 2 * event.Millisecond
	requestTimeout = 3 * event.Second
	timeLimit      = 1800 * event.Second // far above the length of any scenario
	ms             = event.Millisecond
)

// Result is the outcome of a run. It has no client history.
type Result struct {
	world.Result
	Scenario Scenario
	Records  int // compared with the source's history
}

// run is the state of a simulation.
type run struct {
	Result
	rand           *rand.Rand
	now            event.Time
	source, target *cluster
	actors         []*actor
	history        *history
	outageUntil    event.Time // the link is down until then
	done           bool
}

// cluster is one of the two worlds.
type cluster struct {
	*world.External
	name  string
	began event.Time // its clock when the run's was 0
}

// Run runs the simulation of a seed. Of opt, it uses Probes and Trace, whose lines begin with the cluster's name.
func Run(seed uint64, opt world.Options) *Result {
	r := &run{rand: rand.New(rand.NewPCG(seed, 0)), history: newHistory()}
	r.Seed, r.Label, r.Verdict, r.Injected = seed, fault.LabelSurvive, world.VerdictOK, map[string]int{}
	r.Scenario = Scenario(seed % uint64(Scenarios))
	r.source = r.newCluster("source", opt, r.history.hooks())
	r.target = r.newCluster("target", opt, world.Hooks{Observer: &gapChecker{run: r}})
	r.spawn(func(a *actor) {
		newScenario(r).play(a)
		r.done = true
	})
	for !r.done && r.Checker == "" {
		r.now += step
		for _, c := range []*cluster{r.source, r.target} {
			c.AdvanceTo(c.began + r.now)
			r.adoptFailure(c)
		}
		r.resumeActors()
		if r.now > timeLimit {
			r.fail(property.Liveness, "the scenario has not ended")
		}
	}
	for _, a := range r.actors {
		a.stop()
	}
	r.actors = nil
	if r.Checker == "" {
		r.target.Settle()
		r.adoptFailure(r.target)
	}
	r.source.AddTo(&r.Result.Result)
	r.target.AddTo(&r.Result.Result)
	result := r.Result // a copy, which does not keep the clusters in memory
	result.Simulated = r.now
	return &result
}

func (r *run) newCluster(name string, opt world.Options, hooks world.Hooks) *cluster {
	cfg := world.ExternalConfig{
		Seed: r.rand.Uint64(), WallMs: startMs, CallMirror: r.callMirror, Probes: opt.Probes,
		DropResponse: func(int, int16) bool { return false },
		Hooks:        check.NewExternal(event.Never).Hooks().Then(hooks),
		Configs: []event.ConfigEntry{
			{Key: "log.cleaner.backoff.ms", Value: "200"}, {Key: "offsets.topic.num.partitions", Value: "2"},
			{Key: "transaction.state.log.num.partitions", Value: "1"},
		},
	}
	if opt.Trace != nil {
		cfg.Trace = prefixWriter{opt.Trace, name + " "}
	}
	for i := range brokers {
		cfg.Addrs = append(cfg.Addrs, fmt.Sprintf("%s-%d:9092", name, i))
	}
	c := &cluster{External: world.NewExternal(cfg), name: name}
	c.began = c.Now()
	c.SetWall(startMs + r.rand.Int64N(100))
	return c
}

// prefixWriter puts a prefix before the data of each write.
type prefixWriter struct {
	out    io.Writer
	prefix string
}

func (w prefixWriter) Write(p []byte) (int, error) {
	n, err := w.out.Write(append([]byte(w.prefix), p...))
	return max(0, n-len(w.prefix)), err
}

func (r *run) adoptFailure(c *cluster) {
	if checker, text := c.Failure(); checker != "" {
		r.fail(checker, "in the %s: %s", c.name, text)
	}
}

// fail ends the run. Only the first failure is kept.
func (r *run) fail(checker property.Name, format string, args ...any) {
	if r.Checker == "" {
		r.Verdict, r.Checker = world.VerdictFail, checker
		r.Text = fmt.Sprintf(format, args...) + fmt.Sprintf("; at %s in scenario %s", r.now, r.Scenario)
	}
}

// countFault counts a fault by its action in package fault.
func (r *run) countFault(do string) {
	r.Faults++
	r.Injected[do]++
	if do == fault.DoKill || do == fault.DoPowerLoss {
		r.Crashes++
	}
}

// between returns a random duration from low up to high.
func (r *run) between(low, high event.Time) event.Time {
	return low + event.Time(r.rand.Int64N(int64(high-low)))
}

// actor is a client, written as a coroutine. Only one runs at a time.
type actor struct {
	*run
	ready  func() bool
	yield  func(struct{}) bool
	resume func() (struct{}, bool)
	stop   func()
	ended  bool
}

// errEnded unwinds the stack of an actor when the run ends.
var errEnded = errors.New("the run has ended")

func (r *run) spawn(body func(*actor)) *actor {
	a := &actor{run: r, ready: func() bool { return true }}
	a.resume, a.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != any(errEnded) {
				r.fail(property.Panic, "%v", p)
			}
		}()
		a.yield = yield
		body(a)
	})
	r.actors = append(r.actors, a)
	return a
}

func (r *run) resumeActors() {
	for i := 0; i < len(r.actors) && r.Checker == ""; i++ {
		if a := r.actors[i]; a.ready() {
			_, running := a.resume()
			a.ended = !running
		}
	}
	r.actors = slices.DeleteFunc(r.actors, func(a *actor) bool { return a.ended })
}

// await suspends the actor until a later step at which ready returns true.
func (a *actor) await(ready func() bool) {
	a.ready = ready
	if !a.yield(struct{}{}) {
		panic(errEnded)
	}
}

func (a *actor) sleep(d event.Time) {
	until := a.now + d
	a.await(func() bool { return a.now >= until })
}

// retry calls try until it returns "". If that takes too long, the last result becomes a failure of the checker.
func (a *actor) retry(checker property.Name, try func() (obstacle string)) {
	for deadline := a.now + 60*event.Second; ; a.sleep(100 * ms) {
		obstacle := try()
		if obstacle == "" {
			return
		}
		if a.now > deadline {
			a.fail(checker, "after 60 s, %s", obstacle)
		}
	}
}

// exchange sends req on a new connection, and returns the response or nil. dial is Dial or DialInternal.
func (a *actor) exchange(dial func(int, func()) *world.Conn, node int, req kmsg.Request) kmsg.Response {
	arrived := true
	var conn *world.Conn
	if node >= 0 {
		conn = dial(node, func() { arrived = true })
	}
	if conn == nil {
		a.sleep(20 * ms)
		return nil
	}
	defer conn.Close()
	api, _ := kafka.Lookup(kafka.Key(req.Key()))
	req.SetVersion(min(api.Max, protocol.MaxVersion(req.Key())))
	out, in := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0), []byte(nil)
	conn.Send(out) // requests are smaller than the buffer
	complete := func() bool { return len(in) >= 4 && len(in)-4 >= int(binary.BigEndian.Uint32(in)) }
	deadline := a.now + requestTimeout
	a.await(func() bool {
		for arrived {
			in = slices.Grow(in, 4096)
			n := conn.Receive(in[len(in):cap(in)])
			in, arrived = in[:len(in)+n], n > 0
		}
		return complete() || conn.Ended() || a.now >= deadline
	})
	resp, header := req.ResponseKind(), 8
	if resp.IsFlexible() {
		header++
	}
	if !complete() || resp.ReadFrom(in[header:]) != nil {
		return nil
	}
	return resp
}

// request is exchange for an ordinary client. It returns nil if there is no response.
func request[R kmsg.Response](a *actor, c *cluster, node int, req kmsg.Request) R {
	resp, _ := a.exchange(c.Dial, node, req).(R)
	return resp
}

// topic returns the newest metadata of a topic, or nil.
func (c *cluster) topic(name string) *metadata.Topic {
	if im := c.LatestImage(); im != nil {
		return im.TopicNamed(name)
	}
	return nil
}

// leader returns the leader of a partition, or -1.
func (c *cluster) leader(topic string, partition int32) int {
	if t := c.topic(topic); t != nil && t.Partition(partition) != nil {
		return int(t.Partition(partition).Leader)
	}
	return -1
}

// coordinator returns the coordinator of a key, or -1. It has the internal topic created if necessary.
func (a *actor) coordinator(c *cluster, topic, key string) int {
	if c.topic(topic) == nil {
		req := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{key}}
		if topic == metadata.TransactionsTopic {
			req.CoordinatorType = 1
		}
		a.exchange(c.Dial, a.rand.IntN(brokers), req)
	}
	if t := c.topic(topic); t != nil {
		return int(t.PartitionFor(key).Leader)
	}
	return -1
}

// callMirror executes a request of a target broker, as server/mirror does.
func (r *run) callMirror(call *event.MirrorCall, respond func(*event.MirrorResult)) {
	r.spawn(func(a *actor) {
		c, dial, cross := r.target, r.target.DialInternal, func() bool { return true }
		if call.Source != nil {
			c, dial, cross = r.source, r.source.Dial, a.crossLink
		}
		var resp kmsg.Response
		if cross() {
			node := int(call.Broker)
			if keyed, ok := call.Request.(event.KeyedRequest); ok {
				node = a.coordinator(c, metadata.OffsetsTopic, keyed.CoordinatorKey())
			} else if node < 0 {
				node = r.rand.IntN(brokers)
			}
			resp = a.exchange(dial, node, protocol.Encode(call.Request))
		}
		if resp == nil || !cross() {
			respond(&event.MirrorResult{Error: "no response"})
			return
		}
		respond(protocol.Decode(call.Request, resp))
	})
}

// crossLink delays a message between the clusters, and reports whether it arrives.
func (a *actor) crossLink() bool {
	a.sleep(a.between(5*ms, 40*ms))
	if a.rand.IntN(100) == 0 {
		a.sleep(a.between(0, event.Second))
	}
	if a.now < a.outageUntil {
		a.sleep(a.between(0, 500*ms))
		return false
	}
	return true
}
