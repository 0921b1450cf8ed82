package logdirs

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// Config names the directories of a broker.
type Config struct {
	Paths    []string // log.dirs
	Metadata string   // metadata.log.dir, or ""
	Node     event.NodeID
	Member   bool // other voters have the metadata log
	Log      *slog.Logger
	Known    KnownStores // updated by the Set; may be nil
	// Connections is max.connections, for which the caches of open files leave descriptors.
	Connections int
	// KeepsFailing and RetryMetadata come from the broker.Restart of the previous broker.
	KeepsFailing, RetryMetadata bool
}

// dir is one directory of a Set.
type dir struct {
	event.LogDir
	files        *files.Dir // nil if it could not be opened
	openErr      error      // why it could not be opened
	metadataOnly bool
	stores       []event.Machine // those found at startup
	names        []string        // its entries at startup
	owner        []byte          // the content of its owner file
}

// Set is the locked data directories of a broker. It does not change after Place.
type Set struct {
	cfg    Config
	dirs   []*dir
	home   *dir            // holds the metadata store
	hard   store.HardState // of that store; zero if it is new or invalid
	shards []*dir          // by shard
	owned  int             // shard count in the owner files; 0 if there is none
	// firstAdded is the index of the first shard that this start adds, or the shard count.
	firstAdded  int
	replacement metastore.Replacement
}

// Open locks the directories and finds the metadata store. One of several directories may be unusable.
func Open(cfg Config) (*Set, error) {
	if cfg.Known == nil {
		cfg.Known = KnownStores{}
	}
	s := &Set{cfg: cfg}
	for i, path := range append(slices.Clone(cfg.Paths), cfg.Metadata) {
		abs, err := filepath.Abs(path)
		if err != nil {
			return nil, fmt.Errorf("data directory: %w", err)
		}
		if path != "" && s.at(abs) == nil {
			s.dirs = append(s.dirs, &dir{LogDir: event.LogDir{Path: abs}, metadataOnly: i == len(cfg.Paths)})
		}
		if path == cfg.Metadata && path != "" {
			s.cfg.Metadata = abs
		}
	}
	for _, d := range s.dirs {
		if err := s.open(d); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	if err := s.findMetadata(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Set) at(path string) *dir {
	if i := slices.IndexFunc(s.dirs, func(d *dir) bool { return d.Path == path }); i >= 0 {
		return s.dirs[i]
	}
	return nil
}

func (s *Set) open(d *dir) (err error) {
	var earlier []string
	for _, other := range s.dirs[:slices.Index(s.dirs, d)] {
		earlier = append(earlier, other.Path)
	}
	if err := CheckDistinct(d.Path, earlier); err != nil {
		return err
	}
	err = s.cfg.Known.check(d.Path, s.cfg.Member)
	if err == nil {
		d.files, err = files.Open(d.Path)
	}
	if err == nil {
		d.files.ShareOpenFiles(len(s.dirs), s.cfg.Connections)
		err = d.scan()
	}
	_, inUse := errors.AsType[*files.InUse](err)
	_, foreign := errors.AsType[*files.Foreign](err)
	switch {
	case err == nil:
		d.Replacement = slices.Contains(d.names, files.ReplacementName)
		if err := s.checkAccess(d); err != nil {
			return err
		}
		return s.checkOwner(d)
	case d.names != nil && !s.cfg.KeepsFailing && files.IsInaccessible(err):
		return files.AccessError(d.Path, err)
	case len(s.dirs) == 1 && d.files != nil: // Only the errors of files.Open have a remedy already.
		return cmp.Or(files.AccessError(d.Path, err), err)
	case inUse || foreign || len(s.dirs) == 1:
		return err
	}
	d.Offline, d.openErr = err.Error(), err
	return nil
}

// scan reads what d holds. A marker that cannot be read must not pass for a missing one.
func (d *dir) scan() (err error) {
	d.names, err = listNames(d.Path)
	if err == nil && slices.Contains(d.names, files.OwnerName) {
		d.owner, err = os.ReadFile(filepath.Join(d.Path, files.OwnerName))
	}
	if err == nil {
		d.stores, err = listStores(d.Path)
	}
	return err
}

func listNames(root string) (names []string, err error) {
	entries, err := os.ReadDir(root)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// CheckDistinct returns an error if one of the other paths leads to the same directory as path.
func CheckDistinct(path string, others []string) error {
	info, _ := os.Stat(path) // SameFile is false for a missing directory
	for _, other := range others {
		if otherInfo, _ := os.Stat(other); os.SameFile(info, otherInfo) {
			return fmt.Errorf("%s and %s are the same directory. Check the links and mounts, or remove one from "+
				"log.dirs", other, path)
		}
	}
	return nil
}

// listStores returns the stores whose directories under root are not empty.
func listStores(root string) (stores []event.Machine, err error) {
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		m, ok := files.ParseStore(e.Name())
		if !ok || e.Type().IsRegular() {
			continue
		}
		inside, err := os.ReadDir(filepath.Join(root, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("read data directory: %w", err)
		}
		if len(inside) > 0 {
			stores = append(stores, m)
		}
	}
	return stores, nil
}

// Several reports whether the broker's stores are, or were at the last start, in more than one directory.
func (s *Set) Several() bool { return len(s.dirs) > 1 || s.owned > 0 }

// used reports whether the broker may have served from these directories.
func (s *Set) used() bool { return s.owned > 0 || len(s.hard.ShardIncarnations) > 0 }

// Home returns the directory of the metadata store.
func (s *Set) Home() *files.Dir { return s.home.files }

// Dirs returns the directories with their shards.
func (s *Set) Dirs() (list []event.LogDir) {
	for _, d := range s.dirs {
		list = append(list, d.LogDir)
	}
	return list
}

// Root returns the directory in which m's store is expected to exist, or "" if it is offline, new or being replaced.
func (s *Set) Root(m event.Machine) string {
	i := int(m.Index)
	if m == event.MetadataManager || i >= len(s.shards) { // resharding removes such a shard
		return s.home.Path
	}
	d := s.shards[i]
	if d.Offline != "" || d.Replacement && s.Several() || i >= s.firstAdded || slices.Contains(d.SetAside, i) {
		return ""
	}
	return d.Path
}

// Space returns the free and total bytes of a directory's file system, or -1 if they are unknown.
func (s *Set) Space(path string) (free, size int64) {
	if d := s.at(path); d != nil && d.Offline == "" {
		if free, size, err := d.files.Space(); err == nil {
			return free, size
		}
	}
	return -1, -1
}

// Close unlocks the directories.
func (s *Set) Close() (err error) {
	for _, d := range s.dirs {
		if d.files != nil {
			err = errors.Join(err, d.files.Close())
		}
	}
	return err
}
