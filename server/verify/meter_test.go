package verify

import (
	"testing"
	"time"
)

func newTestMeter() (*results, *meter, func(ms int) time.Time) {
	run := &Run{config: Config{MinOutage: 100 * time.Millisecond}, results: &results{}}
	zero := time.Now()
	return run.results, run.newMeter(Write, "t-0"), func(ms int) time.Time {
		return zero.Add(time.Duration(ms) * time.Millisecond)
	}
}

func TestMeter_FindsOutages(t *testing.T) {
	r, m, at := newTestMeter()
	m.recordAt(at(0), at(5000), true) // the start of the run
	m.recordAt(at(5000), at(5099), true)
	m.errors["earlier"], m.errors["meanwhile"] = at(5500), at(6100)
	m.recordAt(at(6000), at(6010), false) // Quick failures add up to one wait.
	m.recordAt(at(6200), at(6210), false)
	m.recordAt(at(6400), at(6410), true)
	m.recordAt(at(6020), at(6450), true) // A pipelined write waits longer, but adds no outage.
	m.recordAt(at(7000), at(7010), false)
	m.close(at(7200))
	got := r.snapshot()
	if len(got.Outages) != 2 || got.LongestWriteWait != 430 || got.Operations[0].Unavailable != 610 {
		t.Fatalf("%+v", got)
	}
	if o := got.Outages[0]; !o.From.Equal(at(6000)) || o.Length != 410 || o.ErrorText() != "meanwhile" {
		t.Errorf("first outage: %+v", o)
	}
	if o := got.Outages[1]; o.Length != 200 || !o.Unfinished {
		t.Errorf("last outage: %+v", o)
	}
}

func TestResults_KeepTheLongestOutages(t *testing.T) {
	r, m, at := newTestMeter()
	m.recordAt(at(0), at(0), true)
	m.recordAt(at(0), at(900), true)
	for i := 1; i < 3*maxOutages; i++ {
		m.recordAt(at(1000*i), at(1000*i+200), true)
		r.addAnomaly(Anomaly{})
		r.addUnknown("reason %d", i)
	}
	got := r.snapshot()
	if len(got.Outages) != maxOutages || got.Outages[0].Length != 900 || got.Totals.Outages != 3*maxOutages ||
		len(got.Anomalies) != maxAnomalies || len(got.Unknown) != maxTexts {
		t.Errorf("%d outages, %d anomalies, %d reasons, %+v", len(got.Outages), len(got.Anomalies), len(got.Unknown),
			got.Totals)
	}
}
