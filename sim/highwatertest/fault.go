package highwatertest

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fault describes a failure for [Cluster.Inject]. It is an immutable value. A fault lasts until Heal, unless it has a
// duration or its documentation says otherwise.
type Fault struct {
	kind            string
	target          Target
	api             kmsg.Key
	delay, duration time.Duration
	optional        bool
}

const (
	kindKill             = "kill"
	kindPowerLoss        = "power-loss"
	kindPause            = "pause"
	kindPartition        = "partition"
	kindPartitionClients = "partition-clients"
	kindWipe             = "wipe"
	kindCorrupt          = "corrupt"
	kindDrop             = "drop-response"
	kindHeal             = "heal"
)

// Kill kills a broker, as SIGKILL does. It restarts when the fault ends.
func Kill(t Target) Fault { return Fault{kind: kindKill, target: t} }

// PowerLoss is like Kill, but unflushed writes may be lost or torn, and connections may go silent instead of closing.
func PowerLoss(t Target) Fault { return Fault{kind: kindPowerLoss, target: t} }

// Pause suspends a broker, as SIGSTOP does. Its connections stay open.
func Pause(t Target) Fault { return Fault{kind: kindPause, target: t} }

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
// partition has 4 KiB in a segment file, which is up to five seconds after they were produced. It has no duration.
func Corrupt(t Target) Fault { return Fault{kind: kindCorrupt, target: t} }

// DropResponse makes a broker close the connection instead of sending the next response of an API, such as
// kmsg.Produce. The request takes effect, but the client cannot know that. With a duration, the brokers also drop all
// further responses of that API for so long.
func DropResponse(api kmsg.Key) Fault { return Fault{kind: kindDrop, api: api} }

// Heal ends all faults that are in effect. It does not cancel those that have yet to fire.
func Heal() Fault { return Fault{kind: kindHeal} }

// After returns f with a delay, counted from the call of Inject.
func (f Fault) After(d time.Duration) Fault { f.delay = d; return f }

// For returns f with a duration, counted from when it fires. Zero means none.
func (f Fault) For(d time.Duration) Fault { f.duration = d; return f }

// Optional returns f as a fault that need not fire, as suits a random schedule. If it has not fired ten seconds after
// it was due, or by Close, it is reported only as a Skipped event. It is still an error if the partition, group or
// transactional ID that it names never existed.
func (f Fault) Optional() Fault { f.optional = true; return f }

// String formats f as ParseFault reads it.
func (f Fault) String() string {
	s := strings.TrimSpace(f.kind + " " + f.target.String())
	if f.kind == kindDrop {
		s += " " + f.api.Name()
	}
	if f.delay != 0 {
		s += " after=" + f.delay.String()
	}
	if f.duration != 0 {
		s += " for=" + f.duration.String()
	}
	if f.optional {
		s += " optional"
	}
	return s
}

// GoString is String in quotes, so that rapid prints schedules readably.
func (f Fault) GoString() string { return fmt.Sprintf("%q", f.String()) }

// ParseFault parses a fault for a cluster with the given number of brokers. The forms are
//
//	kill|power-loss|pause|partition|partition-clients|wipe|corrupt TARGET [OPTION...]
//	drop-response API [OPTION...]
//	heal [OPTION...]
//
// TARGET is broker:ID, all, controller, leader:TOPIC:PARTITION, follower:TOPIC:PARTITION, group-coordinator:GROUP or
// transaction-coordinator:ID. API is a Kafka API name such as OffsetCommit. OPTION is after=DURATION, for=DURATION or
// optional. Names cannot contain spaces.
func ParseFault(text string, brokers int) (Fault, error) {
	f, err := parseWords(strings.Fields(text))
	if err == nil {
		err = f.validate(brokers)
	}
	if err != nil {
		return Fault{}, fmt.Errorf("fault %q: %w", text, err)
	}
	return f, nil
}

func parseWords(words []string) (f Fault, err error) {
	next := func() (word string) {
		if len(words) > 0 {
			word, words = words[0], words[1:]
		}
		return word
	}
	f.kind = next()
	switch f.kind {
	case kindKill, kindPowerLoss, kindPause, kindPartition, kindPartitionClients, kindWipe, kindCorrupt:
		f.target, err = parseTarget(next())
	case kindDrop:
		f.api, err = parseAPI(next())
	case kindHeal:
	default:
		err = fmt.Errorf("unknown kind %q: use kill, power-loss, pause, partition, partition-clients, wipe, corrupt, "+
			"drop-response or heal", f.kind)
	}
	for err == nil && len(words) > 0 {
		word := next()
		switch key, value, _ := strings.Cut(word, "="); {
		case key == "after" && f.delay == 0:
			f.delay, err = time.ParseDuration(value)
		case key == "for" && f.duration == 0:
			f.duration, err = time.ParseDuration(value)
		case word == "optional":
			f.optional = true
		default:
			err = fmt.Errorf("unknown or repeated option %q: use after=DURATION, for=DURATION or optional", word)
		}
	}
	return f, err
}

func parseAPI(name string) (kmsg.Key, error) {
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if key.Request() != nil && strings.EqualFold(key.Name(), name) {
			return key, nil
		}
	}
	return 0, fmt.Errorf("unknown API %q: use a Kafka API name such as Produce or OffsetCommit", name)
}

func (f Fault) validate(brokers int) error {
	const year = 365 * 24 * time.Hour
	switch {
	case f.kind == "":
		return errors.New("the fault is the zero value")
	case min(f.delay, f.duration) < 0 || max(f.delay, f.duration) > year:
		return errors.New("the delay and duration must be between zero and a year")
	case f.duration != 0 && (f.kind == kindHeal || f.kind == kindCorrupt):
		return fmt.Errorf("%s takes no duration", f.kind)
	case f.target.role == roleAll && (f.kind == kindWipe || f.kind == kindCorrupt):
		return fmt.Errorf("%s needs a single broker, so that the others can repair it", f.kind)
	case f.kind == kindHeal || f.kind == kindDrop:
		return nil
	}
	return f.target.validate(brokers)
}
