package world

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

func TestValidate_AcceptsGeneratedPlans(t *testing.T) {
	testsize.Require(t, testsize.CI, "generates plans of every profile")
	for _, profile := range fault.Profiles() {
		for seed := range seedCount(100) {
			p, _ := Generate(seed, profile)
			if err := Validate(p); err != nil {
				t.Fatalf("profile %s, seed %d: %v", profile, seed, err)
			}
		}
	}
}

func TestRun_RejectsMistakes(t *testing.T) {
	for want, edit := range map[string]func(*fault.Plan){
		`fault 1: unknown action "crash"`:            func(p *fault.Plan) { p.Faults[0].Do = "crash" },
		`unknown trigger role "ledaer"`:              func(p *fault.Plan) { p.Faults[0].On.Role = "ledaer" },
		`unknown trigger point "evnt"`:               func(p *fault.Plan) { p.Faults[0].On.Point = "evnt" },
		`unknown trigger op "wrte"`:                  func(p *fault.Plan) { p.Faults[0].On.Op = "wrte" },
		`needs the trigger point "boot"`:             func(p *fault.Plan) { p.Faults[0].Do = fault.DoWipe },
		`separates no brokers`:                       func(p *fault.Plan) { p.Faults[0].Do = fault.DoPartition },
		`unknown trigger probe`:                      func(p *fault.Plan) { p.Faults[0].On.Probe = "store/trmi" },
		`producer in_flight is 0`:                    func(p *fault.Plan) { p.Header.Clients[0].InFlight = 0 },
		`index_interval is 0`:                        func(p *fault.Plan) { p.Header.Store.IndexInterval = 0 },
		`topic "a b"`:                                func(p *fault.Plan) { p.Header.Topics[0].Name = "a b" },
		`same ID`:                                    func(p *fault.Plan) { p.Faults = append(p.Faults, p.Faults[0]) },
		`on.partition is -1`:                         func(p *fault.Plan) { p.Faults[0].On.Partition = -1 },
		`clients.in_flight is -1`:                    func(p *fault.Plan) { p.Header.Clients[0].InFlight = -1 },
		`store.seal_after_ns is 4611686018427387904`: func(p *fault.Plan) { p.Header.Store.SealAfter = 1 << 62 },
		`broker configuration`:                       func(p *fault.Plan) { p.Header.Store.MaxChunks = 1 },
		`trigger node is 3`:                          func(p *fault.Plan) { p.Faults[0].On.Node = 3 },
		`unknown producer operation "prodce"`:        func(p *fault.Plan) { p.Ops[0].Do = "prodce" },
		`unknown consumer operation "produce"`:       func(p *fault.Plan) { p.Ops[0].Client = 1 },
		`operation 1: client is 9`:                   func(p *fault.Plan) { p.Ops[0].Client = 9 },
		`operation 1: topic is 1`:                    func(p *fault.Plan) { p.Ops[0].Topic = 1 },
		`header: unknown client role "consume"`:      func(p *fault.Plan) { p.Header.Clients[1].Role = "consume" },
	} {
		p := fault.Cluster(3)
		p.Ops = []fault.Op{{Do: "produce", Acks: -1, Records: 1}}
		p.AddFaults(fault.Fault{Do: fault.DoKill, On: fault.Trigger{Point: fault.AtEvent}})
		edit(p)
		if r := Run(p, Options{}); r.Checker != property.InvalidPlan || !strings.Contains(r.Text, want) {
			t.Errorf("got %s %q, want %s", r.Checker, r.Text, want)
		}
	}
}

func TestRun_ReportsFaultsWithoutEffectAsStale(t *testing.T) {
	// At the first boot of a single broker, there is nothing to damage and no replica to recover from.
	for _, do := range []string{
		fault.DoWipe, fault.DoSwap, fault.DoBitFlip, fault.DoTruncate, fault.DoBackup, fault.DoRestore, fault.DoReset,
	} {
		p := fault.Cluster(1)
		p.AddFaults(fault.Fault{Do: do, On: fault.Trigger{Point: fault.AtBoot}})
		r := Run(p, Options{Hooks: cluster.Hooks{OnFault: func(*cluster.Cluster, int,
			*fault.Fault) {
			t.Errorf("OnFault for %s", do)
		}}})
		if r.Verdict != VerdictOK || r.Faults != 0 || len(r.Injected) != 0 || len(r.Stale) != 1 {
			t.Errorf("%s: %s %s, injected %v, stale %v", do, r.Line(), r.Text, r.Injected, r.Stale)
		}
	}
}
