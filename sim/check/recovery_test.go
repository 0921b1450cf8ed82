package check

import (
	"maps"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// After any crash, the disk copies recover to readable logs, and checking them does not affect the run.
func TestRecovery_ReadsLogsWithoutAffectingRun(t *testing.T) {
	p := plan(t, 3, "crash")
	r := recoveryChecker{wallMs: p.Header.WallMs}
	boots, batches := 0, 0
	checked, _ := RunUnchecked(p, cluster.Hooks{OnBoot: func(cl *cluster.Cluster, node int) {
		before := cl.Disk(node).DigestOf(event.File{})
		c, f := r.check(cl, node)
		if f != (violation{}) {
			t.Fatal(f)
		}
		if cl.Disk(node).DigestOf(event.File{}) != before {
			t.Fatal("the checker modified the node's disk")
		}
		boots++
		for i := range c.logs {
			batches += len(c.logs[i].batches)
		}
	}})
	if plain, _ := RunUnchecked(p, cluster.Hooks{}); checked != plain {
		t.Fatalf("got digest %016x, want %016x as without the checker", checked, plain)
	}
	if boots < 3 || batches == 0 {
		t.Fatalf("got %d boots and %d batches, want at least 3 and 1", boots, batches)
	}
}

// A coordinator that finds a prepared transaction appends its markers, which are not a result of recovery.
func TestContentRead_OmitsBatchesAppendedAfterRecovery(t *testing.T) {
	grown := 0
	onBoot := func(cl *cluster.Cluster, node int) {
		run := newTrial(cl.Disk(node).Clone(), cl.TrialConfig(node, 1), cl.WallMs(), 0)
		if !run.start(-1) {
			return
		}
		recovered := run.logEnds()
		noticed := false // by a trial whose broker had become ready only now
		for until := run.now + 10*event.Millisecond; run.running() && run.now < until; {
			run.advance()
			late := trial{broker: run.broker}
			late.checkNothingAppended()
			noticed = noticed || !late.running()
		}
		if !maps.Equal(run.logEnds(), recovered) && !noticed {
			t.Error("got no violation from checkNothingAppended while a log grew, want one")
		}
		var c content
		c.read(run)
		ends := run.logEnds()
		for _, l := range c.logs {
			want := recovered[l.tp]
			if ends[l.tp] == want || l.code != event.CodeNone {
				continue
			}
			grown++
			if l.end != want || l.readableEnd() > want {
				t.Errorf("%s: got the end %d and batches up to %d, want the recovered end %d",
					l.label(), l.end, l.readableEnd(), want)
			}
		}
	}
	const first, seeds = 119000169, 1000
	for seed := uint64(first); grown == 0 && seed < first+seeds; seed++ {
		p := plan(t, seed, "mixed")
		if h := &p.Header; h.NodeCount() == 1 && h.Tier == nil && h.Transactions != nil {
			RunUnchecked(p, cluster.Hooks{OnBoot: onBoot})
		}
	}
	if grown == 0 {
		t.Fatal("got no log that grew after recovery, want at least one")
	}
}

// atLastBoot calls f at the boot after the clean shutdown of a fault-free run, when all data is on disk.
func atLastBoot(t *testing.T, f func(cl *cluster.Cluster, b *recoveryHarness)) {
	t.Helper()
	boots := 0
	RunUnchecked(plan(t, 1, "calm"), cluster.Hooks{OnBoot: func(cl *cluster.Cluster, node int) {
		boots++
		if boots == 2 {
			f(cl, &recoveryHarness{
				disk: cl.Disk(node), config: func(seed uint64) broker.Config { return cl.TrialConfig(node, seed) },
				seed:   1,
				report: reporterOf(cl), ledger: cl.Ledger(),
			})
		}
	}})
	if boots != 2 {
		t.Fatalf("got %d boots in a fault-free run, want 2", boots)
	}
}

// The test makes recoveries differ by changing the node ID after the first one.
func TestRecovery_DetectsDifference(t *testing.T) {
	atLastBoot(t, func(_ *cluster.Cluster, b *recoveryHarness) {
		good := b.config
		b.config = func(seed uint64) broker.Config {
			c := good(seed)
			if b.trials > 1 {
				c.Node = 9
			}
			return c
		}
		if _, f := b.check(); f.Property != property.RepeatableRecovery || !strings.Contains(f.Text,
			"belongs to broker 0") {
			t.Errorf("%v", f)
		}
	})
}

func TestRecovery_SurvivesInterruption(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates many runs")
	atLastBoot(t, func(_ *cluster.Cluster, b *recoveryHarness) {
		for seed := range uint64(20) {
			b.seed, b.trials = seed, 0
			if _, f := b.check(); f != (violation{}) {
				t.Errorf("seed %d: %v", seed, f)
			}
		}
	})
}

// Damage and halts are violations unless an injected fault explains them.
func TestRecovery_DetectsUnexplainedDamage(t *testing.T) {
	damaged := with(contentOf(), func(l *logContent) { l.tp, l.code = testTP, event.CodeKafkaStorageError })
	anything, other := waiver.Of(waiver.Damage|waiver.Halt), waiver.Of(waiver.Damage).In(event.TP{Partition: 1})
	for c, want := range map[*content]property.Name{
		damaged: property.LostRecord, {halted: "lost: x"}: property.UnexpectedHalt, {}: "",
	} {
		for scope, want := range map[waiver.Scope]property.Name{{}: want, other: want, anything: ""} {
			var f violation
			b := &recoveryHarness{report: recordFirst(&f, scope), ledger: new(ledger.Ledger)}
			b.evaluate("it", c, violation{}, "")
			if f.Property != want {
				t.Errorf("with a waiver for %+v: want violation %q, got %v", scope, want, f)
			}
		}
	}
	b := &recoveryHarness{report: recordFirst(new(violation), anything)}
	if f := b.evaluate("it", damaged, violation{Property: "J-1", Text: "x"}, ""); f.Property != "J-1" {
		t.Error(f)
	}
}

func TestViolationFromPanic(t *testing.T) {
	want := violation{Property: property.Assertion("J-4"), Text: "J-4: two writes"}
	if f := violationFromPanic(invariant.Violation{Text: "J-4: two writes"}); f != want {
		t.Error(f)
	}
	if f := violationFromPanic("index out of range"); f.Property != property.Panic {
		t.Error(f)
	}
}

func TestDiffContentAndBounds(t *testing.T) {
	a, b, c := batch(-1, -1, "a"), batch(-1, -1, "b"), batch(-1, -1, "c")
	damaged := with(contentOf(a, b), func(l *logContent) { l.code = event.CodeKafkaStorageError })
	truncated := with(contentOf(a, b), func(l *logContent) { l.batches = l.batches[:1] })
	for i, other := range []*content{contentOf(a), contentOf(a, c), {}, {halted: "lost: x"}, damaged, truncated} {
		if diffContent(contentOf(a, b), other) == "" || diffContent(other, contentOf(a, b)) == "" {
			t.Errorf("case %d: got no difference, want one", i)
		}
	}
	if d := diffContent(&content{halted: "lost: x"}, &content{halted: "lost: y"}); d != "" {
		t.Error(d)
	}
	for _, tt := range []struct {
		prev, got string
		want      bool
	}{
		{"lost: the data in shard-1 cannot be used: x", "refused: the data in shard-1 cannot be used: x", true},
		{"lost: the data in shard-1 cannot be used: x", "refused: the data in shard-2 cannot be used: x", false},
		{"lost: the data in shard-1 cannot be used: x", "refused: x", true},
		{"lost: the data in shard-1 cannot be used: x", "", true},
	} {
		if haltsDiffer(tt.prev, tt.got) != tt.want || haltsDiffer(tt.got, tt.prev) != tt.want {
			t.Errorf("wrong result for haltsDiffer(%q, %q) or its reverse", tt.prev, tt.got)
		}
	}
	cutAt := func(n int, batches ...record.Batch) *content {
		return with(contentOf(batches...), func(l *logContent) {
			l.code, l.batches = event.CodeKafkaStorageError, l.batches[:n]
		})
	}
	torn := func(batches ...record.Batch) *content {
		c := contentOf(batches...)
		c.torn = true
		return c
	}
	for i, tt := range []struct {
		lower, got, upper *content
		want              bool
	}{
		{contentOf(a), contentOf(a), contentOf(a, b), true},
		{contentOf(a), contentOf(a, b), contentOf(a, b), true},
		{&content{}, contentOf(a), contentOf(a, b), true},
		{&content{}, &content{}, contentOf(a), true},
		{contentOf(a), &content{}, &content{}, true}, // the deletion was not yet durable
		{contentOf(a), contentOf(a), &content{}, true},
		{contentOf(a), &content{}, contentOf(a), false},
		{contentOf(a, b), contentOf(a), contentOf(a, b), false},
		{contentOf(a), contentOf(a, b), contentOf(a), false},
		{contentOf(a), contentOf(a, c), contentOf(a, b), false},
		{&content{}, contentOf(a), &content{}, false},
		{contentOf(a), &content{halted: "lost: x"}, contentOf(a), false},
		{damaged, contentOf(a), contentOf(a, b), true}, // the repair was not yet durable
		{damaged, damaged, contentOf(a, b), true},
		{contentOf(a), contentOf(a, b), damaged, true}, // repaired by replay from the older checkpoint
		{contentOf(a), damaged, damaged, true},         // not repaired
		{contentOf(a), damaged, contentOf(a, b), false},
		{damaged, contentOf(a, c), contentOf(a, b), false},
		{contentOf(a, b), cutAt(1, a, b), cutAt(1, a, b), true},  // both are damaged after a
		{contentOf(a, b), cutAt(0, a, b), cutAt(1, a, b), false}, // a is intact but missing
		{cutAt(1, a, b), cutAt(0, a, b), contentOf(a, b), false},
		{contentOf(a, b), cutAt(1, c, b), cutAt(1, a, b), false}, // wrong batch before the damage
		{contentOf(a), contentOf(a, b), torn(a), true},           // two torn writes add up to an intact batch
		{contentOf(a), contentOf(c, b), torn(a), false},
		{contentOf(a, b), contentOf(a), torn(a), false},
	} {
		if d := diffBounds(tt.lower, tt.got, tt.upper); (d == "") != tt.want {
			t.Errorf("%d: %q", i, d)
		}
	}
}

func TestWithRepairsOf_AcceptsOnlyAWholeLog(t *testing.T) {
	a, b, c := batch(-1, -1, "a"), batch(-1, -1, "b"), batch(-1, -1, "c")
	damaged := with(contentOf(a, b), func(l *logContent) {
		l.code, l.batches, l.recovered = event.CodeKafkaStorageError, l.batches[:1], l.end
	})
	for name, tt := range map[string]struct {
		later *content
		want  bool
	}{
		"whole":         {contentOf(a, b), true},
		"shorter":       {contentOf(a), false},
		"other records": {contentOf(c, b), false},
		"a gap":         {with(contentOf(a, b), func(l *logContent) { l.batches = l.batches[:1] }), false},
	} {
		repaired, _ := damaged.withRepairsOf(tt.later)
		if d := diffContent(repaired, tt.later); (d == "") != tt.want {
			t.Errorf("%s: got the difference %q, want none: %t", name, d, tt.want)
		}
	}
}

func TestLogContentDiff_IgnoresOnlyWhenDamageWasFound(t *testing.T) {
	const damaged = event.CodeKafkaStorageError
	foundLate := &logContent{end: 46, code: damaged}
	for name, tt := range map[string]struct {
		other logContent
		equal bool
	}{
		"found early":   {logContent{end: -1, code: damaged}, true},
		"other batches": {logContent{end: -1, code: damaged, batches: []batchID{{}}}, false},
		"other end":     {logContent{end: 45, code: damaged}, false},
		"intact":        {logContent{end: 46}, false},
	} {
		if d := foundLate.diff(&tt.other); (d == "") != tt.equal {
			t.Errorf("%s: got the difference %q, want none: %t", name, d, tt.equal)
		}
	}
}

// With a limit of bulk traffic, a broker defers a trial's fetch. The empty response does not mean that the log ends.
func TestRecovery_RepeatsDeferredFetches(t *testing.T) {
	p := plan(t, 938, "mixed")
	r := recoveryChecker{wallMs: p.Header.WallMs}
	RunUnchecked(p, cluster.Hooks{OnBoot: func(cl *cluster.Cluster, node int) {
		if _, f := r.check(cl, node); f.Property == property.RepeatableRecovery {
			t.Errorf("got %q, want no violation", f.Text)
		}
	}})
}
