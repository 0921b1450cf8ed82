package files

import (
	"os"
	"testing"
)

// tmpfs stands in for btrfs, which only root can mount. Both accept RWF_DSYNC.
func TestProbe_AvoidsDSyncOnAnUntestedFileSystem(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "highwater-") //nolint:usetesting // The directory must be on tmpfs.
	if err != nil {
		t.Skip("needs a tmpfs:", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // best effort
	switch m, err := Probe(dir); {
	case err != nil || m.DSync:
		t.Errorf("got %s and the error %v, want fdatasync", m, err)
	case !m.Direct:
		t.Skip("tmpfs has no O_DIRECT before Linux 6.6")
	}
}
