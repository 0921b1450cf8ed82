package logdirs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// checkAccess returns an error if a marker or a file of a store is inaccessible. Recovery opens only some of the files,
// and other stores have written by then.
//
// A broker with several directories that keeps failing omits the shards. Recovery then takes an inaccessible shard
// offline, whereas an error here would keep the other disks from serving.
func (s *Set) checkAccess(d *dir) error {
	if _, err := os.ReadFile(filepath.Join(d.Path, recoveryName)); files.IsInaccessible(err) {
		return files.AccessError(d.Path, err)
	}
	for _, m := range d.stores {
		if m.Role == event.RoleShard && s.cfg.KeepsFailing && len(s.dirs) > 1 {
			continue
		}
		if err := d.files.CheckAccess(event.File{Kind: event.DirStore, Store: m}); err != nil {
			return err
		}
	}
	return nil
}

// CheckAccess returns an error if Open would now refuse a file of a directory that is online. It visits every file,
// modifies nothing, and stays valid after Close. Call it after Place.
func (s *Set) CheckAccess() error {
	for _, d := range s.dirs {
		if d.Offline != "" {
			continue
		}
		var stores []event.Machine
		if d == s.home {
			stores = append(stores, event.MetadataManager)
		}
		for _, shard := range d.Shards {
			stores = append(stores, shardMachine(shard))
		}
		for _, m := range stores {
			if err := d.files.CheckAccess(event.File{Kind: event.DirStore, Store: m}); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkMetadataAbsent returns an error if d may have an intact metadata store that is only inaccessible. That is a
// mistake for the operator to correct, and no reason to give up a vote.
func (d *dir) checkMetadataAbsent() error {
	// The kernel remounts a failed disk read-only, or removes its device.
	isGone := errors.Is(d.openErr, syscall.ENODEV) || errors.Is(d.openErr, syscall.ENXIO)
	if isGone || errors.Is(d.openErr, syscall.EROFS) {
		return nil
	}
	home := event.File{Kind: event.DirStore, Store: event.MetadataManager}
	if _, err := os.Stat(filepath.Join(d.Path, home.Path())); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return files.AccessError(d.Path, d.openErr)
}

// OfflineChecks returns a function for each offline directory, which reports whether the directory is usable again and
// has stores of this broker. It may block on a hung disk, and stays valid after Close. Call it after Place.
func (s *Set) OfflineChecks() (checks []func() bool) {
	for _, d := range s.dirs {
		if d.Offline == "" || d.Path == "" {
			continue
		}
		known := KnownStores{d.Path: slices.Clone(s.cfg.Known[d.Path])}
		checks = append(checks, func() bool {
			now, other := &dir{LogDir: event.LogDir{Path: d.Path}}, &Set{cfg: Config{Node: s.cfg.Node}}
			if now.scan() != nil || len(now.stores) == 0 || other.checkOwner(now) != nil ||
				known.check(d.Path, s.cfg.Member) != nil {
				return false
			}
			_, err := files.Probe(d.Path)
			return err == nil
		})
	}
	return checks
}
