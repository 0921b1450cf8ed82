package world

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// abuseBound is how long an operation may take while another principal abuses the broker. An upload is found slow
	// within two windows. A request may wait for two such uploads, each of the two times that its buffer grows.
	abuseBound = 4 * 2 * (admission.SlowWindow + admission.SweepInterval)
	// readerBound replaces it while clients do not read. Each is closed within about a second once a fetch waits, and
	// the write timeout alone must not be enough.
	readerBound = 15 * event.Second
	// abuseLead is how long the abusers run before the canaries start.
	abuseLead = 300 * event.Millisecond
)

// budgetFeature lets one principal abuse a broker once the cluster has converged, while canaries must progress. It
// also waits until the clients have returned all memory.
type budgetFeature struct {
	featureDefaults
	room     topicRoom
	stage    abuseStage
	canaries []canary
}

type abuseStage uint8

const (
	abuseNotStarted abuseStage = iota
	abuseSetup                 // the topic and the quota are being created
	abuseWarmUp                // a record is being written, for the fetches to return
	abuseActive
	abuseOver
)

func (f *budgetFeature) configure(c *brokerSetup) {
	c.MaxResponseBytes = c.header.Budgets.Responses
	f.room = topicRoom{c.MaxTopics, c.MaxPartitions}
}

// pending moves to the next stage each time the clients have finished and the cluster has converged.
func (f *budgetFeature) pending(w *World) string {
	h := &w.plan.Header
	switch {
	case !w.allNodes(func(n *node) bool { return n.budgets.idle() }):
		return "clients still hold memory of a broker"
	case f.stage == abuseOver:
		return ""
	case h.Budgets.Abuse == "" || w.skipsForLoss("client-isolation") ||
		f.stage == abuseNotStarted && !f.room.fits(w, 1, len(w.nodes)):
		f.stage = abuseOver
		return ""
	case f.stage == abuseNotStarted:
		f.stage = abuseSetup
		w.restartPhaseLimits()
		w.resetSilentPeers()
		w.startClient(workload.NewCanary(len(w.clients), h, &workload.Canary{
			Op: workload.CanaryQuotaSetup, LimitsFetches: h.Budgets.Abuse == fault.AbuseGreedyFetch,
		}))
	case f.stage == abuseSetup:
		f.stage = abuseWarmUp
		f.addCanary(w, workload.CanaryProduce)
	default:
		f.stage = abuseActive
		f.startAbuse(w)
	}
	return "the abuse of a broker has not ended"
}

func (f *budgetFeature) addCanary(w *World, op workload.CanaryOp) {
	k := &workload.Canary{Op: op, Partitions: []int32{0}, Bytes: 6000, Timeout: 2 * abuseBound}
	f.canaries = append(f.canaries, canary{k, len(w.clients), workload.CanaryTopic, 0})
	w.startClient(workload.NewCanary(len(w.clients), &w.plan.Header, k))
}

func (f *budgetFeature) startAbuse(w *World) {
	leader := int(w.Image(0).TopicNamed(workload.CanaryTopic).Partition(0).Leader)
	f.addCanary(w, workload.CanaryFetch)
	for range w.plan.Header.Budgets.Abusers {
		w.startClient(workload.NewAbuser(len(w.clients), &w.plan.Header, leader))
	}
	for _, k := range f.canaries {
		k.Repeat(w.now+abuseLead, leader)
		w.tickClient(k.client)
	}
	w.restartPhaseLimits()
}

func (f *budgetFeature) afterEvent(w *World) {
	if f.stage != abuseActive {
		return
	}
	w.renewPhaseLimits()
	bound := abuseBound
	if w.plan.Header.Budgets.Abuse == fault.AbuseNoReading {
		bound = readerBound
	}
	for _, k := range f.canaries {
		if max(k.Since, w.pausesEnd) < w.now-bound {
			w.Failf(property.ClientIsolation, "the %s of client %d has not finished after %v, while another "+
				"principal abuses the broker (%s): %s", k.Op, k.client, time.Duration(bound),
				w.plan.Header.Budgets.Abuse, k.Problem)
		}
	}
	if slices.ContainsFunc(f.canaries, func(k canary) bool { return k.Successes < 3 }) {
		return
	}
	w.hit("world/abuse-survived")
	f.stage = abuseOver
	for _, k := range f.canaries {
		k.Stop()
	}
	for _, c := range w.clients {
		if c.IsAbuser() {
			c.StopAbuse()
			w.tickClient(c.id)
		}
	}
	w.restartPhaseLimits()
	w.quietSince = 0
}
