package logdirs

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// KnownStores holds the IDs of the stores that a process has had, by the absolute path of their data directory. A
// broker that restarts itself passes the same map to each Open, because a path may lead elsewhere by then, such as to
// the mount point of a failed disk. It is not safe for concurrent use.
type KnownStores map[string][]knownStore

type knownStore struct {
	machine event.Machine
	id      event.UUID
}

func (k KnownStores) forget(root string, m event.Machine) {
	k[root] = slices.DeleteFunc(k[root], func(s knownStore) bool { return s.machine == m })
}

// check returns an error unless root is the directory that the process had. It modifies no file. A cluster member may
// have lost some of the stores, as long as another one identifies the directory. Those are forgotten, because the
// broker replaces them with empty ones, and may restart again before it has registered those.
func (k KnownStores) check(root string, member bool) error {
	var missing []event.Machine
	for _, s := range k[root] {
		ids, err := files.ReadStoreIDs(root, s.machine)
		if err != nil {
			return fmt.Errorf("identify data directory: %w. Check its mount and permissions", err)
		}
		if slices.Contains(ids, s.id) {
			continue
		}
		missing = append(missing, s.machine)
		if len(ids) > 0 || !member || len(missing) == len(k[root]) {
			path := filepath.Join(root, event.File{Kind: event.DirStore, Store: s.machine}.Path())
			return fmt.Errorf("%s no longer holds the store that this broker was using (ID %s). Mount its disk "+
				"before you start the broker again. The directory was not modified", path, s.id)
		}
	}
	for _, m := range missing {
		k.forget(root, m)
	}
	return nil
}

// RememberStores records the ID of each store in Config.Known. id returns zero for a store whose ID it does not know.
// Call it after Place.
func (s *Set) RememberStores(id func(root string, m event.Machine) event.UUID) {
	remember := func(d *dir, m event.Machine) {
		if d.Offline != "" {
			return
		}
		if found := id(d.Path, m); !found.IsZero() {
			s.cfg.Known.forget(d.Path, m)
			s.cfg.Known[d.Path] = append(s.cfg.Known[d.Path], knownStore{m, found})
		}
	}
	remember(s.home, event.MetadataManager)
	for i, d := range s.shards {
		remember(d, shardMachine(i))
	}
}
