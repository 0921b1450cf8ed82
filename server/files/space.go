package files

import (
	"fmt"

	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

// Space returns the bytes available to unprivileged users on the directory's file system, and its total size.
func (d *Dir) Space() (free, size int64, err error) {
	var s unix.Statfs_t
	if err := unix.Fstatfs(d.fd, &s); err != nil {
		return 0, 0, fmt.Errorf("statfs %s: %w", d.root, err)
	}
	free, size = platform.Space(&s)
	return free, size, nil
}
