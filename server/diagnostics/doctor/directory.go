package doctor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/platform"
)

// directory holds what the checks of one data directory pass on to the later ones.
type directory struct {
	path   string
	config *config.Config

	existing string // path or its nearest ancestor that exists, without symbolic links
	mode     files.Mode
}

func (d *directory) checks(timeout time.Duration) []check {
	const longestMeasurement = 2 * time.Second
	return []check{
		{"directory", d.checkAccess, true},
		{"file-system", d.checkFileSystem, false},
		{"free-space", d.checkSpace, false},
		{"direct-io", d.withScratchFile(d.checkMode), true},
		{"io-uring", d.withScratchFile(d.checkUring), false},
		{"flush-latency", d.withScratchFile(func(path string) Result {
			return d.checkFlushes(path, min(longestMeasurement, timeout/2))
		}), false},
	}
}

const accessRemedy = "Run this command as the broker's user. Give that user the directory, or choose another one."

func (d *directory) checkAccess() Result {
	if err := files.CheckNotForeign(d.path); err != nil {
		const remedy = "Set log.dirs to an empty directory or a data directory that this user can read."
		return problem(Failure, remedyFor(err, remedy), "%v", err)
	}
	absolute, err := filepath.Abs(d.path)
	state := "exists"
	for err == nil {
		d.existing, err = filepath.EvalSymlinks(absolute)
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		if target, err := os.Readlink(absolute); err == nil {
			return problem(Failure, "Mount the disk, or create the link's target.",
				"%s is a symbolic link to %s, which does not exist", absolute, target)
		}
		absolute, err = filepath.Dir(absolute), nil
		state = "does not exist, and would be created in " + absolute
	}
	if err == nil {
		err = unix.Access(d.existing, unix.R_OK|unix.W_OK|unix.X_OK)
	}
	if err != nil {
		return problem(Failure, remedyFor(err, accessRemedy), "cannot write to %s: %v", absolute, err)
	}
	if pid := lockHolder(d.path); pid != 0 {
		return passed("in use by process %d", pid)
	}
	return passed("%s", state)
}

func (d *directory) checkFileSystem() Result {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return problem(Warning, procRemedy, "the file system is unknown: %v", err)
	}
	return rateMount(findMount(string(table), d.existing))
}

func (d *directory) checkSpace() Result {
	var s unix.Statfs_t
	if err := unix.Statfs(d.existing, &s); err != nil {
		return problem(Failure, remedyFor(err, deviceRemedy), "statfs: %v", err)
	}
	free, size := platform.Space(&s)
	return rateSpace(free, size, d.config.ReserveBytes)
}

// rateSpace rates the free bytes of a file system. reserve is log.reserve.bytes.
func rateSpace(free, size, reserve int64) Result {
	const (
		smallestJournal = 64 << 20
		lowPercent      = 15 // as in the alert rules
		remedy          = "Free some space, lower the retention of topics, or use a larger disk."
	)
	detail := fmt.Sprintf("%s of %s are free", humanize.IBytes(uint64(free)), humanize.IBytes(uint64(size)))
	switch {
	case free < smallestJournal+reserve:
		return problem(Failure, remedy, "%s, too little for the journal and reserve of a shard", detail)
	case free < size/100*lowPercent:
		return problem(Warning, remedy, "%s, less than %d%%", detail, lowPercent)
	}
	return passed("%s", detail)
}

const deviceRemedy = "Check the device, the free space and the kernel log."

// remedyFor returns the remedy for an error that points to the disk, and otherwise fallback.
func remedyFor(err error, fallback string) string {
	const replace = " If it has failed, replace it: see docs/operating/disks.md."
	errno, _ := errors.AsType[unix.Errno](err)
	switch errno {
	case unix.ENODATA: // Linux reports a media error in this way for direct I/O.
		return "The disk reports a media error. Check its SMART data and the kernel log." + replace
	case unix.EIO, unix.ENODEV, unix.ENXIO:
		return "The disk is disconnected or failing, or its file system has shut down. Check the kernel log." + replace
	case unix.EROFS:
		return "Mount the file system for writing. The kernel makes it read-only after a disk error, so check the " +
			"kernel log first." + replace
	case unix.ENOSPC, unix.EDQUOT:
		return "Free some space or inodes, or raise the quota."
	}
	return fallback
}

// withScratchFile returns a probe that passes the path of a temporary file in the directory to use.
func (d *directory) withScratchFile(use func(path string) Result) func() Result {
	return func() Result {
		file, err := openUnnamed(d.existing)
		if err != nil {
			return problem(Failure, remedyFor(err, accessRemedy), "cannot create a file: %v", err)
		}
		defer func() { _ = file.Close() }() // its content is not needed
		return use(fmt.Sprintf("/proc/self/fd/%d", file.Fd()))
	}
}

// openUnnamed creates a file that has no name in dir. A name could make a starting broker reject the directory.
func openUnnamed(dir string) (*os.File, error) {
	if file, err := os.OpenFile(dir, os.O_RDWR|platform.OpenUnnamed, 0o600); err == nil {
		return file, nil
	}
	file, err := os.CreateTemp(dir, ".doctor-") // the file system lacks O_TMPFILE
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (d *directory) checkMode(scratch string) Result {
	var err error
	d.mode, err = files.ProbeFile(scratch)
	switch {
	case err != nil:
		return problem(Failure, remedyFor(err, deviceRemedy), "cannot write a block and read it back: %v", err)
	case !d.mode.Direct:
		return problem(Warning, "Use ext4 or XFS on a local disk.",
			"O_DIRECT does not work, so writes pass through the page cache (%s)", d.mode)
	}
	return passed("%s", d.mode)
}

func (d *directory) checkUring(scratch string) Result {
	return rateUring(diskloop.CheckUring(scratch, d.mode), d.config.DiskLoop)
}

// rateUring rates why io_uring is unavailable, or nil. choice is disk.loop.
func rateUring(unavailable error, choice string) Result {
	const allow = "Allow the system calls io_uring_setup, io_uring_enter and io_uring_register"
	switch {
	case unavailable == nil:
		return passed("a durable write and a read succeeded")
	case choice == config.LoopPosix:
		return passed("unavailable, and not used with %s=%s", config.DiskLoop, choice)
	case choice == config.LoopUring:
		return problem(Failure, allow+", or set disk.loop=auto.", "%s=%s is unavailable: %v", config.DiskLoop, choice,
			unavailable)
	}
	return problem(Warning, allow+", or set disk.loop=posix to accept this.",
		"the broker would use plain system calls: %v", unavailable)
}

// checkFlushes times durable writes of one block, which overwrite allocated space as a journal's do. It stops after
// the write that exceeds limit.
func (d *directory) checkFlushes(scratch string, limit time.Duration) Result {
	const blocks, writes = 16, 200
	fd, err := files.OpenMode(scratch, d.mode)
	if err != nil {
		return problem(Failure, remedyFor(err, deviceRemedy), "open a file: %v", err)
	}
	defer func() { _ = unix.Close(fd) }() // its content is not needed
	data := files.Alloc(blocks * event.BlockSize)
	_, _ = rand.Read(data) // never fails; some devices skip blocks of zeros
	err = files.WriteBlocks(fd, data, 0, true, d.mode)
	var took []time.Duration
	for begun := time.Now(); err == nil && len(took) < writes && (len(took) == 0 || time.Since(begun) < limit); {
		start := time.Now()
		err = files.WriteBlocks(fd, data[:event.BlockSize], int64(len(took)%blocks*event.BlockSize), true, d.mode)
		took = append(took, time.Since(start))
	}
	if err != nil {
		return problem(Failure, remedyFor(err, deviceRemedy), "a durable write failed: %v", err)
	}
	return rateFlushes(took)
}

// rateFlushes rates the durations of at least one durable write.
func rateFlushes(took []time.Duration) Result {
	const slowMedian, slowTail = 5 * time.Millisecond, 100 * time.Millisecond
	slices.Sort(took)
	median, tail := took[len(took)/2], took[(len(took)-1)*99/100]
	detail := fmt.Sprintf("median %s, p99 %s for %d durable writes of 4 KiB", median.Round(time.Microsecond),
		tail.Round(time.Microsecond), len(took))
	if median > slowMedian || tail > slowTail {
		return problem(Warning, "Every acknowledgment waits for such a write. Use an SSD with power-loss protection, "+
			"and keep other writers off it.", "%s", detail)
	}
	return passed("%s", detail)
}
