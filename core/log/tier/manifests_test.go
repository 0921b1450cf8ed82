package tier

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newRigWithHistory returns a rig with one remote segment per record, and no room for its manifest.
func newRigWithHistory(t *testing.T, records int) *rig {
	r := newRig(t)
	r.m.cfg.ManifestBytes = segmentSize
	for range records {
		r.produce()
		r.run(2 * event.Second)
	}
	r.wantEnd(int64(records))
	r.wantUnloaded()
	return r
}

func (r *rig) wantUnloaded() {
	r.t.Helper()
	if r.p.manifest != nil || r.m.cache.manifests != 0 || len(r.m.loaded) > 0 {
		r.t.Fatalf("%d bytes of manifests are in memory, expected none", r.m.cache.manifests)
	}
}

func TestManifests_AreLoadedAgainForReaders(t *testing.T) {
	r := newRigWithHistory(t, 5)
	if got, want := r.p.Status().RemoteBytes, int64(5*len(r.batches[0])); got != want {
		t.Errorf("the status has %d remote bytes, expected %d", got, want)
	}
	for offset := range int64(5) {
		a := Loading
		for i := 0; i < 10 && a == Loading; i++ {
			r.run(rigStep)
			_, a = r.p.Probe(offset)
		}
		if a != Ready {
			t.Fatalf("offset %d has availability %d", offset, a)
		}
	}
	r.run(3 * event.Second)
	r.wantUnloaded()
}

func TestManifests_StayUnloadedWhileIdle(t *testing.T) {
	r := newRigWithHistory(t, 3)
	r.fails = func(q *event.ObjectRequest) bool {
		if q.Key != OwnerKey {
			t.Errorf("an idle partition sent a %s for %s", q.Op, q.Key)
		}
		return false
	}
	r.run(10 * event.Second)
}

func TestManifests_RetentionAppliesWhileUnloaded(t *testing.T) {
	r := newRigWithHistory(t, 5)
	r.a.Limits.RetentionBytes = int64(2 * len(r.batches[0]))
	r.p.Assign(&r.a)
	r.run(5 * event.Second)
	indexes := 0
	for key := range r.objects {
		if strings.HasSuffix(key, ".index") {
			indexes++
		}
	}
	if start := r.a.Tier.State.Start; start != 3 || indexes != 2 {
		t.Errorf("the log starts at offset %d and has %d segments, expected 3 and 2", start, indexes)
	}
	r.wantUnloaded()
}

func TestManifests_FailedLoadIsForgottenAfterASuccess(t *testing.T) {
	r := newRigWithHistory(t, 5)
	r.fails = func(q *event.ObjectRequest) bool { return q.Key != OwnerKey }
	r.p.Probe(0)
	r.run(rigStep)
	if _, a := r.p.Probe(0); a != Failed {
		t.Fatalf("offset 0 has availability %d after the failed load, expected Failed", a)
	}

	// A task loads the manifest, which is then unloaded to make room.
	r.fails = nil
	r.p.beginTask()
	r.p.loadManifest()
	r.run(rigStep)
	r.p.readUntil = 0
	r.m.unloadManifests(true)
	r.wantUnloaded()
	if _, a := r.p.Probe(0); a != Loading {
		t.Errorf("offset 0 has availability %d after a successful load, expected Loading", a)
	}
}
