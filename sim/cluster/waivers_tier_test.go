package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestWaiveUnsavedProducers_CoversOnlyARestartedLeader(t *testing.T) {
	const uploaded = 36
	tp := event.TP{Topic: event.UUID{2}}
	shared := &ledger.Batch{Next: 10}
	own := ledger.Path{shared, {Base: 10, Next: uploaded}}
	other := ledger.Path{shared, {Base: 10, Next: uploaded}}
	for _, tt := range []struct {
		name         string
		role         replica.Role
		end          int64
		replacedFrom int64
		manifestEnd  int64
		uploader     ledger.Path
		saved        int64
		want         bool
	}{
		{"restarted leader", replica.Leader, uploaded, uploaded, uploaded - 1, own, uploaded - 1, true},
		{"complete manifest", replica.Leader, uploaded, uploaded, uploaded, own, uploaded, false},
		{"manifest of another branch", replica.Leader, uploaded, shared.Next, uploaded, other, shared.Next, true},
		{"follower", replica.Follower, uploaded, uploaded, 0, own, 0, false},
		{"leader with records", replica.Leader, uploaded + 1, uploaded, 0, own, 0, false},
		{"only later records replaced", replica.Leader, uploaded, uploaded + 1, 0, own, 0, false},
	} {
		cl := &Cluster{}
		cl.waive(waiver.UncleanElection, waiver.Of(waiver.Records).In(tp).Offsets(tt.replacedFrom, waiver.Unbounded))
		r := &ledger.Replica{Partition: &ledger.Partition{TP: tp, Branches: []*ledger.Branch{{Committed: tt.uploader}}}}
		r.Path = own
		r.Progress = ledger.Progress{Role: tt.role, Start: uploaded, End: tt.end}
		r.Tier.End = uploaded
		r.Limits.Tier.Enabled = true
		manifest := &tier.Manifest{Start: tt.manifestEnd}
		cl.store.objects = map[string][]byte{tier.ManifestKey(tp, event.ObjectID{}): manifest.Encode()}
		lost := waiver.Of(waiver.Producers).In(tp)

		cl.waiveUnsavedProducers(ledger.Change{Replica: r})
		if cl.waivers.Covers(lost) {
			t.Errorf("%s: producers are waived although the log was only trimmed", tt.name)
		}

		cl.waiveUnsavedProducers(ledger.Change{Replica: r, NewLog: true})
		if got := cl.waivers.Covers(lost.Offsets(0, uploaded)); got != tt.want {
			t.Errorf("%s: waived is %t for the unsaved batches, want %t", tt.name, got, tt.want)
		}
		if cl.waivers.Covers(lost.Offsets(0, tt.saved)) || cl.waivers.Covers(lost.Offsets(uploaded, waiver.Unbounded)) {
			t.Errorf("%s: saved or later batches are waived", tt.name)
		}
	}
}
