package logdirs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// ShardCount returns the shard count for a broker without a metadata store: that of its existing shards, or else
// preferred, rounded up so that all directories get the same number.
func (s *Set) ShardCount(preferred int) int {
	found := s.owned
	for _, d := range s.dirs {
		for _, m := range d.stores {
			if m.Role == event.RoleShard && s.cfg.Member {
				found = max(found, int(m.Index)+1)
			}
		}
	}
	n := len(s.forShards(func(*dir) bool { return true }))
	return cmp.Or(found, (preferred+n-1)/n*n)
}

// forShards returns the directories of log.dirs that match.
func (s *Set) forShards(match func(*dir) bool) []*dir {
	return slices.DeleteFunc(slices.Clone(s.dirs), func(d *dir) bool { return d.metadataOnly || !match(d) })
}

// ReshardError is the refusal to change the shard count of several directories, which have the given count.
func ReshardError(shards int) error {
	return fmt.Errorf("the data directories have %d shards, and only a single directory can be resharded. Start "+
		"with num.shards=%[1]d", shards)
}

// Place assigns each of n shards to a directory, and logs the directories that need attention.
func (s *Set) Place(n int) error {
	if was := cmp.Or(int(s.hard.Shards), s.owned, n); was != n && s.Several() {
		return ReshardError(was)
	}
	s.shards = make([]*dir, n)
	var missing []int
	for i := range n {
		m := event.Machine{Role: event.RoleShard, Index: uint8(i)}
		switch found := s.holding(m); len(found) {
		case 0:
			missing = append(missing, i)
		case 1:
			s.assign(i, found[0])
		default:
			return fmt.Errorf("shard-%d is in both %s and %s. Remove the copy that this broker did not use last",
				i, found[0].Path, found[1].Path)
		}
	}
	if len(missing) > 0 {
		targets, err := s.targets(missing)
		if err != nil {
			return err
		}
		for _, i := range missing {
			s.assign(i, slices.MinFunc(targets, func(a, b *dir) int { return len(a.Shards) - len(b.Shards) }))
		}
	}
	s.logPlacement()
	return nil
}

func (s *Set) holding(m event.Machine) []*dir {
	return slices.DeleteFunc(slices.Clone(s.dirs), func(d *dir) bool { return !slices.Contains(d.stores, m) })
}

func (s *Set) assign(shard int, d *dir) { s.shards[shard], d.Shards = d, append(d.Shards, shard) }

// targets returns the directories for the shards that were not found: usable ones if the shards may be created, and
// otherwise offline ones.
func (s *Set) targets(missing []int) ([]*dir, error) {
	if !s.used() || !s.Several() {
		if failed := s.forShards(func(d *dir) bool { return d.Offline != "" }); len(failed) > 0 {
			return nil, fmt.Errorf("the first start needs every directory of log.dirs: %s", failed[0].Offline)
		}
		return s.forShards(func(*dir) bool { return true }), nil
	}
	marked := s.forShards(func(d *dir) bool { return d.Replacement })
	vacant := s.forShards(func(d *dir) bool { return !d.Replacement && len(d.stores) == 0 })
	switch {
	case len(marked) > 0 && len(vacant) > 0:
		return nil, fmt.Errorf("%s is marked as a replacement, but some of the missing shards %v may belong to %s. "+
			"Mount that disk, replace it too, or remove it from log.dirs", marked[0].Path, missing, vacant[0].Path)
	case len(marked) > 0:
		return marked, nil
	case len(vacant) == 0:
		s.dirs = append(s.dirs, &dir{LogDir: event.LogDir{Offline: "no directory of log.dirs has these shards"}})
		return s.dirs[len(s.dirs)-1:], nil
	}
	for _, d := range vacant {
		d.Offline = cmp.Or(d.Offline, "the directory is empty")
	}
	return vacant, nil
}

func (s *Set) logPlacement() {
	for _, d := range s.dirs {
		switch log := s.cfg.Log.With("data", d.Path, "shards", d.Shards); {
		case d.Offline != "":
			log.Error("data directory is offline, and so are its replicas. Mount its disk, or run 'highwater storage "+
				"replace DIR' on a new one, then restart the broker", "reason", d.Offline)
		case len(d.Shards) == 0 && d != s.home:
			log.Warn("data directory is unused: see docs/operating/disks.md for how to move a store to it")
		case d.Replacement:
			log.Warn("data directory is a replacement: its replicas are copied from other brokers")
		}
	}
}
