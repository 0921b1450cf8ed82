package baseline

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/rand"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const (
	// Seeds bounds the seeds of the clusters of a search, so that they are short to print.
	Seeds = 1_000_000
	// Reaction is the delay of a fault that follows another. It lets the request that triggered the first be sent.
	Reaction = 10 * time.Millisecond

	chains = 4 // of a schedule
)

// Baseline is what an application did in a run without faults. It is immutable.
type Baseline struct {
	activity []ht.Activity // each is repeated according to its weight
	brokers  []ht.Target   // all that any request was for, and the controller
	groups   []string      // those with members
	longest  time.Duration
}

// New returns a Baseline whose faults last no longer than the given time. It fails if no client has done more than
// look up metadata.
func New(activity []ht.Activity, longest time.Duration) (*Baseline, error) {
	b := &Baseline{brokers: []ht.Target{ht.Controller()}, longest: longest}
	for _, a := range activity {
		a.Brokers = slices.DeleteFunc(slices.Clone(a.Brokers), func(t ht.Target) bool { return !isWord(t.String()) })
		if !isWord(a.Client) {
			a.Client, a.Instance = patternFor(a.Client, activity)
		}
		b.activity = append(b.activity, slices.Repeat([]ht.Activity{a}, weight(a))...)
		b.brokers = append(b.brokers, a.Brokers...)
		if slices.Contains(joinAPIs, a.API) && isWord(a.Group) {
			b.groups = append(b.groups, a.Group)
		}
	}
	if len(b.brokers) == 1 {
		return nil, errors.New("in the run without faults, no client wrote or read a record or used a group, so " +
			"there is nothing to disturb: connect the application to the cluster")
	}
	return b, nil
}

var joinAPIs = []kmsg.Key{
	kmsg.JoinGroup, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
}

// isWord reports whether the text form of a case can hold a name.
func isWord(name string) bool { return name != "" && !strings.ContainsAny(name, separators) }

const separators = "; \t\r\n"

// patternFor returns a pattern for a client whose name is no word, such as the default client IDs of kafka-go, and
// whether it matches only instances.
func patternFor(client string, activity []ht.Activity) (pattern string, onlyInstances bool) {
	prefix := client[:max(0, strings.IndexAny(client, separators))]
	return prefix + "*", !slices.ContainsFunc(activity, func(a ht.Activity) bool {
		return !a.Instance && strings.HasPrefix(a.Client, prefix)
	})
}

// weight prefers the requests whose outcome an application must get right, and instances over the test's own clients.
// It ignores how many requests there were, or heartbeats would get most of the faults.
func weight(a ht.Activity) int {
	w := 1
	switch a.API {
	case kmsg.OffsetCommit, kmsg.EndTxn, kmsg.ShareAcknowledge:
		w = 16
	case kmsg.Produce, kmsg.TxnOffsetCommit:
		w = 8
	case kmsg.Fetch, kmsg.ShareFetch:
		w = 3
	}
	if a.Instance {
		w *= 4
	}
	return w
}

// Draw returns a schedule as chains of one or two faults. The second of a chain follows the first, so the schedule
// stays valid without any chain, and without the last fault of one.
func (b *Baseline) Draw(rng *rand.Source) (schedule [][]ht.Fault) {
	for i := range chains {
		d := draw{baseline: b, rng: rng, request: pick(rng, b.activity...)}
		schedule = append(schedule, d.chain(string(rune('a'+i))))
	}
	return schedule
}

func pick[T any](rng *rand.Source, choices ...T) T { return choices[rng.IntN(len(choices))] }

// draw is the making of one chain.
type draw struct {
	baseline *Baseline
	rng      *rand.Source
	request  ht.Activity // that the chain is about
}

func (d draw) chain(name string) []ht.Fault {
	// A leader that is cut off from its followers acknowledges such writes until it is replaced, and then discards
	// them. Few other faults lose them.
	if d.request.WeakAcks && d.rng.Chance(1, 3) {
		return []ht.Fault{d.atRequest(ht.Partition(d.server()).For(min(15*time.Second, d.baseline.longest)))}
	}
	var first, second ht.Fault
	switch d.rng.IntN(8) {
	case 0, 1, 2:
		return []ht.Fault{d.anyFault()}
	case 3: // Any two faults, of which the second hits the recovery from the first.
		first = d.anyFault()
		d.request = pick(d.rng, d.baseline.activity...)
		d.request.Count, d.request.First, d.request.Last = 1, 0, 0
		second = d.anyFault().WhenEnded(name)
	case 4: // The sender fails, and then the broker that has its request.
		first = d.atRequest(d.clientFault(d.duration()))
		second = d.brokerFault(d.server(), d.duration()).WhenFired(name).After(Reaction)
	default: // The broker fails, and the sender fails and recovers while the outcome of its request is open.
		outage := max(d.duration(), d.duration())
		first = d.atRequest(d.brokerFault(d.server(), outage))
		second = d.clientFault(outage / 10).WhenFired(name).After(Reaction)
	}
	return []ht.Fault{first.Named(name), second.Optional()}
}

// anyFault returns a fault of any kind, with its trigger.
func (d draw) anyFault() ht.Fault {
	b, a := d.baseline, d.request
	switch n := d.rng.IntN(10); {
	case n < 3:
		return d.requestFault().From(a.Client).Nth(d.nth()).Optional()
	case n == 3 && len(b.groups) > 0:
		return d.atRequest(ht.ForceRebalance(pick(d.rng, b.groups...)).For(min(2*time.Second, b.longest)))
	case n == 4:
		return d.atRequest(d.brokerFault(d.server(), d.duration()))
	case n == 5:
		f := pick(d.rng, d.brokerFault(pick(d.rng, b.brokers...), d.duration()), ht.MoveLeader(d.server()))
		at := a.First + time.Duration(d.rng.Uint64N(uint64(a.Last-a.First)+1))
		return f.After(at.Truncate(100 * time.Millisecond)).Optional()
	}
	return d.atRequest(d.clientFault(d.duration()))
}

// atRequest makes f wait for one of the requests or its response.
func (d draw) atRequest(f ht.Fault) ht.Fault {
	api := d.request.API
	trigger := ht.Request(api)
	if d.rng.Chance(1, 3) || api == kmsg.Fetch || api == kmsg.ShareFetch { // most fetches get no records
		trigger = ht.Response(api)
	}
	return f.On(trigger).From(d.request.Client).Nth(d.nth()).Optional()
}

// nth prefers early requests, because a client that has been held up sends fewer and larger ones.
func (d draw) nth() int { return 1 + min(d.rng.IntN(d.request.Count), d.rng.IntN(d.request.Count)) }

// duration is shorter or longer than a retry, an election, a request timeout and a session timeout.
func (d draw) duration() time.Duration {
	const s = time.Second
	return min(pick(d.rng, s/5, s/5, s, s, 2*s, 5*s, 15*s, time.Minute), d.baseline.longest)
}

// server returns a leader or coordinator that serves the requests, or any if they need none.
func (d draw) server() ht.Target {
	if len(d.request.Brokers) == 0 {
		return pick(d.rng, d.baseline.brokers[1:]...)
	}
	return pick(d.rng, d.request.Brokers...)
}

func (d draw) clientFault(duration time.Duration) ht.Fault {
	t := ht.Client(d.request.Client)
	if d.request.Instance && d.rng.Chance(2, 3) {
		return ht.Kill(t).For(duration)
	}
	return pick(d.rng, ht.Pause(t), ht.Isolate(t), ht.Disconnect(t)).For(duration)
}

func (d draw) brokerFault(t ht.Target, duration time.Duration) ht.Fault {
	down := pick(d.rng, ht.Kill(t), ht.PowerLoss(t))
	slow := ht.Latency(t, min(max(duration/2, time.Millisecond), time.Second))
	return pick(d.rng, down, slow, ht.Pause(t), ht.Partition(t), ht.PartitionClients(t)).For(duration)
}

// requestFault returns a lost response or an error.
func (d draw) requestFault() ht.Fault {
	api := d.request.API
	codes := slices.DeleteFunc(ht.ErrorCodes(api), func(c ht.ErrorCode) bool {
		return !c.Retriable && !d.request.Instance
	})
	if len(codes) == 0 || d.rng.Chance(1, 3) {
		return ht.DropResponse(api)
	}
	return ht.ReturnError(api, pick(d.rng, codes...).Name)
}
