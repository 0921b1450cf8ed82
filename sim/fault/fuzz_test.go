package fault

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzPlan fuzzes the plan decoder, since plans are edited by hand.
func FuzzPlan(f *testing.F) {
	write := func(p *Plan) []byte {
		var b bytes.Buffer
		if err := Write(&b, p); err != nil {
			f.Fatal(err)
		}
		return b.Bytes()
	}
	p := generate(7, "all-faults")
	p.Verdict = &Verdict{Verdict: "ok", Stale: []int{1}}
	p.Ops, p.Faults = []Op{{Do: "fetch", Pause: 5}}, p.Faults[:min(len(p.Faults), 3)]
	f.Add(write(p))
	plans := fuzz.Decoder[*Plan]{
		Decode: func(p []byte) (*Plan, error) { return Read(bytes.NewReader(p)) },
		Encode: write,
		Memory: fuzz.Memory{PerByte: 1024}, // each line is decoded three times to detect unknown fields
	}
	f.Fuzz(func(t *testing.T, p []byte) { plans.Check(t, p) })
}
