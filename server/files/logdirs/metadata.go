package logdirs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// metadataCopy is a metadata store that was found at startup.
type metadataCopy struct {
	dir *dir
	store.Examination
}

// compareUse orders the copies of one broker by when they were last used.
func compareUse(a, b metadataCopy) int {
	x, y := a.Hard.ShardIncarnations, b.Hard.ShardIncarnations // empty if the copy never matched the shards
	return cmp.Or(len(x)-len(y), cmp.Compare(a.Hard.Term, b.Hard.Term), slices.CompareFunc(x, y, func(m, n uint64) int {
		if m == 0 || n == 0 { // the shard was offline whenever that copy was used
			return 0
		}
		return cmp.Compare(m, n)
	}))
}

// findMetadata selects the metadata store. There are two if a disk returns after its store was fetched again. Each has
// its own voter identity, so either would be safe, but only the more recent one has a vote.
func (s *Set) findMetadata() error {
	var copies []metadataCopy
	for _, d := range s.holding(event.MetadataManager) {
		found, err := files.ReadStoreWithoutJournal(d.Path, event.MetadataManager)
		x := store.Examine(found)
		if err != nil || x.Refusal != nil && (x.Refusal.OtherVersion || !s.cfg.Member) {
			s.home = d // the caller's validation reports it
			return nil //nolint:nilerr // see above
		}
		copies = append(copies, metadataCopy{d, x})
	}
	if len(copies) == 0 {
		return s.placeMetadata()
	}
	best := slices.MaxFunc(copies, compareUse)
	s.home, s.hard = best.dir, best.Hard
	for _, c := range copies {
		reason := "a more recent one is in " + best.dir.Path
		sameVoter := c.Hard.Directory == best.Hard.Directory // a manual copy, which may lack votes
		unrelated := c.Hard.Cluster != best.Hard.Cluster || c.Hard.Node != best.Hard.Node
		switch {
		case c.Refusal != nil:
			reason = c.Refusal.Text
		case c.dir == best.dir:
			continue
		case !s.cfg.Member || sameVoter || unrelated && len(c.Hard.ShardIncarnations) > 0:
			return fmt.Errorf("the metadata store home/ is in both %s and %s. Remove the copy that this broker did "+
				"not use last", best.dir.Path, c.dir.Path)
		}
		if err := s.discardMetadata(c.dir, reason); err != nil {
			return err
		}
	}
	return nil
}

// placeMetadata chooses the directory for a new metadata store.
func (s *Set) placeMetadata() error {
	for _, d := range s.dirs {
		if err := d.checkMetadataAbsent(); err != nil {
			return err
		}
	}
	s.home = cmp.Or(s.at(s.cfg.Metadata), s.dirs[0])
	switch {
	case !s.used() && s.home.Offline != "":
		return errors.New(s.home.Offline)
	case !s.used():
		return nil
	case !s.cfg.Member:
		return errors.New("no data directory has the metadata store home/, and there is no other voter to fetch it " +
			"from. Mount the disk that holds it, and list it in log.dirs or metadata.log.dir")
	}
	for _, d := range append([]*dir{s.home}, s.dirs...) {
		if d.Offline == "" && (d.Replacement || len(d.stores) > 0 || IsPartial(d.Path)) { // not a bare mount point
			s.home = d
			break
		}
	}
	s.cfg.Log.Warn("the metadata log is missing, and is fetched from the quorum", "data", s.home.Path)
	return nil
}

// DiscardMetadata sets the damaged metadata store of a halted cluster member aside, so that the next start fetches it.
func (s *Set) DiscardMetadata(reason string) error { return s.discardMetadata(s.home, reason) }

func (s *Set) discardMetadata(d *dir, reason string) error {
	from := d.files.Path(event.File{Kind: event.DirStore, Store: event.MetadataManager})
	to := filepath.Join(d.Path, files.DiscardedName)
	if err := errors.Join(os.RemoveAll(to), os.Rename(from, to), files.SyncPath(d.Path)); err != nil {
		return fmt.Errorf("set the metadata store aside: %w. Empty %s, then start the broker", err, from)
	}
	s.cfg.Known.forget(d.Path, event.MetadataManager)
	// The remedy of a refusal and its last sentence apply only until the rename.
	reason, _, _ = strings.Cut(reason, ". Restore ")
	reason = strings.TrimSuffix(reason, ". The directory was not modified")
	s.cfg.Log.Warn("set a copy of the metadata log aside. No action is needed while the quorum has a majority",
		"path", to, "reason", reason)
	return nil
}
