package world

import (
	"cmp"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// healedDiskTail is the fault.DiskTime.HealedTail of generated plans.
const healedDiskTail = 50 * event.Millisecond

// eventsPerNode gives the fault.Header.FaultEvents of generated plans.
const eventsPerNode = 22_000

// expected is the measured length of a default-size run. It is used only to spread faults over the run.
var expected = fault.Expected{Events: 8000, Writes: 220, Replies: 420, Messages: 1500}

// expectedCluster is the same for a cluster run, summed over all brokers.
var expectedCluster = fault.Expected{Events: 8000, Writes: 60, Replies: 100, Messages: 300}

// Generate returns the plan for a seed. If profile is empty, the seed selects a single-broker profile. An unknown
// profile is an error. A plan with an operator needs Options.Scenarios.
func Generate(seed uint64, profile string) (*fault.Plan, error) {
	p, ok := fault.ProfileOf(seed, profile)
	if !ok {
		return nil, fmt.Errorf("unknown profile %q: use one of these:\n%s", profile, fault.DescribeProfiles())
	}
	if p.Name == fault.Large {
		return GenerateLarge(seed, fault.DrawLargeSize(seed)), nil
	}
	if p.Name == fault.Aged {
		plan := fault.NewAgedPlan(seed)
		workload.AddBursts(plan)
		return plan, nil
	}
	if p.Name == fault.Dense {
		plan, work := fault.NewDensePlan(seed)
		plan.Header.Disk.HealedTail = healedDiskTail
		workload.AddDenseClients(plan, work)
		return plan, nil
	}
	plan := &fault.Plan{Header: fault.NewHeader(seed, p)}
	size, want := workload.DefaultSize, expected
	if plan.Header.NodeCount() > 1 {
		size, want = workload.ClusterSize, expectedCluster
	}
	if p.Groups || p.Transactions || p.Share || p.Erratic || p.Streams {
		want.Events *= 2
	}
	if p.ByProgress && plan.Header.NodeCount() > 1 { // The first batches are acknowledged without faults.
		size.Produce += size.Produce * 2 / 5
	}
	if p.ByProgress { // The triggers count from a later point.
		want.Writes, want.Replies, want.Messages = want.Writes/2, want.Replies/2, want.Messages/2
	}
	if p.Name == fault.Planned {
		size.Produce *= 8
	}
	plan.Ops = workload.Generate(&plan.Header, size)
	if p.Enabled(seed, fault.Boundary) {
		workload.ApplyBoundaries(&plan.Header, plan.Ops)
	}
	if p.Policies {
		fault.DrawPolicies(&plan.Header)
		workload.AddOversizedBatches(&plan.Header, plan.Ops)
	}
	if p.Tiered {
		fault.DrawTiering(&plan.Header)
		workload.AddTierToggles(plan)
	}
	plan.Faults = fault.Faults(&plan.Header, p, want)
	if p.Enabled(seed, fault.Churn) {
		workload.SpreadProduces(&plan.Header, plan.Ops)
	}
	if p.Enabled(seed, fault.StaleLeader) {
		workload.ProlongProduces(&plan.Header, plan.Ops)
	}
	if p.Enabled(seed, fault.ReplicaCut) {
		workload.FocusProduces(&plan.Header, plan.Ops)
	}
	if p.Name == fault.Planned {
		workload.UseLeaderAcks(plan)
	}
	workload.AddVariety(plan)
	workload.AddStorageOps(plan)
	if p.LogDirs || p.Upgrade {
		workload.AddOperator(plan)
	}
	addCoordinatedClients(plan, p.Features)
	if plan.Header.ACLs {
		workload.AddGrants(plan)
	}
	if p.Trash {
		workload.AddUndeleter(plan)
	}
	workload.FitPools(plan)
	if p.Healing {
		fault.DrawHealing(&plan.Header, &p)
	}
	plan.Header.Disk.HealedTail = healedDiskTail
	if !p.Unscripted {
		fault.DrawOutage(&plan.Header)
	}
	fault.DrawBudgets(&plan.Header, &p)
	fault.DrawValidation(&plan.Header, &p)
	plan.Header.Label = fault.Label(&plan.Header, plan.Faults)
	if p.Mirrored {
		plan.AddMirror()
	}
	if p.ByProgress {
		plan.TimeFaultsByProgress(size.Produce)
		plan.ShortenOutages()
		plan.Header.FaultEvents = uint64(max(chaosEvents, eventsPerNode*plan.Header.NodeCount()))
		workload.PaceProduces(plan)
	}
	fault.DrawOperator(plan, &p)
	if p.Name == fault.Mixed {
		shorten(plan, &p)
		fault.DrawSmallDisk(&plan.Header)
		fault.DrawReaders(&plan.Header)
		fault.DrawRest(plan)
	}
	return plan, nil
}

// shorten makes a plan spend its time on either its faults or its scripted scenarios
// (docs/internals/design/simulator.md#what-a-seed-contains).
func shorten(plan *fault.Plan, p *fault.Profile) {
	h := &plan.Header
	h.DropsLateOps, h.PowerCutsOneIn = true, 4
	percent := uint64(75)
	switch {
	case h.Operator != nil && !p.Unscripted: // It moves replicas, leaders and votes only while the faults last.
		percent = 100
	case plan.IsScripted():
		percent = 45
	}
	h.FaultEvents = cmp.Or(h.FaultEvents, chaosEvents) * percent / 100
	for i := range plan.Faults { // A shorter run acknowledges fewer batches, so its faults wait for fewer.
		on := &plan.Faults[i].On
		on.AfterAcks -= max(0, on.AfterAcks-fault.LoadedAcks) * 2 / 3
	}
}

// addCoordinatedClients adds the members of groups to plan, and aims its faults at the coordinators of one kind of
// client.
func addCoordinatedClients(plan *fault.Plan, f fault.Features) {
	var targets []func()
	aimAt := func(members []int) { targets = append(targets, func() { plan.AimAtGroups(members) }) }
	if f.Share {
		aimAt(workload.AddShareConsumers(plan))
	}
	if f.Transactions {
		targets = append(targets, plan.AimAtTransactions)
	}
	if f.Groups {
		aimAt(workload.AddMembers(plan))
	}
	if f.Groups && f.Transactions {
		aimAt(workload.AddProcessors(plan))
	}
	if f.Erratic {
		aimAt(workload.AddErraticClients(plan))
	}
	if f.Streams {
		aimAt(workload.AddStreamsMembers(plan))
	}
	if len(targets) > 0 {
		fault.Pick(fault.KnobFaultTarget.Rand(plan.Header.Seed).Seq(), targets...)()
	}
}

// GenerateLarge returns the plan of the profile fault.Large for a seed, with a cluster of the given size.
func GenerateLarge(seed uint64, size fault.LargeSize) *fault.Plan {
	plan, bursts := fault.NewLargePlan(seed, size)
	plan.Ops = workload.GenerateLarge(&plan.Header, size.Partitions, bursts)
	return plan
}
