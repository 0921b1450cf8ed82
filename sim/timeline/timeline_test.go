package timeline

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/world"
)

// The recorder decodes the records of coordinators itself, so this test also notices a change of their formats.
func TestRecorder_DescribesEachFeature(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs a few seeds of each feature")
	for profile, missing := range map[string][]string{
		"transactions": {
			`producer \d+/\d+ \(\S+\) is PrepareCommit in \[\S+-\d`, `the abort marker of producer \d+/\d+ \(`,
			`the offset of \w+-\d is \d+, in a transaction`, `responds to EndTxn \S+ producer=\S+ commit`,
			`coordinator has loaded the records below [1-9]`, `last stable \d+`,
		},
		"groups": {
			`is generation [1-9] with [1-9] members`, `SyncGroup .* assigned \[\w+-\d`, `in epoch \d+, owns \[\w+-\d`,
			`OffsetFetch .*-\d=[1-9]`,
		},
		"share": {
			`acquired \S+ \(delivery 1\)`, `accept \S+: ok`, `the share state of \w+-\d is version \S+ start [1-9]`,
			`coordinator answers the load of`,
		},
		"compaction": {`compacts .* and removes`},
		"tier":       {`uploads \S+\.data`, `remote storage holds \[\d+, [1-9]`, `deletes the objects \d`},
		"calm":       {`denies \w+ to User:`},
	} {
		t.Run(profile, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 30 && len(missing) > 0; seed++ {
				p, err := world.Generate(seed, profile)
				if err != nil {
					t.Fatal(err)
				}
				var r Recorder
				line, err := r.Timeline(recordRun(p, &r), "")
				if err != nil || line.WriteHTML(io.Discard) != nil {
					t.Fatalf("seed %d has no page: %v", seed, err)
				}
				missing = slices.DeleteFunc(missing, func(pattern string) bool {
					matches := regexp.MustCompile(pattern).MatchString
					return slices.ContainsFunc(r.entries, func(e Entry) bool { return matches(e.Text) })
				})
			}
			if len(missing) > 0 {
				t.Errorf("no entry matches %q", missing)
			}
		})
	}
}

func TestFocus_KeepsWhatTheVerdictNames(t *testing.T) {
	const home = "__consumer_offsets-1"
	r := Recorder{coordinators: coordinatorState{homes: map[string]string{"group g": home, "group h": home}}}
	add := func(count int, e Entry) {
		for range count {
			e.Event = uint64(len(r.entries))
			r.entries = append(r.entries, e)
		}
	}
	commit := func(text, group, partition string, offset int64) Entry {
		return Entry{
			Text: text, Kind: KindRecord, Partition: home, Key: groupPrefix + group, about: []string{partition},
			offsets: []span{{offset, offset + 1}},
		}
	}
	add(1, commit("cause", "g", "t-0", 81))
	add(99, commit("other offset", "g", "t-0", 5))
	add(1, commit("named event", "g", "t-0", 6))
	add(1, commit("other group", "h", "t-0", 81))
	add(1, commit("other partition", "g", "t-1", 81))
	add(99, commit("later offset", "g", "t-0", 7))
	add(99, Entry{Text: "final read", Kind: KindClient, Partition: "t-0", final: true})

	f := r.newFocus(&Run{
		Checker: property.ExactlyOnce,
		Text:    "t-0 in group g starts at offset 81 (event 100)",
	}, []string{"t-1", "t-0", home}, "")
	line := Timeline{Entries: slices.DeleteFunc(r.entries, func(e Entry) bool { return !f.shows(&e) })}
	f.prioritize(line.Entries)
	text := line.Text(20)
	for part, want := range map[string]bool{
		"cause": true, "named event": true, "other group": false, "other partition": false, "final read": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("want %q shown: %t, in:\n%s", part, want, text)
		}
	}
	if !slices.Equal(f.related, []string{home}) {
		t.Errorf("the related partitions are %v, want %s", f.related, home)
	}
}

func TestFocus_StallShowsTheController(t *testing.T) {
	step := Entry{Text: "is Ongoing", Kind: KindRecord, Partition: "t-0"}
	line := Timeline{Entries: []Entry{{Text: controllerElected, Kind: KindCluster}}}
	line.Entries = append(line.Entries, slices.Repeat([]Entry{step}, 99)...)
	f := new(Recorder).newFocus(&Run{
		Checker: property.BoundedStall, Text: "the transaction needs t-0",
	}, []string{"t-0"}, "")
	f.prioritize(line.Entries)
	if text := line.Text(5); !strings.Contains(text, controllerElected) {
		t.Errorf("the controller is missing from:\n%s", text)
	}
}

func TestRecorder_OmitsTheConfirmationOfALeader(t *testing.T) {
	var r Recorder
	for id, want := range map[string]string{"": "", "a": "transactional ID a is deleted"} {
		if e := r.describeTransactionRecord(stateRecord{id: id, deleted: true}); e.Text != want {
			t.Errorf("the tombstone of ID %q is described as %q, want %q", id, e.Text, want)
		}
	}
}

func TestNamedPartitions(t *testing.T) {
	known := []string{"alpha-1", "gamma-0", "gamma-0-2", "a.b-3"}
	for verdict, want := range map[string]string{
		"shard-0/topics/gamma-0/00000000000000000029.log is still corrupt on node 0": "gamma-0",

		"shard-0/topics/gamma-0-2/00000000000000000029.log": "gamma-0-2",
		"shard-0/topics/gamma-0.old-7/checkpoint":           "gamma-0",
		"disk/0/alpha-1/0.log differs from a.b/3.":          "alpha-1 a.b-3",
		"gamma-0/2, then gamma/0, then gamma-0":             "gamma-0-2 gamma-0",
		`partition 1 of topic "alpha"`:                      "alpha-1",
		"alpha-10, not-alpha-1 and shard-0":                 "",
	} {
		if got := strings.Join(namedPartitions(verdict, known), " "); got != want {
			t.Errorf("%q names %q, want %q", verdict, got, want)
		}
	}
}

func TestFocus_RetriesDoNotDisplaceTheCause(t *testing.T) {
	retry := Entry{Text: "retry", Kind: KindClient, Partition: "t-0", Key: groupPrefix + "g"}
	r := Recorder{entries: []Entry{{Text: "cause", Kind: KindChange, Partition: "t-0"}}}
	r.entries = append(r.entries, slices.Repeat([]Entry{retry}, 99)...)
	result := &Run{Checker: property.ReplicaConvergence, Text: "t-0 has no leader"}
	r.newFocus(result, []string{"t-0"}, "").prioritize(r.entries)
	line := Timeline{Entries: r.entries}
	if text := line.Text(10); !strings.Contains(text, "cause") || !strings.Contains(text, "retry") {
		t.Errorf("want the cause and a retry in:\n%s", text)
	}
}

// The summary for a verdict about a record has that record's history, and little else. The runs pass, so the test makes
// up a verdict about the first record that matches.
func TestSummary_FollowsTheNamedRecord(t *testing.T) {
	for _, c := range []struct {
		profile       string
		checker       property.Name
		first         string // matches an entry about the record
		want, exclude string
	}{
		{"transactions", property.AbortedRead, `^appends \S+ in a transaction of .*\(`, `marker of`, `Produce`},
		{"share", property.ShareRedelivery, `share: acquired`, `; offset \d+ is finished`,
			`Heartbeat|in a transaction`},
	} {
		p, err := world.Generate(1, c.profile)
		if err != nil {
			t.Fatal(err)
		}
		var r Recorder
		result := recordRun(p, &r)
		first := regexp.MustCompile(c.first)
		e := r.entries[slices.IndexFunc(r.entries, func(e Entry) bool { return first.MatchString(e.Text) })]
		result.Checker = c.checker
		result.Text = fmt.Sprintf("%s: offset %d is wrong", e.Partition, e.offsets[0].from)
		line, err := r.Timeline(result, "")
		if err != nil {
			t.Fatal(err)
		}
		text, _, _ := strings.Cut(line.Summary(50), "FAIL")
		if len(line.Keys) != 1 || line.Essential > 25 || !strings.Contains(text, e.Text) ||
			!regexp.MustCompile(c.want).MatchString(text) || regexp.MustCompile(c.exclude).MatchString(text) {
			t.Errorf("want at most 25 entries about one key, with %q and without %q, got:\n%s", c.want, c.exclude, text)
		}
	}
}

func TestFocus_KeepsTheMembershipOfASender(t *testing.T) {
	const home, key = "__consumer_offsets-0", groupPrefix + "g"
	r := Recorder{coordinators: coordinatorState{homes: map[string]string{key: home}}}
	texts := append([]string{"member m1 is deleted", "member m10 is deleted"}, slices.Repeat([]string{"commit"}, 20)...)
	for _, text := range texts {
		r.entries = append(r.entries, Entry{Text: text, Kind: KindRecord, Partition: home, Key: key})
	}
	f := r.newFocus(&Run{
		Checker: property.GroupFencing,
		Text:    `group "g": Heartbeat{MemberID:"m1"} must fail`,
	}, []string{home}, "")
	if got := f.essentials(r.entries)[:2]; !slices.Equal(got, []bool{true, false}) {
		t.Errorf("the entries %q are essential: %v, want only the first", texts[:2], got)
	}
}

func recordRun(p *fault.Plan, r *Recorder) *Run {
	result := world.Run(p, world.Options{NoCheckers: true, Hooks: r.Hooks(), Scenarios: operator.For(p)})
	return &Run{Plan: p, Checker: result.Checker, Text: result.Text, Stale: result.Stale, History: result.History}
}
