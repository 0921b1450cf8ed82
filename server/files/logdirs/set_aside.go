package logdirs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/highwater-log/highwater/server/files"
)

// DiscardShard sets the damaged store of a shard aside after the broker has stopped, so that the next start creates an
// empty one.
func (s *Set) DiscardShard(shard int) error {
	if err := s.RemoveDiscarded(shard); err != nil {
		return err
	}
	s.cfg.Known.forget(s.shards[shard].Path, shardMachine(shard))
	return setAside(s.shards[shard].Path, shard, files.DiscardedSuffix)
}

// Discarded returns the shards that have a store that DiscardShard set aside.
func (s *Set) Discarded() (shards []int) {
	for i, d := range s.shards {
		if d.Offline == "" && exists(d.Path, shardName(i)+files.DiscardedSuffix) {
			shards = append(shards, i)
		}
	}
	return shards
}

// RemoveDiscarded deletes the store that DiscardShard set aside, if there is one.
func (s *Set) RemoveDiscarded(shard int) error {
	return os.RemoveAll(filepath.Join(s.shards[shard].Path, shardName(shard)+files.DiscardedSuffix))
}

// ReplaceShard makes the stopped broker whose data directory is root start with an empty store for a shard. It returns
// the new path of the former store, which the broker never deletes.
func ReplaceShard(root string, shard int) (kept string, err error) {
	if !exists(root, shardName(shard)) {
		return "", fmt.Errorf("%s has no %s. Name the data directory that contains it", root, shardName(shard))
	}
	kept = filepath.Join(root, shardName(shard)+files.DamagedSuffix)
	if exists(kept, "") {
		return "", fmt.Errorf("%s is left from an earlier replacement. Move or delete it first", kept)
	}
	unlock, err := files.Lock(root)
	if err != nil {
		return "", fmt.Errorf("expected the data directory of a stopped broker: %w", err)
	}
	return kept, errors.Join(setAside(root, shard, files.DamagedSuffix), unlock())
}

// setAside renames a store. The marker comes first, so that no crash leaves the shard merely missing.
func setAside(root string, shard int, suffix string) error {
	from := filepath.Join(root, shardName(shard))
	if err := files.CheckSameVolume(root, shardMachine(shard)); err != nil {
		return fmt.Errorf("cannot set %s aside: %w. Check that its volumes are mounted", from, err)
	}
	if err := writeMarker(root, shardName(shard)+files.ReplacementSuffix, ""); err != nil {
		return err
	}
	if err := os.Rename(from, from+suffix); err != nil {
		return fmt.Errorf("set a damaged shard aside: %w", err)
	}
	return files.SyncPath(root)
}
