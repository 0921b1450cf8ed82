package logtool

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/node"
)

// offline lists the segments found at a path and, for a whole data directory, their stores.
type offline struct {
	stores   []offlineStore
	segments []segment
	root     string // data directory; empty for a partition directory or a single file
	mismatch string // why the stores do not belong together; empty if they do
}

// offlineStore is one store, validated as at broker startup.
type offlineStore struct {
	machine event.Machine
	*store.Inspection
}

// segment is one segment file. A partition's segments share a directory and are listed in offset order.
type segment struct {
	path    string
	dir     string
	start   int64 // log start offset, if known
	written int64 // bytes covered by a checkpoint; -1 if unknown, to read the whole file
	open    bool  // may end in a partial batch: the last segment, read without its store
	// store is the store's record of the segment, or nil if it is read without its store.
	store *store.SegmentInspection
	read  store.ReadFunc // reads the store's other files
}

// readOffline reads a data directory, partition directory or segment file.
func readOffline(path string) (*offline, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return &offline{segments: []segment{{path: path, dir: filepath.Dir(path), written: -1, open: true}}}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	found, previous := &offline{}, ""
	for _, e := range entries {
		if !e.IsDir() && strings.HasSuffix(e.Name(), ".log") { // name order is offset order
			base, _, _ := strings.Cut(strings.TrimSuffix(e.Name(), ".log"), "-")
			if base == previous {
				return nil, fmt.Errorf("%s has several revisions of segment %s, and only the checkpoint shows which "+
					"is current: pass the data directory instead", path, base)
			}
			previous = base
			found.segments = append(found.segments, segment{
				path: filepath.Join(path, e.Name()), dir: path, written: -1,
			})
		}
	}
	if n := len(found.segments); n > 0 {
		found.segments[n-1].open = true
		return found, nil
	}
	return readDataDir(path, entries)
}

// readDataDir reads the stores of a data directory. It fails if a broker holds the directory lock.
func readDataDir(root string, entries []os.DirEntry) (*offline, error) {
	unlock, err := files.Lock(root)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is neither a data directory nor a partition directory", root)
	}
	if err != nil {
		return nil, err
	}
	found, shards := &offline{root: root}, 0 // the shard count comes from home/, which sorts first
	for _, e := range entries {
		m, ok := files.ParseStore(e.Name())
		if !ok || !e.IsDir() {
			continue
		}
		image, err := files.ReadStore(root, m)
		if err != nil {
			return nil, errors.Join(err, unlock())
		}
		s := offlineStore{machine: m, Inspection: store.Inspect(image)}
		if moving := s.Hard.ReshardTo; moving != 0 {
			return nil, errors.Join(fmt.Errorf("%s is being resharded from %d to %d shards and cannot be inspected. "+
				"Start a broker on it to finish resharding", root, s.Hard.Shards, moving), unlock())
		}
		if m == event.MetadataManager {
			shards = max(1, int(s.Hard.Shards))
		} else if s.Hard.Directory.IsZero() && int(m.Index) >= shards && shards > 0 && image.Hard == nil {
			continue // left over from an abandoned increase of the shard count
		}
		found.stores = append(found.stores, s)
		for _, p := range s.Partitions {
			for i := range p.Segments {
				seg := &p.Segments[i]
				path := filepath.Join(root, filepath.FromSlash(seg.File.Path()))
				found.segments = append(found.segments, segment{
					path: path, dir: filepath.Dir(path), start: p.Start, written: seg.Written, store: seg,
					read: image.Segment,
				})
			}
		}
	}
	found.mismatch, err = node.FindStoreMismatch(root)
	return found, errors.Join(err, unlock())
}
