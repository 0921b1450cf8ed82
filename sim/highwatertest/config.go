package highwatertest

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// MaxBrokers is the size of the largest cluster without a Config.ClusterFile.
const MaxBrokers = 7

// Config describes a cluster. The zero value gives three brokers and no topics.
type Config struct {
	// Brokers is the number of brokers, with IDs from 0. Zero means 3. With three or more, topics default to three
	// replicas and min.insync.replicas=2, and otherwise to one replica.
	Brokers int
	// ClusterFile, if not "", names a file of `highwater cluster export`, whose racks, voters, disks, configs and
	// topics the cluster gets. Brokers must then be 0. The brokers are numbered from 0 in the order of their IDs in the
	// file, and the dedicated controllers follow. Topics adds to the file, and BrokerConfigs takes precedence over it.
	ClusterFile string
	// Seed seeds the cluster's random choices; see the package documentation.
	Seed uint64
	// Topics maps the topics to create to their partition counts. Clients can create more.
	Topics map[string]int
	// BrokerConfigs holds broker configs by their Kafka names. The defaults are those of a real broker, except that
	// internal topics have three partitions, and a new group does not delay its first rebalance. A topic's
	// max.message.bytes can be raised only if message.max.bytes is set.
	BrokerConfigs map[string]string
	// Listeners, if not empty, has a listener for each broker, for clients that cannot use Cluster.Dial. The cluster
	// closes them, even if it fails to start. They do not work in a synctest bubble.
	Listeners []net.Listener
	// OnEvent, if not nil, is called for one event at a time. It must not use the cluster.
	OnEvent func(Event)
}

// load returns the content of ClusterFile, or nil if there is none.
func (cfg *Config) load() (*clusterfile.File, error) {
	switch {
	case cfg.ClusterFile == "":
		return nil, nil
	case cfg.Brokers != 0:
		return nil, fmt.Errorf("broker count is %d, but %s lists the brokers: leave it 0", cfg.Brokers, cfg.ClusterFile)
	}
	return clusterfile.Load(cfg.ClusterFile, "")
}

// addrs returns an address for each node. file may be nil.
func (cfg *Config) addrs(file *clusterfile.File) (addrs []string, err error) {
	n := cmp.Or(cfg.Brokers, 3)
	if n < 1 || n > MaxBrokers {
		return nil, fmt.Errorf("broker count is %d, must be between 1 and %d", n, MaxBrokers)
	}
	nodes := n
	if file != nil {
		n, nodes = len(file.Brokers()), len(file.Nodes)
	}
	if len(cfg.Listeners) != 0 && len(cfg.Listeners) != n {
		return nil, fmt.Errorf("got %d listeners for %d brokers, expected one for each", len(cfg.Listeners), n)
	}
	for _, l := range cfg.Listeners {
		addrs = append(addrs, l.Addr().String())
	}
	for id := len(addrs); id < nodes; id++ {
		addrs = append(addrs, fmt.Sprintf("broker-%d.invalid:9092", id))
	}
	return addrs, nil
}

// entries returns the configs that take precedence over those of file, which may be nil.
func (cfg *Config) entries(file *clusterfile.File) (entries []event.ConfigEntry) {
	values := map[string]string{}
	for _, def := range metadata.CoordinatorConfigs() {
		if strings.HasSuffix(def.Name, ".num.partitions") {
			values[def.Name] = "3"
		}
	}
	for _, key := range []string{metadata.GroupInitialDelay, "group." + metadata.StreamsInitialDelay} {
		sets := func(n clusterfile.Node) bool {
			return slices.ContainsFunc(n.Core, func(e event.ConfigEntry) bool { return e.Key == key })
		}
		if file == nil || !slices.ContainsFunc(file.Nodes, sets) {
			values[key] = "0"
		}
	}
	maps.Copy(values, cfg.BrokerConfigs)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		entries = append(entries, event.ConfigEntry{Key: key, Value: values[key]})
	}
	return entries
}

// EventKind is the kind of an Event.
type EventKind string

// Kinds of events.
const (
	Pending  EventKind = "pending"  // a fault has yet to fire; only in a FaultStatus
	Fired    EventKind = "fired"    // a fault began
	Ended    EventKind = "ended"    // a fault ended
	Skipped  EventKind = "skipped"  // a fault will never fire
	Violated EventKind = "violated" // the brokers violated an invariant
)

// Event reports a change of a fault, or a violation. [Cluster.Timeline] has these and what the clients did.
type Event struct {
	At      time.Duration // since the cluster became ready
	Kind    EventKind
	Fault   Fault  // zero for Violated
	Brokers []int  // the affected brokers, for Fired and Ended
	Reason  string // for Skipped and Violated
}

// String formats e as a log line.
func (e Event) String() string {
	s := fmt.Sprintf("%.3fs %s", e.At.Seconds(), e.Kind)
	if e.Kind != Violated {
		s += fmt.Sprintf(" %q", e.Fault)
	}
	if len(e.Brokers) > 0 {
		s += fmt.Sprintf(" on brokers %v", e.Brokers)
	}
	if e.Reason != "" {
		s += ": " + e.Reason
	}
	return s
}
