package logdirs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/files"
)

// findMetadata selects the metadata store, or the directory for a new one.
func (s *Set) findMetadata() error {
	found := make([]metastore.Dir, len(s.dirs))
	for i, d := range s.dirs {
		var err error
		found[i], err = d.describeMetadata()
		if errors.Is(err, syscall.ENOTDIR) {
			s.home = d
			return nil // The caller's validation has the remedy.
		}
		if err != nil {
			return fmt.Errorf("read data directory: %w", err)
		}
	}
	holders := s.holding(event.MetadataManager)
	for _, d := range holders {
		x := found[slices.Index(s.dirs, d)].Current
		s.home, s.hard = d, x.Hard
		if x.Refusal != nil && (x.Refusal.OtherVersion || !s.cfg.Member) {
			return nil // The caller's validation reports it.
		}
	}
	if len(holders) == 0 {
		if err := s.chooseVacant(); err != nil {
			return err
		}
	}
	if s.cfg.Member {
		return s.placeMetadata(found)
	}
	if len(holders) > 1 {
		return fmt.Errorf("the metadata store home/ is in both %s and %s. Remove the copy that this broker did not "+
			"use last", holders[0].Path, holders[1].Path)
	}
	return nil
}

// describeMetadata reads the control files of the metadata stores in d. An offline directory has none.
func (d *dir) describeMetadata() (metastore.Dir, error) {
	found := metastore.Dir{Path: d.Path}
	if d.Offline != "" {
		return found, nil
	}
	found.Marked = slices.Contains(d.names, files.UnconfirmedName)
	if slices.Contains(d.stores, event.MetadataManager) {
		small, err := files.ReadStoreWithoutJournal(d.Path, event.MetadataManager)
		if err != nil {
			return found, err
		}
		found.Current = new(store.Examine(small))
	}
	if slices.Contains(d.names, files.DiscardedName) {
		small, err := files.ReadDiscardedMetadata(d.Path)
		found.SetAside = new(store.Examine(small))
		if err != nil { // The broker may not need this copy.
			found.SetAside.Refusal = &store.Refusal{Text: err.Error()}
		}
	}
	return found, nil
}

// chooseVacant chooses the directory for a new metadata store.
func (s *Set) chooseVacant() error {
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
		// This skips a bare mount point.
		if d.Offline == "" && (d.Replacement || len(d.stores) > 0 || slices.Contains(d.names, files.OwnerName)) {
			s.home = d
			break
		}
	}
	s.cfg.Log.Warn("the metadata log is missing, and is fetched from the quorum", "data", s.home.Path)
	return nil
}

// placeMetadata carries out what the core decides for a cluster member.
func (s *Set) placeMetadata(found []metastore.Dir) error {
	isShard := func(m event.Machine) bool { return m.Role == event.RoleShard }
	hasShards := slices.ContainsFunc(s.dirs, func(d *dir) bool { return slices.ContainsFunc(d.stores, isShard) })
	p, err := metastore.Place(found, metastore.Options{
		Vacant: slices.Index(s.dirs, s.home), HasShards: hasShards, HasServed: s.owned > 0, Retry: s.cfg.RetryMetadata,
	})
	if err != nil {
		return err
	}
	for _, step := range p.Steps {
		if err := s.apply(s.dirs[step.Dir], step.Action, step.Reason); err != nil {
			return err
		}
	}
	s.home, s.hard, s.replacement = s.dirs[p.Dir], p.Hard, p.Replacement
	return nil
}

// Replacement returns the value for broker.Config.Replacement.
func (s *Set) Replacement() metastore.Replacement { return s.replacement }

// DiscardMetadata puts the damaged metadata store of a halted cluster member out of use, so that the next start
// fetches it.
func (s *Set) DiscardMetadata(reason string) error {
	names, err := listNames(s.home.Path)
	if err != nil {
		return err
	}
	found := metastore.Dir{Marked: slices.Contains(names, files.UnconfirmedName)}
	if slices.Contains(names, files.DiscardedName) {
		found.SetAside = &store.Examination{}
	}
	return s.apply(s.home, metastore.Discard(found), reason)
}

// apply changes the metadata stores of d durably.
func (s *Set) apply(d *dir, action metastore.Action, reason string) (err error) {
	current := d.files.Path(event.File{Kind: event.DirStore, Store: event.MetadataManager})
	aside := filepath.Join(d.Path, files.DiscardedName)
	s.cfg.Known.forget(d.Path, event.MetadataManager)
	var message string
	switch action {
	case metastore.Mark:
		return writeMarker(d.Path, files.UnconfirmedName, "")
	case metastore.SetAside:
		message = "set a copy of the metadata log aside. No action is needed while the quorum has a majority"
		err = errors.Join(os.RemoveAll(aside), os.Rename(current, aside))
	case metastore.Delete:
		message = "deleted an unconfirmed replacement of the metadata log"
		// The mark keeps a partly deleted store from displacing the one that was set aside.
		if err = writeMarker(d.Path, files.UnconfirmedName, ""); err == nil {
			err = os.RemoveAll(current)
		}
	case metastore.Restore:
		message = "returning to the copy of the metadata log that was set aside"
		if err = removeMarker(d.Path, files.UnconfirmedName); err == nil {
			err = syscall.Rename(aside, current) // Unlike os.Rename, this replaces an empty directory.
		}
	}
	if err = errors.Join(err, files.SyncPath(d.Path)); err != nil {
		return fmt.Errorf("replace the metadata store %s: %w. Check its disk and permissions", current, err)
	}
	// The remedy of a refusal and its last sentence no longer apply.
	reason, _, _ = strings.Cut(reason, ". Restore ")
	reason = strings.TrimSuffix(reason, ". The directory was not modified")
	s.cfg.Log.Warn(message, "data", d.Path, "reason", reason)
	return nil
}
