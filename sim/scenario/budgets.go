package scenario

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

// Abuse lets one principal abuse a broker once the cluster has converged, while canaries must progress. It
// also waits until the clients have returned all memory.
type Abuse struct {
	Base
	room     Room
	stage    abuseStage
	canaries []canary
}

// canary is a client that must progress, and its ID.
type canary struct {
	*workload.Canary
	client int
}

type abuseStage uint8

const (
	abuseNotStarted abuseStage = iota
	abuseSetup                 // the topic and the quota are being created
	abuseWarmUp                // a record is being written, for the fetches to return
	abuseActive
	abuseOver
)

// Configure implements Scenario.
func (sc *Abuse) Configure(c *BrokerConfig) {
	c.MaxResponseBytes = c.Header.Budgets.Responses
	sc.room = c.Room()
}

// Pending moves to the next stage each time the clients have finished and the cluster has converged.
func (sc *Abuse) Pending(r *Run) string {
	h := r.Header()
	switch {
	case !r.BudgetsIdle():
		return "clients still hold memory of a broker"
	case sc.stage == abuseOver:
		return ""
	case h.Budgets.Abuse == "" || r.SkipsForLoss(property.ClientIsolation) ||
		sc.stage == abuseNotStarted && !sc.room.Fits(r.Image(0), 1, r.NodeCount()):
		sc.stage = abuseOver
		return ""
	case sc.stage == abuseNotStarted:
		sc.stage = abuseSetup
		r.RestartLimits()
		r.ResetSilentPeers()
		r.StartClient(workload.NewCanary(r.NextClientID(), h, &workload.Canary{
			Op: workload.CanaryQuotaSetup, LimitsFetches: h.Budgets.Abuse == fault.AbuseGreedyFetch,
		}))
	case sc.stage == abuseSetup:
		sc.stage = abuseWarmUp
		sc.addCanary(r, workload.CanaryProduce)
	case !r.ImagesAdopted():
		return "every worker must know the abusers' quota"
	default:
		sc.stage = abuseActive
		sc.startAbuse(r)
	}
	return "the abuse of a broker has not ended"
}

func (sc *Abuse) addCanary(r *Run, op workload.CanaryOp) {
	k := &workload.Canary{Op: op, Partitions: []int32{0}, Bytes: 6000, Timeout: 2 * abuseBound}
	sc.canaries = append(sc.canaries, canary{k, r.NextClientID()})
	r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), k))
}

func (sc *Abuse) startAbuse(r *Run) {
	leader := int(r.Image(0).TopicNamed(workload.CanaryTopic).Partition(0).Leader)
	sc.addCanary(r, workload.CanaryFetch)
	for range r.Header().Budgets.Abusers {
		r.StartClient(workload.NewAbuser(r.NextClientID(), r.Header(), leader))
	}
	for _, k := range sc.canaries {
		k.Repeat(r.Now()+abuseLead, leader)
		r.TickClient(k.client)
	}
	r.RestartLimits()
}

// Step implements Scenario.
func (sc *Abuse) Step(r *Run) {
	if sc.stage != abuseActive {
		return
	}
	r.RenewLimits()
	bound := abuseBound
	if r.Header().Budgets.Abuse == fault.AbuseNoReading {
		bound = readerBound
	}
	for _, k := range sc.canaries {
		if max(k.Since, r.FaultsEnd()) < r.Now()-bound {
			r.Failf(property.ClientIsolation, "the %s of client %d has not finished after %v, while another "+
				"principal abuses the broker (%s): %s", k.Op, k.client, time.Duration(bound),
				r.Header().Budgets.Abuse, k.Problem)
		}
	}
	if slices.ContainsFunc(sc.canaries, func(k canary) bool { return k.Successes < 3 }) {
		return
	}
	r.Count(property.ClientIsolation)
	r.Hit("world/abuse-survived")
	sc.stage = abuseOver
	for _, k := range sc.canaries {
		k.Stop()
	}
	for id, c := range r.Clients() {
		if c.IsAbuser() {
			c.StopAbuse()
			r.TickClient(id)
		}
	}
	r.RestartLimits()
	r.RestartCatchUp()
}
