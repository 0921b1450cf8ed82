package highwatertest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fault describes a failure for [Cluster.Inject]. It is an immutable, comparable value. A fault lasts until Heal,
// unless it has a duration or its documentation says otherwise.
type Fault struct {
	kind   string
	target Target
	api    kmsg.Key      // of a request fault
	code   string        // of ReturnError
	amount time.Duration // of Latency and Throttle

	name            string
	when            reference
	trigger         Trigger
	nth             int
	from            string
	delay, duration time.Duration
	optional        bool
	generated       bool // no person wrote its names
}

const (
	kindKill             = "kill"
	kindPowerLoss        = "power-loss"
	kindPause            = "pause"
	kindPartition        = "partition"
	kindPartitionClients = "partition-clients"
	kindWipe             = "wipe"
	kindCorrupt          = "corrupt"
	kindRestart          = "restart"
	kindMoveLeader       = "move-leader"
	kindIsolate          = "isolate"
	kindDisconnect       = "disconnect"
	kindLatency          = "latency"
	kindThrottle         = "throttle"
	kindRebalance        = "force-rebalance"
	kindDrop             = "drop-response"
	kindError            = "return-error"
	kindHeal             = "heal"
)

// argument is a word that follows the kind in the text form of a fault.
type argument string

const (
	argBroker   argument = "BROKER"
	argClient   argument = "CLIENT"
	argTarget   argument = "TARGET" // a broker or a client
	argGroup    argument = "GROUP"
	argAPI      argument = "API"
	argCode     argument = "CODE"
	argDuration argument = "DURATION"
)

// lifetime says when a fault without a duration ends.
type lifetime uint8

const (
	untilHealed lifetime = iota
	once                 // at once; with a duration it repeats for so long
	instant              // at once; it takes no duration
	selfTimed            // when its work is done; it takes no duration
)

// faultKind declares the form of a fault.
type faultKind struct {
	name     string
	args     []argument
	lifetime lifetime
}

var faultKinds = []faultKind{
	{kindKill, []argument{argTarget}, untilHealed},
	{kindPause, []argument{argTarget}, untilHealed},
	{kindLatency, []argument{argTarget, argDuration}, untilHealed},
	{kindThrottle, []argument{argTarget, argDuration}, untilHealed},
	{kindPowerLoss, []argument{argBroker}, untilHealed},
	{kindPartition, []argument{argBroker}, untilHealed},
	{kindPartitionClients, []argument{argBroker}, untilHealed},
	{kindWipe, []argument{argBroker}, untilHealed},
	{kindCorrupt, []argument{argBroker}, instant},
	{kindRestart, []argument{argBroker}, selfTimed},
	{kindMoveLeader, []argument{argBroker}, instant},
	{kindIsolate, []argument{argClient}, untilHealed},
	{kindDisconnect, []argument{argClient}, once},
	{kindRebalance, []argument{argGroup}, untilHealed},
	{kindDrop, []argument{argAPI}, once},
	{kindError, []argument{argAPI, argCode}, once},
	{kindHeal, nil, instant},
}

// describe returns the declaration of f's kind, or the zero value.
func (f Fault) describe() faultKind {
	if i := slices.IndexFunc(faultKinds, func(k faultKind) bool { return k.name == f.kind }); i >= 0 {
		return faultKinds[i]
	}
	return faultKind{}
}

// Kill kills a broker or an [Instance], as SIGKILL does. It restarts when the fault ends. The cluster cannot kill other
// clients.
func Kill(t Target) Fault { return Fault{kind: kindKill, target: t} }

// Pause suspends a broker or a client, as SIGSTOP or a long garbage collection does. Its connections stay open.
//
// A client is suspended at its connections: its reads and writes block until the fault ends, whatever their deadlines,
// and it then receives the responses that arrived meanwhile. Its other goroutines keep running. For a client in another
// process, Pause is therefore the same as Isolate.
func Pause(t Target) Fault { return Fault{kind: kindPause, target: t} }

// Latency delays the traffic between a broker and all clients, or a client and all brokers, by d in each direction.
func Latency(t Target, d time.Duration) Fault { return Fault{kind: kindLatency, target: t, amount: d} }

// Throttle acts as an exceeded quota of a client, or of all clients of a broker: each Produce and Fetch response has
// the throttle time d, for which the broker then reads nothing from that connection (KIP-219).
func Throttle(t Target, d time.Duration) Fault {
	return Fault{kind: kindThrottle, target: t, amount: d}
}

// PowerLoss is like Kill for a broker, but unflushed writes may be lost or torn, and connections may go silent instead
// of closing.
func PowerLoss(t Target) Fault { return Fault{kind: kindPowerLoss, target: t} }

// Partition blocks traffic between a broker and all other brokers. Clients still reach it. A consumer may keep
// fetching from it, without records or errors, until the consumer refreshes its metadata.
func Partition(t Target) Fault { return Fault{kind: kindPartition, target: t} }

// PartitionClients blocks traffic between a broker and all clients. The broker keeps its roles. Blocked requests
// arrive when the fault ends.
func PartitionClients(t Target) Fault { return Fault{kind: kindPartitionClients, target: t} }

// Wipe is like Kill, but the broker restarts with an empty disk. It fires only when the cluster can repair the loss:
// all replicas are in sync, the broker's partitions have min.insync.replicas of at least 2, and most brokers have never
// been wiped.
func Wipe(t Target) Fault { return Fault{kind: kindWipe, target: t} }

// Corrupt flips a bit in a record on a broker's disk, which the broker must detect and repair. For Leader and
// Follower, the record is in that partition. It fires only when all replicas are in sync and a replicated, uncompacted
// partition has 4 KiB in a segment file, which is up to ten seconds after they were produced. It has no duration.
func Corrupt(t Target) Fault { return Fault{kind: kindCorrupt, target: t} }

// Restart shuts a broker down in a controlled way, and starts it a second later. With AllBrokers it is a rolling
// restart. Each broker waits until all replicas are in sync. It has no duration, and ends after the last broker.
func Restart(t Target) Fault { return Fault{kind: kindRestart, target: t} }

// MoveLeader makes another in-sync replica the preferred leader and elects it, as an operator does. The target is a
// Leader, GroupCoordinator or TransactionCoordinator. It has no duration, and fires when the leader has changed.
func MoveLeader(t Target) Fault { return Fault{kind: kindMoveLeader, target: t} }

// Isolate blocks traffic between a client and all brokers. The client keeps running, and its requests time out. Blocked
// requests arrive when the fault ends, even if the client has closed the connection, as they may with TCP.
func Isolate(t Target) Fault { return Fault{kind: kindIsolate, target: t} }

// Disconnect closes the connections of a client once. With a duration, it also closes new ones for so long.
func Disconnect(t Target) Fault { return Fault{kind: kindDisconnect, target: t} }

// ForceRebalance adds a consumer to a stable group. It takes its share of the partitions, reads nothing, and leaves
// when the fault ends, which is after six seconds by default. It sends no heartbeats, so it stays for one session
// timeout at most. Consumer, share and streams groups accept it, but a classic group must use one of Kafka's four
// standard assignors.
func ForceRebalance(group string) Fault {
	return Fault{kind: kindRebalance, target: GroupCoordinator(group)}
}

// DropResponse makes a broker close the connection instead of sending the next response of an API, such as
// kmsg.Produce. The request takes effect, but the client cannot know that. With a duration, the brokers also drop all
// further responses of that API for so long. It takes Nth and From, but no trigger.
func DropResponse(api kmsg.Key) Fault { return Fault{kind: kindDrop, api: api} }

// ReturnError makes the next request of an API fail with a Kafka error, such as "NOT_COORDINATOR". [ErrorCodes] lists
// the valid errors, and whether the request takes effect. The fault skips requests for which a broker could not return
// the error. With a duration, further requests also fail for so long. It takes Nth and From, but no trigger.
func ReturnError(api kmsg.Key, code string) Fault {
	return Fault{kind: kindError, api: api, code: code}
}

// Heal ends all faults that are in effect, within 250 ms. It does not cancel those that have yet to fire.
func Heal() Fault { return Fault{kind: kindHeal} }

// After returns f with a delay, counted from the call of Inject or from the fault that it follows. A trigger counts
// only what happens after the delay.
func (f Fault) After(d time.Duration) Fault { f.delay = d; return f }

// For returns f with a duration, counted from when it fires. Zero means none.
func (f Fault) For(d time.Duration) Fault { f.duration = d; return f }

// On returns f as a fault that waits for a trigger.
func (f Fault) On(t Trigger) Fault { f.trigger = t; return f }

// Nth returns f as a fault that waits for the nth occurrence of its trigger or API, counted from 1.
func (f Fault) Nth(n int) Fault { f.nth = n; return f }

// From returns f as a fault that counts only the requests of a client, which is named as in [Client]. The default is
// the target of f if that is a client, and otherwise all clients.
func (f Fault) From(client string) Fault { f.from = client; return f }

// Optional returns f as a fault that need not fire, as suits a random schedule. If it has not fired ten seconds after
// it was due, or by Close, it is only reported as Skipped. With On or Nth, it is not due until that occurrence. It is
// still an error if the partition, group, transactional ID or client that it names never existed. In a search of
// package faultgen, it is enough that they exist in a run without faults.
func (f Fault) Optional() Fault { f.optional = true; return f }

// isRequestFault reports whether f acts on the requests of an API, which are then also its trigger.
func (f Fault) isRequestFault() bool { return f.kind == kindDrop || f.kind == kindError }

// sender returns the pattern of the clients whose requests f counts.
func (f Fault) sender() string {
	if f.from == "" && f.target.isClient() {
		return f.target.name
	}
	return f.from
}

// String formats f as ParseFault reads it.
func (f Fault) String() string {
	words := []string{f.kind}
	for _, arg := range f.describe().args {
		words = append(words, f.formatArgument(arg))
	}
	option := func(set bool, key string, value any) {
		if set {
			words = append(words, fmt.Sprint(key, value))
		}
	}
	option(f.name != "", "name=", f.name)
	option(f.when != reference{}, "when=", f.when)
	option(f.trigger != Trigger{}, "on=", f.trigger)
	option(f.nth != 0, "nth=", f.nth)
	option(f.from != "", "from=", f.from)
	option(f.delay != 0, "after=", f.delay)
	option(f.duration != 0, "for=", f.duration)
	option(f.optional, "optional", "")
	option(f.generated, "generated", "")
	return strings.Join(words, " ")
}

func (f Fault) formatArgument(arg argument) string {
	switch arg {
	case argGroup:
		return f.target.name
	case argAPI:
		return f.api.Name()
	case argCode:
		return f.code
	case argDuration:
		return f.amount.String()
	}
	return f.target.String()
}

// GoString is String in quotes, so that rapid prints schedules readably.
func (f Fault) GoString() string { return fmt.Sprintf("%q", f.String()) }

func (f Fault) validate(brokers int) error {
	const year = 365 * 24 * time.Hour
	kind := f.describe()
	switch {
	case f.kind == "":
		return errors.New("the fault is the zero value")
	case min(f.delay, f.duration) < 0 || max(f.delay, f.duration) > year:
		return errors.New("the delay and duration must be between zero and a year")
	case f.duration != 0 && (kind.lifetime == instant || kind.lifetime == selfTimed):
		return fmt.Errorf("%s takes no duration", f.kind)
	}
	for _, arg := range kind.args {
		if err := f.validateArgument(arg, brokers); err != nil {
			return err
		}
	}
	return cmp.Or(f.validateNames(), f.validateTrigger())
}

func (f Fault) validateArgument(arg argument, brokers int) error {
	switch t := f.target; {
	case arg == argAPI:
		return validateAPI(f.api)
	case arg == argCode:
		_, err := findErrorCode(f.api, f.code)
		return err
	case arg == argDuration:
		if f.amount < time.Millisecond || f.amount > time.Hour {
			return fmt.Errorf("the %s is %s, must be between 1ms and 1h", f.kind, f.amount)
		}
		return nil
	case arg == argGroup && t.name == "":
		return errors.New("the group is empty")
	case arg == argClient && !t.isClient():
		return fmt.Errorf("%s needs a target of the form client:NAME", f.kind)
	case arg == argBroker && t.isClient():
		return fmt.Errorf("%s needs a broker: for a client use kill, pause, isolate, disconnect, latency or throttle",
			f.kind)
	case t.role == roleAll && (f.kind == kindWipe || f.kind == kindCorrupt):
		return fmt.Errorf("%s needs a single broker, so that the others can repair it", f.kind)
	case f.kind == kindMoveLeader && !t.isLeader():
		return errors.New("move-leader needs a leader, group-coordinator or transaction-coordinator")
	}
	return f.target.validate(brokers)
}
