package tier

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
)

// rig leads one partition, with an object store and a controller that respond within each step. It implements Replica,
// and never removes a local record.
type rig struct {
	t       *testing.T
	m       *Manager
	p       *Partition
	a       event.Assignment
	now     event.Time
	out     event.Buf
	log     *log.Log
	batches []record.Batch // by offset
	objects map[string][]byte
	fails   func(*event.ObjectRequest) bool // nil if no request fails
	hangs   bool

	producers *producer.Table
	diverged  bool  // Prepare waits
	damaged   int64 // an offset that cannot be read; 0 for none
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, objects: map[string][]byte{}, producers: producer.New(10)}
	r.log = log.New(log.Settings{SegmentBytes: 1 << 20, IndexInterval: 1}, 0)
	r.m = New(Config{
		Configured: true, Interval: event.Second, Memory: 1 << 20, BlockBytes: 4096,
		Alloc: func(size int) *event.Buffer { return event.NewBuffer(make([]byte, size), event.Machine{}) },
	})
	r.a = event.Assignment{
		TP: event.TP{Topic: event.UUID{1}}, Name: "t", LeaderEpoch: 1, Tier: event.TierAssignment{Partitions: 1},
		Limits: event.TopicLimits{
			Deleted: true, RetentionBytes: -1, RetentionMs: -1, Tier: event.TierLimits{Enabled: true, LocalMs: -1},
		},
	}
	r.m.Begin(&event.Event{}, &r.out)
	r.m.SetCluster("a", nil)
	r.p = r.m.Lead(&r.a, r, nil)
	r.run(event.Second)
	return r
}

func (r *rig) Prepare(*event.Buf) bool   { return !r.diverged }
func (*rig) Trim(int64, *event.Buf) bool { return true }
func (*rig) OnRemoteData()               {}

func (r *rig) Local() Local {
	return Local{
		Log: r.log, Start: r.log.Start(), Committed: r.log.End(), Stable: r.log.End(), Producers: r.producers,
		Unreadable: r.damaged, HasUnreadable: r.damaged > 0,
	}
}

func (r *rig) Read(from, _, _ int64, then func([][]byte, producer.Aborted), _ *event.Buf) {
	if r.damaged > 0 && from == r.damaged {
		then(nil, nil)
		return
	}
	then([][]byte{r.batches[from]}, nil)
}

func (r *rig) produce() {
	w := record.NewBuilder()
	w.Add(0, nil, []byte("value"))
	r.append(w.Build())
}

func (r *rig) append(b record.Batch) {
	b.Stamp(r.log.End(), r.a.LeaderEpoch)
	for range b.NextOffset() - b.BaseOffset() {
		r.batches = append(r.batches, b)
	}
	r.log.Append(b)
	r.producers.Apply(b)
}

const rigStep = 10 * event.Millisecond

func (r *rig) run(d event.Time) {
	for end := r.now + d; r.now < end; r.now += rigStep {
		r.m.Begin(&event.Event{Now: r.now}, &r.out)
		r.m.Run(true)
		effects := slices.Clone(r.out.Effects())
		r.out.Reset()
		for _, e := range effects {
			if q, ok := e.Body.(*event.ObjectRequest); ok && !r.hangs {
				r.m.OnResult(r.execute(q))
			} else if q, ok := e.Body.(*event.CommitTier); ok {
				r.a.Tier.State = q.Commits[0].State
				r.m.OnCommitReply()
				r.p.Assign(&r.a)
			}
		}
	}
}

func (r *rig) execute(q *event.ObjectRequest) *event.ObjectResult {
	result := &event.ObjectResult{ID: q.ID}
	switch data, found := r.objects[q.Key]; {
	case r.fails != nil && r.fails(q):
		result.Error = "denied"
	case q.Op == event.ObjectGet && !found:
		result.Error, result.NotFound = "not found", true
	case q.Op == event.ObjectGet:
		result.N = copy(q.Data, data[q.Offset:])
	case q.Op == event.ObjectPut:
		r.objects[q.Key] = slices.Clone(q.Data)
	case q.Op == event.ObjectList:
		for _, key := range slices.Sorted(maps.Keys(r.objects)) {
			if strings.HasPrefix(key, q.Key) && key > q.After {
				result.Objects = append(result.Objects, event.ObjectInfo{Key: key, Size: int64(len(r.objects[key]))})
			}
		}
	default:
		maps.DeleteFunc(r.objects, func(key string, _ []byte) bool { return slices.Contains(q.Keys, key) })
	}
	return result
}

// wantProblem checks that the status reports text, or nothing if text is "".
func (r *rig) wantProblem(text string) {
	r.t.Helper()
	if got := r.p.Status().Problem; !strings.Contains(got, text) || text == "" && got != "" {
		r.t.Fatalf("at %d ms the problem is %q, expected %q", r.now/event.Millisecond, got, text)
	}
}

func (r *rig) wantEnd(end int64) {
	r.t.Helper()
	if got := r.a.Tier.State.End; got != end {
		r.t.Fatalf("uploads end at offset %d, expected %d", got, end)
	}
}

func TestManifest_RecordsInheritedRetention(t *testing.T) {
	r := newRig(t)
	r.a.Tier.Configs, r.a.Limits.RetentionBytes = []event.ConfigEntry{{Key: "retention.bytes", Value: "9999"}}, 9999
	for ms, text := range map[int64]string{-1: "-1", 5000: "5000"} {
		r.a.Limits.RetentionMs = ms
		r.p.Assign(&r.a)
		r.run(event.Second)
		m, err := DecodeManifest(r.objects[ManifestKey(r.a.TP, r.a.Tier.State.Manifest.ID)])
		want := []event.ConfigEntry{
			r.a.Tier.Configs[0], {Key: "retention.ms", Value: text}, {Key: "implicit.configs", Value: "retention.ms"},
		}
		if err != nil || !slices.Equal(m.Configs, want) {
			t.Errorf("manifest %+v, %v; expected the configs %v", m, err, want)
		}
	}
}

func TestUpload_TakesTheActiveSegmentOncePerInterval(t *testing.T) {
	r := newRig(t)
	for range 100 {
		r.produce()
		r.run(3 * rigStep)
	}
	r.run(3 * event.Second)
	r.wantEnd(100)
	if len(r.p.manifest.Segments) > 5 {
		t.Errorf("three intervals of writes made %d segments", len(r.p.manifest.Segments))
	}
}

func TestUpload_WaitsForTheRepairOfItsSegment(t *testing.T) {
	r := newRig(t)
	for range 3 {
		r.produce()
	}
	r.damaged = 2
	r.fails = func(q *event.ObjectRequest) bool {
		if q.Op == event.ObjectPut {
			t.Errorf("got a put of %s, want none before the repair", q.Key)
		}
		return false
	}
	r.run(3 * event.Second)
	r.wantProblem("offset 2 of the local log is damaged")

	r.damaged, r.fails = 0, nil
	r.run(3 * event.Second)
	r.wantProblem("")
	r.wantEnd(3)
}

func TestOwner_EmptiedStoreIsNotClaimedAgain(t *testing.T) {
	r := newRig(t)
	mounted := r.objects
	r.objects = map[string][]byte{}
	r.run(2 * event.Second)
	r.produce()
	r.run(3 * event.Second)
	r.wantProblem("has disappeared")
	if len(r.objects) > 0 {
		t.Fatalf("%d objects were written to the empty store", len(r.objects))
	}
	r.objects = mounted
	r.run(2 * event.Second)
	r.wantProblem("")
	r.wantEnd(1)
}

func TestProblem_HungStoreIsReported(t *testing.T) {
	r := newRig(t)
	r.hangs = true
	r.run(hungCheck + 3*event.Second)
	r.wantProblem("no response")
}

func TestProblem_LastsWhileOneOperationFails(t *testing.T) {
	for _, op := range []event.ObjectOp{event.ObjectPut, event.ObjectDelete} {
		r := newRig(t)
		r.fails = func(q *event.ObjectRequest) bool { return q.Op == op }
		for i := range 200 {
			r.produce()
			r.run(3 * rigStep)
			if i > 100 {
				r.wantProblem("denied")
			}
		}
		r.fails = nil
		r.run(10 * event.Second)
		r.wantProblem("")
		r.wantEnd(200)
	}
}

// A leader that is cut off keeps uploading while its successor sweeps.
func TestProblem_OneSweptUploadIsOnlyRepeated(t *testing.T) {
	for _, op := range []event.ObjectOp{event.ObjectList, event.ObjectGet} {
		r := newRig(t)
		sweeps, written := 1, ""
		r.fails = func(q *event.ObjectRequest) bool {
			isManifest := strings.HasSuffix(q.Key, ".manifest")
			if q.Op == event.ObjectPut && isManifest == (op == event.ObjectGet) {
				written = q.Key
			}
			return false
		}
		problems := func() (all string) {
			r.produce()
			for range 300 {
				r.run(rigStep)
				if written != "" && sweeps > 0 {
					delete(r.objects, written)
					sweeps--
				}
				written = ""
				all += r.p.Status().Problem
			}
			return all
		}
		if got := problems(); got != "" || sweeps > 0 {
			t.Errorf("op %d: the first missing object is reported as %.100q, with %d sweeps left", op, got, sweeps)
		}
		r.wantEnd(1)
		sweeps = 1
		if problems() == "" {
			t.Errorf("op %d: the second missing object is not reported", op)
		}
	}
}

func TestProblem_OfAReadEnds(t *testing.T) {
	r := newRig(t)
	r.produce()
	r.produce()
	r.run(2 * event.Second)
	probe := func() {
		r.p.Probe(1)
		r.run(event.Second)
	}
	r.fails = func(q *event.ObjectRequest) bool { return strings.HasSuffix(q.Key, ".index") }
	probe()
	r.wantProblem("denied")
	r.fails = nil
	r.run(requestErrorMemory)
	r.wantProblem("")

	key := IndexKey(r.a.TP, r.p.manifest.Segments[0].Index.ID)
	index := r.objects[key]
	delete(r.objects, key)
	probe()
	r.run(requestErrorMemory)
	r.wantProblem("is missing")
	r.objects[key] = index
	probe()
	r.wantProblem("")
}

func TestOwner_EmptyStoreIsNotClaimedAfterARestart(t *testing.T) {
	r := newRig(t)
	r.objects, r.m = map[string][]byte{}, New(r.m.cfg)
	r.m.Begin(&event.Event{Now: r.now}, &r.out)
	r.m.SetCluster("a", nil)
	r.m.ExpectOwner()
	r.p = r.m.Lead(&r.a, r, nil)
	r.run(2 * event.Second)
	r.wantProblem("has disappeared")
	if len(r.objects) > 0 {
		t.Fatalf("%d objects were written to the empty store", len(r.objects))
	}
}

func TestUpload_PaceFollowsTheBacklog(t *testing.T) {
	m := New(Config{Interval: 10 * event.Second})
	for _, step := range []struct {
		at      event.Time
		pending int64
		want    event.Time // for 16 MiB
	}{
		{0, 1 << 20, event.Second},
		{event.Second, 1600 << 20, event.Second / 10},
		{10 * event.Second, 320 << 20, event.Second / 10},
		{11 * event.Second, 320 << 20, event.Second / 2},
	} {
		m.now, m.stats.PendingBytes = step.at, step.pending
		if got := m.uploads.duration(m, 16<<20); got != step.want {
			t.Errorf("step %+v: got %d", step, got)
		}
	}
}

// A higher rate also ends the pause that the lower one has caused.
func TestSetCopyRate_AppliesAtOnce(t *testing.T) {
	r := newRig(t)
	r.m.SetCopyRate(1)
	upload := func() {
		r.produce()
		r.log.Roll()
		r.p.Wake()
		r.run(5 * event.Second)
	}
	upload()
	upload()
	if end := r.a.Tier.State.End; end == 2 {
		t.Fatal("two batches were uploaded in 10 s at 1 byte per second")
	}
	r.m.SetCopyRate(0)
	r.run(5 * event.Second)
	r.wantEnd(2)
}

func TestUpload_ContinuesWithTheFailedRequest(t *testing.T) {
	for _, op := range []event.ObjectOp{event.ObjectPut, event.ObjectList, event.ObjectGet} {
		r := newRig(t)
		var failedAt []event.Time
		puts := map[string]int{}
		r.fails = func(q *event.ObjectRequest) bool {
			if q.Op == op && q.Key != OwnerKey && len(failedAt) < 4 && len(puts) > 0 {
				failedAt = append(failedAt, r.now)
				return true
			}
			if q.Op == event.ObjectPut {
				puts[q.Key]++
			}
			return false
		}
		r.produce()
		r.run(4 * event.Second)
		r.wantEnd(1)
		r.wantProblem("")
		if len(puts) != 3 || len(failedAt) != 4 || failedAt[3]-failedAt[2] < 2*(failedAt[1]-failedAt[0]) {
			t.Errorf("op %d: got the puts %v after failures at %v, want three objects and growing pauses",
				op, puts, failedAt)
		}
	}
}

func TestUpload_GivesUpARequestThatKeepsFailing(t *testing.T) {
	r := newRig(t)
	keys := map[string]bool{}
	r.fails = func(q *event.ObjectRequest) bool {
		if strings.HasSuffix(q.Key, ".data") {
			keys[q.Key] = true
		}
		return q.Op == event.ObjectPut
	}
	r.produce()
	r.run(retryFor + 10*event.Second)
	r.wantProblem("denied")
	if len(keys) != 2 {
		t.Errorf("got the data objects %v, want those of two uploads", keys)
	}
	r.m.Stop()
	if lent := r.m.Stats().LentBuffers; lent != 0 || r.m.uploads.buffers != 0 {
		t.Errorf("after Stop, %d buffers are lent and %d are in use, want none", lent, r.m.uploads.buffers)
	}
}

// The objects that an upload has written to an empty mount point are gone when the store returns.
func TestUpload_StartsOverAfterTheOwnerWasMissing(t *testing.T) {
	r := newRig(t)
	mounted := r.objects
	r.fails = func(q *event.ObjectRequest) bool {
		if strings.HasSuffix(q.Key, ".data") {
			r.objects = map[string][]byte{}
		}
		return q.Op == event.ObjectPut && strings.HasSuffix(q.Key, ".manifest")
	}
	r.produce()
	r.run(3 * event.Second)
	r.wantProblem("has disappeared")
	r.objects, r.fails = mounted, nil
	r.run(5 * event.Second)
	r.wantEnd(1)
	if key := DataKey(r.a.TP, r.p.manifest.Segments[0].Index.ID, 0); mounted[key] == nil {
		t.Errorf("the manifest names %s, which the store lacks", key)
	}
}
