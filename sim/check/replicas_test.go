package check

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// headOf is the head of one record at an offset, whose checksum says what it holds.
func headOf(offset int64, epoch int32, holds uint32) record.Batch {
	b := make(record.Batch, record.HeaderSize)
	binary.BigEndian.PutUint64(b, uint64(offset))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], uint32(epoch))
	b[16] = 2
	binary.BigEndian.PutUint32(b[17:], holds)
	binary.BigEndian.PutUint32(b[57:], 1)
	return b
}

// books are those of a log with the given batches, a segment for every four and a mark for every two.
func books(holds ...uint32) *log.Log {
	l := log.New(log.Settings{SegmentBytes: 4 * record.HeaderSize, IndexInterval: 2 * record.HeaderSize}, 0)
	for i, what := range holds {
		b := headOf(int64(i), 0, what)
		if l.NeedsRoll(int64(b.Size()), -1) {
			l.Roll()
		}
		l.Append(b)
	}
	return l
}

func TestReplicas(t *testing.T) {
	same, other := books(1, 2, 3, 4, 5, 6, 7), books(1, 2, 3, 4, 5, 9, 7)
	n0, n1, n1again := world.Process{Node: 0, Incarnation: 1}, world.Process{Node: 1, Incarnation: 1}, world.Process{Node: 1, Incarnation: 2}
	type step struct {
		view
		log  *log.Log
		want string
	}
	at := func(by world.Process, epoch int32, leads bool, hw int64) view {
		return view{by: by, epoch: epoch, leads: leads, hw: hw}
	}
	for name, steps := range map[string][]step{
		"sound":                        {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 3), same, ""}, {at(n1, 2, true, 7), same, ""}},
		"two leaders":                  {{at(n0, 1, true, 0), same, ""}, {at(n1, 1, true, 0), same, "O7"}},
		"two lives lead":               {{at(n1, 1, true, 0), same, ""}, {at(n1again, 1, true, 0), same, "O7"}},
		"an older epoch":               {{at(n0, 2, false, 0), same, ""}, {at(n0, 1, false, 0), same, "O7"}},
		"back":                         {{at(n0, 1, true, 5), same, ""}, {at(n0, 1, true, 4), same, "O3"}},
		"back in another life":         {{at(n1, 1, true, 5), same, ""}, {at(n1again, 2, true, 4), same, ""}},
		"others, not committed":        {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 5), other, ""}},
		"others, committed":            {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 7), other, "O4"}},
		"others, committed bit by bit": {{at(n0, 1, true, 7), same, ""}, {at(n1, 1, false, 5), other, ""}, {at(n1, 1, false, 7), other, "O4"}},
	} {
		r := &replicas{rows: make([][]view, 2), leaders: map[reign]world.Process{}, marks: map[mark]committed{}}
		for i, s := range steps {
			was := r.find(s.by, 0, event.TP{})
			if f := r.judge(was, &s.view, &shard.Held{Log: s.log}); f.law != s.want {
				t.Errorf("%s, step %d: %+v, want %q", name, i, f, s.want)
			}
			*was = s.view
		}
	}
}

// Partitions come and go in any place of the row.
func TestReplicas_FindsAPartitionWhereverItIs(t *testing.T) {
	r, by := &replicas{rows: make([][]view, 1)}, world.Process{Incarnation: 1}
	look := func(partitions ...int32) {
		t.Helper()
		for at, p := range partitions {
			v := r.find(by, at, event.TP{Partition: p})
			if v.tp.Partition != p || v.hw != 0 && v.hw != int64(p)+1 {
				t.Fatalf("partition %d has the view %+v", p, *v)
			}
			v.hw = int64(p) + 1
		}
	}
	look(3, 5, 7)
	look(1, 3, 4, 5, 7, 9)
	look(5, 9)
	if v := r.find(by, 1, event.TP{Partition: 9}); v.hw != 10 {
		t.Fatalf("forgotten: %+v", *v)
	}
	if v := r.find(world.Process{Incarnation: 2}, 0, event.TP{Partition: 5}); v.hw != 0 {
		t.Fatalf("of another life: %+v", *v)
	}
}

func TestUnlike(t *testing.T) {
	a := []stored{{0, 2, 7}, {2, 3, 8}, {3, 9, 9}}
	for name, tc := range map[string]struct {
		b    []stored
		same bool
	}{
		"same":           {a, true},
		"begins later":   {a[1:], true},
		"let go":         {nil, true},
		"other bytes":    {[]stored{{0, 2, 7}, {2, 3, 1}, {3, 9, 9}}, false},
		"ends earlier":   {a[:2], false},
		"a batch is cut": {[]stored{{0, 2, 7}, {2, 9, 8}}, false},
	} {
		if d := unlike(a, tc.b); (d == "") != tc.same {
			t.Errorf("%s: %q", name, d)
		}
		if d := unlike(tc.b, a); (d == "") != tc.same {
			t.Errorf("%s, the other way round: %q", name, d)
		}
	}
}

// What one broker acknowledged alone may be gone once another one led, and is nowhere else; what all have acknowledged is there.
func TestOfMoved(t *testing.T) {
	v := func(n uint64) history.Value { return history.NewValue(0, n) }
	p := &fault.Plan{Header: fault.Header{Topics: []fault.Topic{{Name: "t", Partitions: 1, Replicas: 3}}}}
	judged := func(steady bool, ops ...*history.Op) string {
		h := healed{steady: map[place]bool{{"t", 0}: steady}}
		became := fate{moved: h.moved(p)}
		r, f := ofMoved(&world.Result{History: ops}, became.moved)
		if f != (finding{}) {
			return f.law
		}
		return judgeHistory(p, r, became).law
	}
	alone := appended(1, 3, 1)
	alone.Acks = 1
	all := appended(0, 1, 0)
	for name, tc := range map[string]struct {
		steady bool
		ops    []*history.Op
		want   string
	}{
		"gone":                      {false, []*history.Op{all, alone, readBack(1, v(0))}, ""},
		"gone, and nobody else led": {true, []*history.Op{all, alone, readBack(1, v(0))}, "O1"},
		"there":                     {false, []*history.Op{all, alone, readBack(2, v(0), v(1))}, ""},
		"somewhere else":            {false, []*history.Op{all, alone, readBack(3, v(0), v(7), v(1))}, "O5"},
		"what all have is gone":     {false, []*history.Op{all, readBack(0)}, "O14"},
	} {
		if got := judged(tc.steady, tc.ops...); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestBehind_IgnoresWhereDeletedBatchesSayThatTheyLie(t *testing.T) {
	log := []stored{{0, 4, 1}, {4, 8, 2}, {8, 12, 3}, {12, 14, 4}}
	for from, want := range map[int64]int{0: 0, 4: 1, 5: 1, 8: 2, 12: 3, 13: 3, 14: 4, 20: 4} {
		if got := behind(log, from); len(got) != len(log)-want {
			t.Errorf("behind %d are %v", from, got)
		}
		for rotten := range want {
			harmed := slices.Clone(log)
			harmed[rotten].base += 1 << 14
			harmed[rotten].next += 1 << 14
			if got := behind(harmed, from); want < len(log) && len(got) != len(log)-want {
				t.Errorf("behind %d, with batch %d rotten, are %v", from, rotten, got)
			}
		}
	}
}
