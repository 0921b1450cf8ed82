package backup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// put writes one record outside transactions for each timestamp.
func (s *script) put(topic string, times ...int64) {
	for _, ms := range times {
		s.write(topic, -1, ms, []byte("k"), []byte("x"))
	}
}

// save adds an incremental backup, whose ID is its time.
func (s *script) save(ms int64) *Snapshot {
	if len(s.headers) == 0 {
		return s.saveFull(ms)
	}
	base, _ := s.Load(s.headers[len(s.headers)-1].ID)
	return s.saveFrom(base, ms)
}

func (s *script) saveFull(ms int64) *Snapshot { return s.saveFrom(&Snapshot{}, ms) }

func (s *script) saveWithout(topic string, ms int64) {
	previous := s.exclude
	s.exclude = func(name string) bool { return name == topic }
	s.save(ms)
	s.exclude = previous
}

func (s *script) saveFrom(base *Snapshot, ms int64) *Snapshot {
	s.wallMs = ms
	s.saved[fmt.Sprint(ms)], _ = json.Marshal(s.backUp(base))
	s.headers = append(s.headers, Header{fmt.Sprint(ms), base.Cluster, ms, len(base.Missing) > 0})
	return base
}

func (s *script) Load(id string) (*Snapshot, error) {
	snapshot := &Snapshot{}
	if json.Unmarshal(s.saved[id], snapshot) != nil {
		return nil, ErrDamaged
	}
	return snapshot, nil
}

func (*script) ReadAhead([]*Chunk) {}

// wantMissing checks that a snapshot lacks something with the given text, or nothing if that is empty.
func (s *script) wantMissing(snapshot *Snapshot, text string) *Snapshot {
	s.t.Helper()
	if got := snapshot.Missing; (len(got) == 0) != (text == "") || !strings.Contains(fmt.Sprint(got), text) {
		s.t.Errorf("missing: %v, want %q", got, text)
	}
	return snapshot
}

func (s *script) plan(untilMs *int64, without ...string) *Snapshot {
	selects := func(name string) bool { return !slices.Contains(without, name) }
	p, err := PlanRestore(s, s.headers, Request{UntilMs: untilMs, Selects: selects})
	if err != nil {
		s.t.Fatal(err)
	}
	return p.Snapshot
}

func (s *script) until(ms int64, missing string) *Snapshot {
	s.t.Helper()
	return s.wantMissing(s.plan(&ms), missing)
}

// onMetadata makes f modify each Metadata response.
func (s *script) onMetadata(f func(*event.MetadataReply)) {
	s.change = func(_, reply event.Body) {
		if view, ok := reply.(*event.MetadataReply); ok {
			f(view)
		}
	}
}

func (s *script) loseLeader(topic string) {
	s.onMetadata(func(view *event.MetadataReply) { topicIn(view, topic).Partitions[0].Leader.Node = event.NoNode })
}

func (s *script) recreate(topic string) {
	s.logs[topic] = nil
	s.onMetadata(func(view *event.MetadataReply) { topicIn(view, topic).ID = event.UUID{99} })
}

// configure gives all topics the configs in a list of KEY=VALUE.
func (s *script) configure(list string) {
	var configs []event.Config
	for entry := range strings.FieldsSeq(list) {
		key, value, _ := strings.Cut(entry, "=")
		configs = append(configs, event.Config{Key: key, Value: value, Source: event.SourceTopic})
	}
	s.change = func(_, reply event.Body) {
		if r, ok := reply.(*event.DescribeConfigsReply); ok {
			for i := range r.Resources {
				r.Resources[i].Configs = configs
			}
		}
	}
}

// The output has two records in a backup at time 100. After an event and a backup at 200, time 150 is restored.
func TestUntil_BetweenTwoBackups(t *testing.T) {
	const future = 1_800_000
	for name, c := range map[string]struct {
		writes        []int64
		event         func(*script)
		want, missing string
	}{
		"writes":             {[]int64{120, 160}, func(*script) {}, "[0 1 2]", ""},
		"slow producer":      {[]int64{151, 149}, func(*script) {}, "[0 1]", ""},
		"future timestamp":   {[]int64{5000, 120}, func(*script) {}, "[0 1]", "offsets 2 to 3 may have been written"},
		"future last record": {[]int64{future}, func(*script) {}, "[0 1]", "offsets 2 to 2 may have been written"},
		"deleted records":    {[]int64{120}, func(s *script) { s.starts[output] = 2 }, "[0 1 2]", ""},
		"never copied": {
			[]int64{110, 120}, func(s *script) { s.starts[output] = 3 }, "[0 1 3]", "lacks offsets 2 to 2",
		},
		"replaced values": {[]int64{120, 160}, func(s *script) { s.logs[output] = s.logs[output][2:] }, "[0 1 2]", ""},
		"replaced before the copy": {
			[]int64{120, 160}, func(s *script) { s.logs[output] = s.logs[output][3:] }, "[0 1]", "was compacted",
		},
		"deleted topic": {nil, func(s *script) { s.topics = s.topics[:3] }, "[0 1]", "taken from backup 100"},
		"created again later": {nil, func(s *script) {
			s.recreate(output)
			s.put(output, 160)
		}, "[0 1]", "the old topic existed"},
		"created again earlier": {nil, func(s *script) {
			s.recreate(output)
			s.put(output, 120)
		}, "[0]", "the new topic existed"},
		"undeleted as another": {[]int64{120}, func(s *script) {
			s.topics = append(s.topics[:3:3], "c")
			s.logs["c"] = s.logs[output]
		}, "[0 1 2]", ""},
		"rewritten": {nil, func(s *script) {
			s.logs[output] = s.logs[output][:1]
			s.epoch++
			s.put(output, 110, 120)
			s.saveFull(190)
		}, "[0 1]", "truncated or rewritten"},
		"partial backup": {[]int64{120}, func(s *script) { s.loseLeader(output) }, "[0 1]", "has no leader"},
		"partial and complete backups": {[]int64{120}, func(s *script) {
			s.loseLeader(output)
			s.save(190)
			s.change = nil
		}, "[0 1 2]", ""},
		"excluded later": {[]int64{120}, func(s *script) { s.saveWithout(output, 190) }, "[0 1 2]", ""},
		"excluded, and records deleted": {[]int64{120}, func(s *script) {
			s.saveWithout(output, 130)
			s.starts[output] = 2
		}, "[0 1 2]", ""},
		"excluded twice, and deleted": {nil, func(s *script) {
			s.saveWithout(output, 130)
			s.saveWithout(output, 140)
			s.topics = s.topics[:3]
		}, "[0 1]", "taken from backup 100"},
		"excluded, and created again": {nil, func(s *script) {
			s.saveWithout(output, 130)
			s.recreate(output)
		}, "[0 1]", "between backups 100 and 200"},
		"hidden, and deleted": {nil, func(s *script) {
			s.topics = s.topics[:3]
			partial := s.save(130)
			partial.Missing = []Omission{{Partition: AllPartitions}}
			s.saved["130"], _ = json.Marshal(partial)
		}, "[0 1]", "taken from backup 100"},
		"damaged backup": {[]int64{120}, func(s *script) {
			s.save(130)
			s.save(190)
			s.saved["130"] = nil
		}, "[0 1 2]", "backup 130, which is damaged"},
	} {
		for _, save := range []func(*script, int64) *Snapshot{(*script).save, (*script).saveFull} {
			t.Run(name, func(t *testing.T) {
				s := newScript(t)
				s.put(output, future, 20)
				s.save(100)
				s.put(output, c.writes...)
				c.event(s)
				save(s, 200)
				s.want(s.until(150, c.missing), "[] "+c.want+" -1")
			})
		}
	}
}

func TestUntil_NamesTheTopicsThatStayExcluded(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		s := newScript(t)
		if !deleted {
			s.save(50)
		}
		s.saveWithout(output, 100)
		if deleted {
			s.topics = s.topics[:3]
		}
		s.saveWithout(output, 200)
		if got := s.until(150, "").Excluded; !slices.Equal(got, []string{output}) {
			t.Errorf("deleted=%t: the excluded topics are %v, want %s", deleted, got, output)
		}
	}
}

func TestPlanRestore_LacksWhatOnlyAnEarlierBackupHas(t *testing.T) {
	s := newScript(t)
	expect := func(req Request, lacks bool) {
		t.Helper()
		req.Selects = func(string) bool { return true }
		p, err := PlanRestore(s, s.headers, req)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Snapshot.Lacks(output, AllPartitions); got != lacks {
			t.Errorf("the topic is listed as missing: %t, want %t", got, lacks)
		}
	}
	s.saveWithout(output, 100)
	expect(Request{}, false)
	s.save(200)
	s.saveWithout(output, 300)
	s.saveWithout(output, 400)
	expect(Request{}, true)
	expect(Request{Backup: "300", Continues: true}, true)
	expect(Request{Backup: "400"}, false)
}

func TestUntil_OutsideTheBackups(t *testing.T) {
	s := newScript(t)
	s.put(input, 10, 20)
	s.starts[input] = 1
	s.save(100)
	s.until(50, "lacks offsets 0 to 0")
	s.until(100, "")
	s.until(101, "may have changed")
}

func TestUntil_KeepsTheOffsetsOfADeletedTopic(t *testing.T) {
	s := newScript(t)
	s.put(input, 10)
	s.process(1, 20, 1)
	s.save(100)
	s.recreate(input)
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: input}
	s.write(metadata.OffsetsTopic, -1, 160, key.AppendTo(nil), nil)
	s.logs[metadata.OffsetsTopic] = s.logs[metadata.OffsetsTopic][2:]
	s.saveFull(200)
	s.want(s.until(150, "created again"), "[0] [0 1] 1")
}

func TestUntil_DoesNotCommitATransactionWhoseMarkerIsLost(t *testing.T) {
	s := newScript(t)
	s.write(input, 1, 10, nil, []byte("aborted"))
	s.put(input, 20)
	s.save(100)
	s.append(input, record.NewMarker(event.Marker{Producer: event.Producer{ID: 1}}, 110))
	s.write(input, 1, 120, nil, []byte("committed"))
	s.commit(1, 120, input)
	s.starts[input] = 3
	s.save(200)
	s.want(s.until(150, "1 transaction(s)"), "[1 3 4] [] -1")
}

func TestUntil_ChoosesConfigsThatKeepTheRecords(t *testing.T) {
	for _, c := range []struct{ before, after, want, missing string }{
		{"retention.ms=900", "retention.ms=1 segment.ms=1", "retention.ms:900", ""},
		{"retention.ms=900", "retention.ms=-1", "retention.ms:-1", ""},
		{"cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy:compact", ""},
		{"cleanup.policy=delete", "cleanup.policy=compact", "cleanup.policy:delete", "the policy delete"},
	} {
		s := newScript(t)
		s.configure(c.before)
		s.save(100)
		s.configure(c.after)
		s.save(200)
		if got := fmt.Sprint(s.until(150, c.missing).Topic(input).Configs); got != "map["+c.want+"]" {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRetentionLimit_CoversWhatTheOriginalDidNotHave(t *testing.T) {
	for _, c := range []struct {
		before, after string
		start         int64
		untilMs       *int64
		raised        bool
	}{
		{"delete", "delete", 0, nil, false},
		{"compact", "compact", 0, nil, false},
		{"compact,delete", "compact,delete", 0, nil, true},
		{"compact", "delete", 0, nil, true},
		{"delete", "delete", 2, new(int64(150)), true},
	} {
		s := newScript(t)
		s.put(input, 10, 10, 10)
		s.configure("retention.bytes=100 cleanup.policy=" + c.before)
		s.save(100)
		s.configure("retention.bytes=100 cleanup.policy=" + c.after)
		s.starts[input] = c.start
		s.save(200)
		limit, raised := s.plan(c.untilMs).Topic(input).RetentionLimit()
		if raised != c.raised || raised && limit < int64(len(s.object)) {
			t.Errorf("%+v: got %d, %t for %d bytes", c, limit, raised, len(s.object))
		}
	}
}

func TestPlanRestore_FillsAPartialBackupFromAnEarlierOne(t *testing.T) {
	for lost, want := range map[string]string{
		input: "[0] [0 1 2 3] 2", metadata.OffsetsTopic: "[0 1] [0 1 2 3] 1",
	} {
		s := newScript(t)
		s.put(input, 10)
		s.process(1, 20, 1)
		s.save(100)
		s.put(input, 110)
		s.process(1, 120, 2)
		s.loseLeader(lost)
		s.saveFull(200)
		s.want(s.wantMissing(s.plan(nil), lost+"-0"), want)
		s.wantMissing(s.plan(nil, lost), "")
	}
}

func TestReplay_CountsNoRecordBelowTheStart(t *testing.T) {
	w := record.NewBuilder()
	for range 100 {
		w.Add(10, nil, []byte("x"))
	}
	r := NewReplay(&Log{Start: 60, Cut: Cut{End: 100}})
	r.Add([]record.Batch{w.Build()})
	if r.Records != 40 {
		t.Errorf("counted %d records, want 40", r.Records)
	}
}

// A letter is a backup: complete (c), without the input (i) or the output (o), with the input excluded (x), or of
// another cluster (z). The prune keeps those in upper case.
func TestPlanPrune(t *testing.T) {
	for history, last := range map[string]int{
		"ccC": 1, "cCiiI": 1, "cCiCiII": 2, "ciiC": 1, "oOiI": 1, "cCxX": 1, "cCzZ": 1,
	} {
		s := newScript(t)
		for i, kind := range strings.ToLower(history) {
			s.change = nil
			s.exclude = func(name string) bool { return kind == 'x' && name == input }
			switch kind {
			case 'i':
				s.loseLeader(input)
			case 'o':
				s.loseLeader(output)
			case 'z':
				s.onMetadata(func(view *event.MetadataReply) { view.ClusterID = "other" })
			}
			s.saveFull(int64(i))
		}
		verdicts, err := PlanPrune(s, s.headers, Rules{Last: last})
		if err != nil {
			t.Fatal(err)
		}
		for i, v := range verdicts {
			if (v != Verdict{}) != (history[i] < 'a') {
				t.Errorf("%s: backup %d gets %+v", history, i, v)
			}
		}
	}
}
