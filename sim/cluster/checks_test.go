package cluster

import (
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestChecks_CountEachAnswer(t *testing.T) {
	cl := New(Config{})
	damage := waiver.Of(waiver.Damage)
	cl.waive(waiver.Damaged, damage)
	cl.Count(property.LostRecord, property.NoGaps, property.BytesRead)
	cl.Report(property.LostRecord, "waived", damage)
	cl.Report(property.BytesRead, "not waived", waiver.Of(waiver.Clock))
	cl.Skips(property.Erasure, damage)
	cl.Skips(property.NoGaps, waiver.Of(waiver.Clock))
	cl.Exempt(property.Erasure, "reason")
	cl.Exempt(property.Erasure, "reason")

	got := cl.Close().Checks
	for name, want := range map[property.Name]Check{
		property.NoGaps:     {Cases: 1},
		property.BytesRead:  {Cases: 1, Violated: true},
		property.LostRecord: {Exemptions: []string{"damaged"}},
		property.Erasure:    {Exemptions: []string{"damaged", "reason"}},
	} {
		if !reflect.DeepEqual(got[name], &want) {
			t.Errorf("%s: got %+v, want %+v", name, got[name], want)
		}
	}
}
