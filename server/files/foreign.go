package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// Entries that package logdirs keeps beside the stores.
const (
	OwnerName       = "owner"                    // names the broker, in each of several data directories
	ReplacementName = "replacement"              // allows lost shards to be created in this directory
	DiscardedName   = "home.discarded"           // the last metadata store that was set aside
	SetAsideName    = "set-aside"                // copies of replicas that the metadata has lost
	UnconfirmedName = "home" + ReplacementSuffix // the broker has not registered with this metadata store
)

// Suffixes of the name of a shard's store, for the entries that package logdirs keeps while it replaces that store.
const (
	ReplacementSuffix = ".replacement" // allows the shard to be created again
	DiscardedSuffix   = ".discarded"   // the store that the broker set aside, and deletes once it is rebuilt
	DamagedSuffix     = ".damaged"     // the store that an operator set aside
)

// Foreign is the error for a directory that contains unrelated files and no store.
type Foreign struct {
	Root string
	Name string // one of the unrelated entries
}

// Error implements error.
func (e *Foreign) Error() string {
	return fmt.Sprintf("directory %s contains %q and no broker data: choose an empty directory or an existing data "+
		"directory with --data or log.dirs. The directory was not modified", e.Root, e.Name)
}

// CheckNotForeign rejects a directory that contains unrelated entries and no store. It accepts a missing directory,
// and unrelated entries next to a store.
func CheckNotForeign(root string) error {
	info, err := os.Stat(root)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory: choose one with --data or log.dirs", root)
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		return err
	}
	other := ""
	for _, e := range entries {
		if _, store := ParseStore(e.Name()); store && e.IsDir() {
			return nil
		}
		if !isInitialEntry(e.Name()) {
			other = e.Name()
		}
	}
	if other != "" {
		return &Foreign{Root: root, Name: other}
	}
	return nil
}

// isInitialEntry reports whether name is expected in a data directory that has no store yet.
func isInitialEntry(name string) bool {
	for _, suffix := range []string{ReplacementSuffix, DiscardedSuffix, DamagedSuffix} {
		if store, found := strings.CutSuffix(name, suffix); found {
			_, ok := ParseStore(store)
			return ok
		}
	}
	return name == lockName || name == probeName || name == "lost+found" || name == OwnerName ||
		name == ReplacementName || name == SetAsideName
}
