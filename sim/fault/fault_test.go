package fault

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

func generate(seed uint64, name string) *Plan { // the plan of a seed, without operations
	profile, _ := ProfileOf(seed, name)
	p := &Plan{Header: NewHeader(seed, profile)}
	p.Faults = Faults(&p.Header, profile, Expected{Events: 4000, Writes: 200, Replies: 400})
	p.Header.Label = Label(&p.Header, p.Faults)
	return p
}

func TestPlan_ReadInvertsWrite(t *testing.T) {
	for seed := range uint64(100) {
		p := generate(seed, "")
		p.Ops = []Op{{Client: 1, Do: "produce", Topic: 2, Acks: -1, Records: 3}, {
			Do: "fetch", Pause: event.Millisecond,
		}}
		p.Verdict = &Verdict{Verdict: "FAIL", Checker: property.LostRecord, Event: 17, Stale: []int{3}}
		var b bytes.Buffer
		if err := Write(&b, p); err != nil {
			t.Fatal(err)
		}
		text := b.String()
		got, err := Read(&b)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if !reflect.DeepEqual(got, p) {
			t.Fatalf("seed %d: got %+v, want %+v", seed, got, p)
		}
	}
}

func TestRead_RejectsInvalidPlans(t *testing.T) {
	for _, text := range []string{
		"", `{"line":"header","format":1}`, `{"line":"header","format":2,"colour":1}`, `{"line":"poem"}`, `{`,
		`{"line":"header","format":2}` + "\n" + `{"line":"fault","in_flight":"most"}`,
	} {
		if _, err := Read(strings.NewReader(text)); err == nil {
			t.Errorf("Read(%q) succeeded, want an error", text)
		}
	}
}

// Each family has its own random stream, so its faults do not depend on which others are enabled.
func TestFaults_FamiliesAreIndependent(t *testing.T) {
	only := func(all []Fault, f Family) (out []Fault) {
		for _, x := range all {
			if x.Family == f {
				out = append(out, x)
			}
		}
		return out
	}
	on := func(families ...Family) (p Profile) {
		for _, f := range families {
			p.Families = append(p.Families, Chance{f, 1, 1})
		}
		return p
	}
	want := Expected{Events: 4000, Writes: 200, Replies: 400}
	var every []Family
	for i := range families {
		if families[i].draw != nil {
			every = append([]Family{families[i].family}, every...)
		}
	}
	for seed := range uint64(50) {
		h := &Header{Seed: seed, Nodes: 3, Racks: 2, Clients: make([]Client, 4)}
		all := Faults(h, on(every...), want)
		for _, f := range every {
			alone := Faults(h, on(f), want)
			if len(alone) == 0 || !reflect.DeepEqual(only(all, f), alone) {
				t.Fatalf("seed %d: faults of family %s are missing or depend on other families", seed, f)
			}
		}
	}
}

func TestFaults_IdsAreUniqueAndReferToEarlierOnes(t *testing.T) {
	for seed := range uint64(200) {
		seen := map[int]bool{}
		for _, f := range generate(seed, "").Faults {
			if seen[f.ID] || f.On.After != 0 && !seen[f.On.After] || f.On.Nth < 1 {
				t.Fatalf("seed %d: duplicate ID or invalid trigger: %+v", seed, f)
			}
			seen[f.ID] = true
		}
	}
}

func TestProfiles(t *testing.T) {
	if p := generate(3, "calm"); len(p.Faults) != 0 || p.Header.Label != LabelSurvive {
		t.Errorf("profile calm: got faults %+v, want none", p.Faults)
	}
	if p := generate(3, "corruption"); p.Header.Label != LabelDetect {
		t.Error("profile corruption is not labeled detect")
	}
	if _, ok := ProfileOf(1, "weather"); ok {
		t.Error("ProfileOf accepted an unknown name")
	}
	seen := map[string]int{}
	for seed := range uint64(1000) {
		one, _ := ProfileOf(seed, AnySingle)
		several, _ := ProfileOf(seed, AnyCluster)
		if one.Cluster || !several.Cluster {
			t.Fatalf("seed %d: got profiles %s and %s, want a single-broker and a cluster profile",
				seed, one.Name, several.Name)
		}
		seen[one.Name]++
		seen[several.Name]++
	}
	for _, name := range Profiles() {
		if p, _ := ProfileOf(1, name); p.Name == name && p.Weight > 0 && seen[name] < 10 {
			t.Errorf("profile %s was picked for %d of 1000 seeds, want at least 10", name, seen[name])
		}
	}
}

func TestMixed_EnablesEveryFamily(t *testing.T) {
	runs := map[Family]int{}
	for seed := range uint64(2000) {
		p, _ := ProfileOf(seed, Mixed)
		for _, f := range families {
			if p.Enabled(seed, f.family) {
				runs[f.family]++
			}
		}
	}
	for _, f := range families {
		if runs[f.family] < 10 {
			t.Errorf("family %s is enabled for %d of 2000 seeds, want at least 10", f.family, runs[f.family])
		}
	}
}

func TestTier_AlwaysHasTieredTopic(t *testing.T) {
	for seed := range uint64(200) {
		h := &generate(seed, []string{Tier, TierCluster}[seed%2]).Header
		DrawTiering(h)
		if h.Topics[0].Tiered == nil {
			t.Errorf("seed %d: the first topic is not tiered: %+v", seed, h.Topics)
		}
	}
}

// Whether a family is enabled does not depend on the profile's other families.
func TestProfile_EnablesFamiliesIndependently(t *testing.T) {
	few := Profile{Families: []Chance{{Clock, 1, 2}}}
	many := Profile{Families: []Chance{{Crash, 1, 2}, {Net, 1, 3}, {Clock, 1, 2}}}
	on, apart := 0, 0
	for seed := range uint64(1000) {
		if few.Enabled(seed, Clock) != many.Enabled(seed, Clock) {
			t.Fatalf("seed %d: other families changed whether Clock is enabled", seed)
		}
		if many.Enabled(seed, Clock) {
			on++
		}
		if many.Enabled(seed, Clock) != many.Enabled(seed, Crash) {
			apart++
		}
	}
	if on < 400 || on > 600 || apart < 400 || apart > 600 || few.Enabled(1, Crash) {
		t.Fatal(on, apart)
	}
}

func TestScheduler_FiresOnceAtNthOccurrence(t *testing.T) {
	faults := []Fault{
		{ID: 1, Do: DoKill, On: Trigger{Point: AtSubmitted, Op: DurableWrite, Nth: 3}},
		{ID: 2, Do: DoPowerLoss, On: Trigger{Point: AtSubmitted, Nth: 2, After: 1}},
		{ID: 3, Do: DoReset, On: Trigger{Point: AtReply, Client: 2, ByClient: true, Nth: 1}},
		{ID: 4, Do: DoPowerLoss, On: Trigger{Point: AtBoot, Nth: 9, Event: 100}},
		{ID: 5, Do: DoPowerLoss, On: Trigger{Point: AtBoot, Nth: 9}},
	}
	faults = append(faults, Fault{ID: 6, Do: DoPowerLoss, On: Trigger{Point: AtSubmitted, Op: DirectWrite, Nth: 1}})
	w := NewScheduler(faults)
	write := Occurrence{Point: AtSubmitted, Op: event.OpWriteFile, Durable: true}
	for i, step := range []struct {
		p    Occurrence
		want int
	}{
		{write, 0},
		{Occurrence{Point: AtSubmitted, Op: event.OpWriteFile}, 0},
		{Occurrence{Point: AtCompleted, Op: event.OpWriteFile, Durable: true}, 0},
		{Occurrence{Point: AtSubmitted, Op: event.OpWriteFile, Durable: true, Node: 1}, 0},
		{write, 0},
		{write, 1},
		{write, 0},
		{Occurrence{Point: AtReply, Client: 1}, 0},
		{Occurrence{Point: AtReply, Client: 2}, 3},
		{Occurrence{Point: AtReply, Client: 2}, 0},
		{Occurrence{Point: AtSubmitted, Op: event.OpSyncFs}, 2},
		{Occurrence{Point: AtReply, Event: 100}, 0},
		{Occurrence{Point: AtEvent, Event: 101}, 4},
		{Occurrence{Point: AtEvent, Event: 102}, 0},
		{Occurrence{Point: AtSubmitted, Op: event.OpWriteFile, Segment: true}, 0},
		{Occurrence{Point: AtSubmitted, Op: event.OpWriteFile, Segment: true, Durable: true}, 6},
	} {
		got := 0
		if f := w.Observe(&step.p); f != nil {
			got = f.ID
		}
		if got != step.want {
			t.Fatalf("step %d: got fault %d, want %d", i, got, step.want)
		}
	}
	if stale := w.Stale(); !reflect.DeepEqual(stale, []int{5}) {
		t.Fatalf("got stale %v, want [5]", stale)
	}
}

func TestRand_IsKeyed(t *testing.T) {
	a := NewRand(1, StreamCrash, 2)
	if a.At(5) != NewRand(1, StreamCrash, 2).At(5) || a.At(5) == NewRand(1, StreamNetFault, 2).At(5) ||
		a.At(5) == a.At(6) {
		t.Fatal("want equal values for equal keys and different values for different keys")
	}
	s := a.Seq()
	counts := map[int]int{}
	for range 1000 {
		v := s.LogBetween(1, 1000)
		if v < 1 || v > 1000 {
			t.Fatal(v)
		}
		switch {
		case v < 10:
			counts[0]++
		case v < 100:
			counts[1]++
		default:
			counts[2]++
		}
	}
	if counts[0] < 200 || counts[1] < 200 || counts[2] < 200 {
		t.Fatalf("got counts %v per order of magnitude, want at least 200 each", counts)
	}
}

func TestScheduler_WaitsForAcknowledgements(t *testing.T) {
	s := NewScheduler([]Fault{
		{ID: 1, Do: DoKill, On: Trigger{Point: AtEvent, Nth: 2, AfterAcks: 1}},
		{ID: 2, Do: DoKill, On: Trigger{Point: AtBoot, Nth: 1, Event: 5, AfterAcks: 2}},
	})
	var firedAt []uint64
	for number := uint64(1); number < 40; number++ {
		if s.Observe(&Occurrence{Point: AtEvent, Event: number}) != nil {
			firedAt = append(firedAt, number)
		}
		if number%10 == 0 {
			s.CountAck(number)
		}
	}
	if want := []uint64{12, 25}; !slices.Equal(firedAt, want) {
		t.Errorf("the faults fired at events %v, want %v", firedAt, want)
	}
}
