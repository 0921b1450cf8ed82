package files

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/highwater-log/highwater/core/event"
	"golang.org/x/sys/unix"
)

// CheckSameVolume returns an error if a directory of m's store is a mount point or is on a different volume than
// root. Resharding could neither rename files out of such a directory nor remove it.
func CheckSameVolume(root string, m event.Machine) error {
	var whole unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, root, 0, unix.STATX_BASIC_STATS, &whole); err != nil {
		return fmt.Errorf("stat %s: %w", root, err)
	}
	for _, kind := range []event.FileKind{event.DirStore, event.DirJournal, event.DirTopics} {
		dir := event.File{Kind: kind, Store: m}.Path()
		var part unix.Statx_t
		err := unix.Statx(unix.AT_FDCWD, filepath.Join(root, filepath.FromSlash(dir)), 0, unix.STATX_BASIC_STATS, &part)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return fmt.Errorf("stat %s: %w", dir, err)
		case part.Dev_major != whole.Dev_major || part.Dev_minor != whole.Dev_minor ||
			part.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0:
			return fmt.Errorf("%s is a mount point or is on a separate volume", dir)
		}
	}
	return nil
}
