package backup

import (
	"errors"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/objectstore"
)

const (
	testID  = "20300131T090000Z"
	testRun = dataPrefix + testID + "-ABCDEFGH23/"
)

var foreignKeys = []string{
	"data/shard-0/journal/00000000", "data/2030/00000000", testRun + "notes", testRun + "old/00000000",
	"locks/deploy.json", "backups/db.manifest", "notes",
}

func repositoryWith(t *testing.T, keys ...string) *Repository {
	store, err := objectstore.Open(objectstore.Config{URL: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range keys {
		if err := store.Put(t.Context(), key, []byte("{}"), objectstore.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return &Repository{Store: store}
}

func TestPrune_DeletesOnlyItsOwnKeys(t *testing.T) {
	own := []string{manifestKey(testID), newUploader(t.Context(), nil, 0).key(), testRun + "00000001.123.tmp"}
	r := repositoryWith(t, append(own, foreignKeys...)...)
	if _, err := r.Prune(t.Context(), PruneOptions{IDs: []string{testID}}); err != nil {
		t.Fatal(err)
	}
	for _, key := range own {
		if _, err := r.Store.Get(t.Context(), key, 0, make([]byte, 1)); !errors.Is(err, objectstore.ErrNotFound) {
			t.Errorf("%s was not deleted: %v", key, err)
		}
	}
	for _, key := range foreignKeys {
		if _, err := r.Store.Get(t.Context(), key, 0, make([]byte, 1)); err != nil {
			t.Error(err)
		}
	}
}

func TestCreate_RefusesALocationWithOtherContent(t *testing.T) {
	for _, key := range foreignKeys {
		_, err := repositoryWith(t, key).Create(t.Context(), Cluster{}, CreateOptions{})
		if err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("got %v, want an error that names %s", err, key)
		}
	}
	l := lockDirectory(t)
	defer l.release(t.Context())
	for name, keys := range map[string][]string{
		"empty":       nil,
		"mount point": {"lost+found/1", ".snapshot/a"},
		"interrupted": {testRun + "00000000", checkpointKey, l.key, manifestKey(testID) + ".1.tmp"},
		"in use":      {manifestKey(testID), "notes"},
	} {
		if err := repositoryWith(t, keys...).checkLocation(t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPrune_RemovesLeftoversWithoutABackup(t *testing.T) {
	const saved, abandoned = testRun + "00000000", testRun + "00000001"
	r, m := repositoryWith(t, saved, abandoned, "data/notes"), exampleManifest()
	m.Snapshot.Topics[0].Logs[0].Chunks[0].Object = saved
	putManifest(t, r, checkpointKey, m)
	for _, o := range []PruneOptions{{KeepLast: 1}, {Unfinished: true}} {
		if got, err := r.Prune(t.Context(), o); err != nil || got.Objects != 1 {
			t.Errorf("%+v gives %+v, %v; want one object", o, got, err)
		}
	}
	if left, err := r.Store.List(t.Context(), "", "", 0); err != nil || len(left) != 1 || left[0].Key != "data/notes" {
		t.Errorf("the location has %v, %v", left, err)
	}
	if _, err := r.Prune(t.Context(), PruneOptions{KeepLast: 1}); !errors.Is(err, ErrNotFound) {
		t.Errorf("a location with nothing of a backup gives %v", err)
	}
}

func putManifest(t *testing.T, r *Repository, key string, m *manifest) {
	data, err := m.encode()
	if err == nil {
		err = r.Store.Put(t.Context(), key, data, objectstore.PutOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestCreate_KnowsTheOwnerDespiteADamagedManifest(t *testing.T) {
	r := repositoryWith(t, manifestKey("20300131T100000Z"))
	putManifest(t, r, manifestKey(testID), &manifest{Summary: Summary{Cluster: "east"}})
	c := &creation{ctx: t.Context(), repository: r, options: CreateOptions{Full: true}}
	if err := c.loadBase(); err != nil || c.manifest.Snapshot.CheckCluster("west") == nil {
		t.Errorf("a full backup accepts another cluster; error %v", err)
	}
}
