package shard

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// startWithoutJournal returns a shard that is opening a store which it will abandon.
func startWithoutJournal(t *testing.T) *harness {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	for _, f := range r.disk.list() {
		if f.Kind == event.FileChunk {
			delete(r.disk.files, f)
		}
	}
	r.rebuildable = true
	r.start()
	return r
}

// A follower's request that arrives while a damaged store is opening outlives that store.
func TestReplicaFetch_WhileDamagedStoreOpens(t *testing.T) {
	r := startWithoutJournal(t)
	r.message(1, 0, &event.ReplicaFetch{Node: 2, MaxWait: fetchMaxWait})
	r.drainIO()
	r.wait(fetchMaxWait)
	responded := slices.ContainsFunc(r.take(), func(e event.Effect) bool {
		_, ok := e.Body.(*event.ReplicaFetched)
		return ok
	})
	if abandoned := r.probes["shard/store-abandoned"]; !abandoned || !responded {
		t.Errorf("got abandoned=%t and responded=%t, want both", abandoned, responded)
	}
}

// A stop that arrives while a damaged store is opening outlives that store.
func TestStop_WhileDamagedStoreOpens(t *testing.T) {
	r := startWithoutJournal(t)
	r.message(0, 0, &event.ShardStop{})
	r.drainIO()
	stopped := slices.ContainsFunc(r.take(), func(e event.Effect) bool {
		_, ok := e.Body.(*event.ShardStopped)
		return ok
	})
	if abandoned := r.probes["shard/store-abandoned"]; !abandoned || !stopped {
		t.Errorf("got abandoned=%t and stopped=%t, want both", abandoned, stopped)
	}
}
