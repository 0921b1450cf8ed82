package logdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// ownerFormat is the content of the owner file.
const ownerFormat = "node.id=%d\nnum.shards=%d\n"

// IsPartial reports whether root is one of several data directories of a broker.
func IsPartial(root string) bool { return exists(root, files.OwnerName) }

func exists(root, name string) bool {
	_, err := os.Stat(filepath.Join(root, name))
	return err == nil
}

// readMarker parses a marker file and reports whether it is valid.
func readMarker(root, name, format string, args ...any) bool {
	text, err := os.ReadFile(filepath.Join(root, name))
	if err == nil {
		_, err = fmt.Sscanf(string(text), format, args...)
	}
	return err == nil
}

// writeMarker writes a marker file durably. A crash can leave it invalid, which is the same as missing.
func writeMarker(root, name, text string) error {
	const perm = 0o644 // the broker may run as another user than the command
	path := filepath.Join(root, name)
	if old, err := os.ReadFile(path); err == nil && string(old) == text {
		return nil
	}
	if err := os.WriteFile(path, []byte(text), perm); err != nil {
		return err
	}
	return errors.Join(files.SyncPath(path), files.SyncPath(root))
}

func removeMarker(root, name string) error {
	err := os.Remove(filepath.Join(root, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, files.SyncPath(root))
}

func (s *Set) checkOwner(d *dir) error {
	var node event.NodeID
	var shards uint8
	if n, _ := fmt.Sscanf(string(d.owner), ownerFormat, &node, &shards); n < 2 { // An invalid file counts as missing.
		return nil
	}
	if node != s.cfg.Node {
		return fmt.Errorf("data directory %s belongs to broker %d, but this is broker %d. Return its disk to that "+
			"broker, or correct node.id. The directory was not modified", d.Path, node, s.cfg.Node)
	}
	s.owned = int(shards)
	return nil
}

// Confirm updates the marker files once the broker has registered with these directories. assigned is set if its
// replicas are assigned to particular shards. The owner file then stays even in a single directory, which prevents
// resharding.
func (s *Set) Confirm(assigned bool) (err error) {
	for _, d := range s.dirs {
		switch {
		case d.Offline != "":
			continue
		case (len(s.dirs) > 1 || assigned && s.owned > 0) && (len(d.Shards) > 0 || d == s.home):
			owner := fmt.Sprintf(ownerFormat, s.cfg.Node, len(s.shards))
			err = errors.Join(err, writeMarker(d.Path, files.OwnerName, owner))
		default:
			err = errors.Join(err, removeMarker(d.Path, files.OwnerName))
		}
		err = errors.Join(err, removeMarker(d.Path, files.ReplacementName), removeMarker(d.Path, recoveryName))
		err = errors.Join(err, removeMarker(d.Path, files.UnconfirmedName))
		for _, i := range d.SetAside {
			err = errors.Join(err, removeMarker(d.Path, shardName(i)+files.ReplacementSuffix))
		}
	}
	return err
}

// MarkReplacement declares that the empty directory root replaces a lost disk.
func MarkReplacement(root string) error {
	if err := CheckReplacement(root); err != nil {
		return err
	}
	return writeMarker(root, files.ReplacementName, "")
}

// CheckReplacement returns the error with which MarkReplacement would refuse root.
func CheckReplacement(root string) error {
	stores, err := listStores(root)
	if err != nil {
		return fmt.Errorf("%w. Mount the new disk and create the directory first", err)
	}
	if len(stores) > 0 {
		return fmt.Errorf("%s holds broker data, and only an empty directory can be a replacement", root)
	}
	return files.CheckNotForeign(root)
}
