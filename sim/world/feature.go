package world

import (
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// feature is an optional part of a run, which keeps its own state. Its methods are called in the order of allFeatures.
type feature interface {
	// configure adds the feature's settings to the configuration of a broker that is about to start.
	configure(c *brokerSetup)
	// pending returns what the heal phase still waits for, or "". It is called only once the brokers have converged
	// and no earlier feature is pending. It may fail the run if the wait is too long.
	pending(w *World) string
	// startFinalClients adds the clients of the read phase.
	startFinalClients(w *World)
}

// eventWatcher is implemented by the features that act between events.
type eventWatcher interface {
	// afterEvent is called after each event of the world, before the world decides whether the phase is complete.
	afterEvent(w *World)
}

// allFeatures lists the features. The order is part of every digest, because it decides the IDs of the final clients.
var allFeatures = []struct {
	applies func(h *fault.Header) bool
	create  func() feature
}{
	// The rolling restart of a growth must end before the liveness phase breaks a broker.
	{func(h *fault.Header) bool { return h.GrowAt > 0 }, func() feature { return &growthFeature{} }},
	// An overload must not meet the return of the leaderships that an outage has moved.
	{func(h *fault.Header) bool { return h.Capacity != nil }, func() feature { return &capacityFeature{} }},
	// The three with canary clients come next, because the others measure the time since the last fault.
	{func(h *fault.Header) bool { return h.Outage != nil }, func() feature { return &outageFeature{} }},
	{func(h *fault.Header) bool { return h.Budgets != nil }, func() feature { return &budgetFeature{} }},
	{func(h *fault.Header) bool { return h.Healing != nil }, func() feature { return &healingFeature{} }},
	{func(h *fault.Header) bool { return h.Large != nil }, func() feature { return &largeFeature{} }},
	// Clients can turn on compaction and the topic policies in any run.
	{always, func() feature { return &compactionFeature{} }},
	{always, func() feature { return &policyFeature{} }},
	{func(h *fault.Header) bool { return h.Transactions != nil }, func() feature { return &transactionFeature{} }},
	{forcesElections, func() feature { return &forcedElectionFeature{} }},
	{func(h *fault.Header) bool { return h.Share != nil }, func() feature { return &shareFeature{} }},
	{func(h *fault.Header) bool { return h.Groups }, newGroupFeature},
	{always, func() feature { return &trashFeature{} }}, // before tiering, which must then delete objects
	{func(h *fault.Header) bool { return h.Tier != nil }, func() feature { return &tierFeature{} }},
	{func(h *fault.Header) bool { return h.ACLs }, func() feature { return &aclFeature{} }},
	{func(h *fault.Header) bool { return h.Erratic != nil }, func() feature { return &erraticFeature{} }},
	{func(h *fault.Header) bool { return h.Streams != nil }, func() feature { return &streamsFeature{} }},
	{func(h *fault.Header) bool { return h.UpgradeBy > 0 }, func() feature { return &upgradeFeature{} }},
	{func(h *fault.Header) bool { return h.Pools }, func() feature { return &poolFeature{} }},
	{func(h *fault.Header) bool { return h.Backup != nil }, func() feature { return &backupFeature{} }},
	{func(h *fault.Header) bool { return h.MirrorTarget }, func() feature { return &targetFeature{} }},
	{func(h *fault.Header) bool { return h.Store.EraseAfter > 0 }, func() feature { return &erasureFeature{} }},
}

func always(*fault.Header) bool { return true }

// newFeatures returns the features of a run.
func newFeatures(h *fault.Header) []feature {
	var features []feature
	for _, f := range allFeatures {
		if f.applies(h) {
			features = append(features, f.create())
		}
	}
	return features
}

// featureOf returns the run's feature of type F. The run must have one.
func featureOf[F feature](w *World) F {
	for _, f := range w.features {
		if found, ok := f.(F); ok {
			return found
		}
	}
	panic("world: the plan does not enable the requested feature")
}

// featuresConverged reports whether no feature is pending.
func (w *World) featuresConverged() bool {
	for _, f := range w.features {
		w.featurePending = f.pending(w)
		if w.featurePending != "" {
			return false
		}
	}
	return true
}

// featureDefaults has the methods that most features leave empty.
type featureDefaults struct{}

func (featureDefaults) pending(*World) string    { return "" }
func (featureDefaults) startFinalClients(*World) {}

// brokerSetup is the configuration of one broker while features add to it.
type brokerSetup struct {
	*broker.Config
	header *fault.Header
	// background is false for a broker that only recovers or reshards a disk, and so must do no periodic work.
	background bool
}

// set sets a broker config. Several features may set a key to the same value. If their values differ, the broker
// rejects the configuration and names the key.
func (c *brokerSetup) set(key, value string) {
	if entry := (event.ConfigEntry{Key: key, Value: value}); !slices.Contains(c.Configs, entry) {
		c.Configs = append(c.Configs, entry)
	}
}

func (c *brokerSetup) setInt(key string, value int64) { c.set(key, strconv.FormatInt(value, 10)) }
