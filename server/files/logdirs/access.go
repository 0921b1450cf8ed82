package logdirs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// checkAccess returns an error if a marker or a file of a store is inaccessible. Recovery opens only some of the files,
// and other stores have written by then.
//
// The last attempt of a broker with several directories omits the shards. Recovery then takes an inaccessible shard
// offline, whereas an error here would end the process, and with it the service of the other disks.
func (s *Set) checkAccess(d *dir) error {
	for _, name := range []string{files.OwnerName, recoveryName} {
		if _, err := os.ReadFile(filepath.Join(d.Path, name)); files.IsInaccessible(err) {
			return files.AccessError(d.Path, err)
		}
	}
	for _, m := range d.stores {
		if m.Role == event.RoleShard && s.cfg.LastAttempt && len(s.dirs) > 1 {
			continue
		}
		if err := d.files.CheckAccess(event.File{Kind: event.DirStore, Store: m}); err != nil {
			return err
		}
	}
	return nil
}

// checkMetadataAbsent returns an error if d may have an intact metadata store that is only inaccessible. The same
// mistake on every voter would otherwise replace all copies of the metadata log with empty ones.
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
