package logdirs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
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

// Extend returns n, raised so that the directories without a shard get some, up to limit. If n comes from num.shards,
// it is raised only to one shard per directory.
func (s *Set) Extend(n int, configured bool, limit int) int {
	was, dirs := s.recorded(), s.forShards(func(*dir) bool { return true })
	switch {
	case was == 0 && !s.used():
		return max(n, len(dirs))
	case configured && n < was && was <= len(dirs): // it was raised at an earlier start
		n = was
	}
	complete := true
	for i := range was {
		complete = complete && len(s.holding(shardMachine(i))) > 0
	}
	inUse := func(m event.Machine) bool { return m.Role == event.RoleShard && int(m.Index) < was }
	vacant := len(s.forShards(func(d *dir) bool { return d.Offline == "" && !slices.ContainsFunc(d.stores, inUse) }))
	if n < was || !complete || vacant == len(dirs) || len(s.hard.ShardIncarnations) == 0 || s.hard.ReshardTo != 0 {
		return n
	}
	want := was + vacant*max(1, was/(len(dirs)-vacant))
	if configured {
		want = min(was+vacant, len(dirs))
	}
	return max(n, min(want, limit))
}

// recorded returns the shard count of the last start, or 0 if it is unknown.
func (s *Set) recorded() int {
	if s.hard.Cluster.IsZero() {
		return s.owned
	}
	return max(1, int(s.hard.Shards))
}

// CheckShardCount returns why a broker cannot change from was shards to n, or nil. hard is the state of its metadata
// store, and several is set if it has more than one directory.
func CheckShardCount(hard *store.HardState, was, n int, several bool) error {
	switch {
	case hard.ReshardTo != 0 && several:
		return errors.New("resharding was interrupted. Start once with only the original data directory")
	case n == was || !several && len(hard.BootstrapVoters) == 0:
		return nil
	case n < was:
		return fmt.Errorf("the broker has %d shards, and only a standalone broker with one data directory can have "+
			"fewer. Start with num.shards=%[1]d or more, and list all its directories in log.dirs. Nothing was "+
			"modified", was)
	}
	return nil
}

// Place assigns each of n shards to a directory, and logs the directories that need attention.
func (s *Set) Place(n int) error {
	was := cmp.Or(s.recorded(), n)
	if n < was && len(s.dirs) == 1 && s.owned > 0 && len(s.hard.BootstrapVoters) == 0 {
		return fmt.Errorf("the broker has %d shards, and cannot have fewer because it has used several data "+
			"directories, which may have tied replicas to their shards. Start with num.shards=%[1]d or more. Nothing "+
			"was modified", was)
	}
	if err := CheckShardCount(&s.hard, was, n, s.Several()); err != nil {
		return err
	}
	s.shards, s.firstAdded = make([]*dir, n), n
	if s.Several() || len(s.hard.BootstrapVoters) > 0 {
		s.firstAdded = was
	}
	missing, err := s.locateShards()
	if err != nil {
		return err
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

// locateShards assigns the shards that exist or were set aside to their directories, and returns the others.
func (s *Set) locateShards() (missing []int, err error) {
	for i := range s.shards {
		found := s.holding(shardMachine(i))
		marked := func(d *dir) bool {
			return d.Offline == "" && slices.Contains(d.names, shardName(i)+files.ReplacementSuffix)
		}
		if len(found) == 0 {
			found = s.forShards(marked)
		}
		switch len(found) {
		case 0:
			missing = append(missing, i)
		case 1:
			s.assign(i, found[0])
			if marked(found[0]) {
				found[0].SetAside = append(found[0].SetAside, i)
			}
		default:
			return nil, fmt.Errorf("shard-%d is in both %s and %s. Remove the copy that this broker did not use last",
				i, found[0].Path, found[1].Path)
		}
	}
	return missing, nil
}

func shardMachine(i int) event.Machine { return event.Machine{Role: event.RoleShard, Index: uint8(i)} }

func shardName(i int) string { return event.File{Kind: event.DirStore, Store: shardMachine(i)}.Path() }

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
	switch {
	case missing[0] >= s.firstAdded:
		return s.forShards(func(d *dir) bool { return d.Offline == "" }), nil
	case s.firstAdded < len(s.shards):
		return nil, fmt.Errorf("no shard can be added while shard-%d is missing. Mount its disk, or start with "+
			"num.shards=%d. Nothing was modified", missing[0], s.firstAdded)
	}
	marked := s.forShards(func(d *dir) bool { return d.Replacement })
	vacant := s.forShards(func(d *dir) bool { return !d.Replacement && len(d.stores)+len(d.Shards) == 0 })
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

// UnusedRemedy tells an operator how to make the broker use a directory that has no shard.
const UnusedRemedy = "raise or unset num.shards and restart the broker"

// Unused returns the paths of the usable directories that hold no store.
func (s *Set) Unused() (paths []string) {
	for _, d := range s.forShards(func(d *dir) bool { return d.Offline == "" && len(d.Shards) == 0 && d != s.home }) {
		paths = append(paths, d.Path)
	}
	return paths
}

func (s *Set) logPlacement() {
	for _, d := range s.dirs {
		switch log := s.cfg.Log.With("data", d.Path, "shards", d.Shards); {
		case d.Offline != "":
			log.Error("data directory is offline, and so are its replicas. Mount its disk, or run 'highwater storage "+
				"replace DIR' on a new one and restart the broker", "reason", d.Offline)
		case len(d.Shards) == 0 && d != s.home:
			log.Warn("data directory has no shard: " + UnusedRemedy)
		case slices.ContainsFunc(d.Shards, func(i int) bool { return i >= s.firstAdded }):
			log.Info("adding shards: new replicas prefer them, and 'highwater cluster log-dirs balance' moves others",
				"from", s.firstAdded, "to", len(s.shards))
		case len(d.SetAside) > 0:
			log.Warn("damaged shards were set aside: their replicas are copied from other brokers", "new", d.SetAside)
		case d.Replacement:
			log.Warn("data directory is a replacement: its replicas are copied from other brokers")
		}
	}
}
