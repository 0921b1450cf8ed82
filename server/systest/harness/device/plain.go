package device

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Mount returns the mount point of a fresh file system of the given kind (ext4 or xfs) and size in bytes. Unlike a
// Disk it injects no faults, and is about as fast as the temporary directory that holds its image. It skips the test if
// a prerequisite is missing. The file system is destroyed when the test ends.
func Mount(t testing.TB, kind string, size int64) string {
	t.Helper()
	if reason := SkipReason(kind); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size), format(kind, image)); err != nil {
		t.Fatal(err)
	}
	err := withLoop(image, func(name string) error { return unix.Mount(name, dir, kind, unix.MS_NOATIME, "") })
	if err != nil {
		t.Fatalf("mount %s from %s: %v", kind, image, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}
