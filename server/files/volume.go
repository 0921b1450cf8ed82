package files

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/platform"
)

// CheckSameVolume returns an error if a directory of m's store is a mount point or is on a different volume than
// root. Resharding could neither rename files out of such a directory nor remove it.
func CheckSameVolume(root string, m event.Machine) error {
	whole, _, err := platform.Volume(root)
	if err != nil {
		return fmt.Errorf("stat %s: %w", root, err)
	}
	for _, kind := range []event.FileKind{event.DirStore, event.DirJournal, event.DirTopics} {
		dir := event.File{Kind: kind, Store: m}.Path()
		part, mountPoint, err := platform.Volume(filepath.Join(root, filepath.FromSlash(dir)))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return fmt.Errorf("stat %s: %w", dir, err)
		case part != whole || mountPoint:
			return fmt.Errorf("%s is a mount point or is on a separate volume", dir)
		}
	}
	return nil
}
