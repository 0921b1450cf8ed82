package device

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is a fault-injecting block device with a file system on it.
type Disk struct {
	Dir string // mount point while the power is on

	kind      string // ext4 or xfs
	fuseDir   string // mount point of the FUSE backing file
	device    int    // device number in the supervisor
	boot      int
	powerLost chan struct{} // for the current boot
	loop      string
	on        bool
}

// DefaultSize is the size in bytes of a disk from New. Only written data uses memory: once in the cache and once on
// the medium.
const DefaultSize = 1 << 30

// New returns a powered-on disk with a fresh file system of the given kind (ext4 or xfs). It skips the test if a
// prerequisite is missing. The disk is destroyed when the test ends.
func New(t testing.TB, kind string) *Disk {
	t.Helper()
	return NewSized(t, kind, DefaultSize)
}

// NewSized is New for a disk of size bytes.
func NewSized(t testing.TB, kind string, size int64) *Disk {
	t.Helper()
	if reason := SkipReason(kind); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	root := t.TempDir()
	d := &Disk{Dir: filepath.Join(root, "fs"), fuseDir: filepath.Join(root, "device"), kind: kind}
	for _, dir := range []string{d.Dir, d.fuseDir} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	call("Create", CreateArgs{Dir: d.fuseDir, Size: size}, &d.device)
	t.Cleanup(func() {
		if d.on {
			d.LosePower(Loss{})
			d.Release()
			d.PowerOff(t)
		}
		call("Destroy", Args{Device: d.device}, &Empty{})
	})
	d.beginBoot()
	if err := format(kind, d.file()); err != nil {
		t.Fatal(err)
	}
	d.PowerOn(t)
	return d
}

// mkfsCommands take the device as their last argument. Lazy initialization is disabled to avoid background I/O.
var mkfsCommands = map[string][]string{
	"ext4": {"mkfs.ext4", "-q", "-F", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"},
	"xfs":  {"mkfs.xfs", "-q", "-f", "-K"},
}

func format(kind, file string) error {
	return withLoop(file, func(name string) error {
		args := mkfsCommands[kind]
		out, err := exec.Command(args[0], append(args[1:], name)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", args[0], err, out)
		}
		return nil
	})
}

// beginBoot powers the device on.
func (d *Disk) beginBoot() {
	call("PowerOn", Args{Device: d.device}, &d.boot)
	powerLost := make(chan struct{})
	d.powerLost = powerLost
	waiting := supervisor.Go(serviceName+".AwaitPowerLoss", Args{Device: d.device}, &Empty{}, nil)
	go func() {
		<-waiting.Done // if the supervisor exited, the next call reports it
		close(powerLost)
	}()
}

// file returns the backing file for the current boot.
func (d *Disk) file() string { return fmt.Sprintf("%s/%s%d", d.fuseDir, fileName, d.boot) }

// PowerOn attaches and mounts the device. The kernel replays the file system's journal.
func (d *Disk) PowerOn(t testing.TB) {
	t.Helper()
	if err := d.TryPowerOn(); err != nil {
		t.Fatal(err)
	}
}

// TryPowerOn is like PowerOn, but returns the error, for file systems that may be too damaged to mount.
func (d *Disk) TryPowerOn() error {
	d.beginBoot()
	return withLoop(d.file(), func(name string) error {
		if err := unix.Mount(name, d.Dir, d.kind, unix.MS_NOATIME, ""); err != nil {
			return fmt.Errorf("mount %s on %s: %w", d.kind, name, err)
		}
		d.loop, d.on = name, true
		return nil
	})
}

// Arm schedules a power loss during the n-th write or flush from now, before that request is acknowledged.
func (d *Disk) Arm(n int, loss Loss) { call("Arm", Args{Device: d.device, N: n, Loss: loss}, &Empty{}) }

// PowerLost returns a channel that is closed when the current boot loses power.
func (d *Disk) PowerLost() <-chan struct{} { return d.powerLost }

// LosePower cuts the power now, if it is on. All requests then block until Release.
func (d *Disk) LosePower(loss Loss) { call("Arm", Args{Device: d.device, Loss: loss}, &Empty{}) }

// Release fails the requests blocked by a power loss with an I/O error.
func (d *Disk) Release() { call("Release", Args{Device: d.device}, &Empty{}) }

// DropFlushes sets whether the device acknowledges flushes without performing them.
func (d *Disk) DropFlushes(dropFlushes bool) {
	call("DropFlushes", Args{Device: d.device, Drop: dropFlushes}, &Empty{})
}

// SetDelay adds latency to every read, write and flush, including those in flight. The delay is reset at the end of
// the test, before earlier cleanups run, because a process blocked on disk I/O cannot be killed.
func (d *Disk) SetDelay(t testing.TB, delay time.Duration) {
	call("SetDelay", Args{Device: d.device, Delay: delay}, &Empty{})
	if delay > 0 {
		t.Cleanup(func() { d.SetDelay(t, 0) })
	}
}

// Hang is an effectively infinite delay for SetDelay.
const Hang = 24 * time.Hour

// FailWrite makes the next write that contains content fail with an I/O error. Choosing it by content spares the file
// system's own journal, whose failure would last until the next mount.
func (d *Disk) FailWrite(content string) {
	call("FailWrite", Args{Device: d.device, Content: []byte(content)}, &Empty{})
}

// MakeUnreadable makes reads of the block at byte offset at of path fail with an I/O error until the block is
// overwritten. It remounts the disk to drop the page cache.
func (d *Disk) MakeUnreadable(t testing.TB, path string, at int64) {
	t.Helper()
	n, err := blockOf(path, at)
	if errors.Is(err, unix.EPERM) {
		t.Skipf("FIBMAP is not permitted: %v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	d.PowerOff(t)
	call("MakeUnreadable", Args{Device: d.device, At: n * block}, &Empty{})
	d.PowerOn(t)
}

// Stats returns the device's request counts across all boots.
func (d *Disk) Stats() (c Counts) {
	call("Stats", Args{Device: d.device}, &c)
	return c
}

// PowerOff unmounts the file system and waits for the loop device to detach. After a power loss and Release, this
// does not change the medium; otherwise it is a clean unmount.
func (d *Disk) PowerOff(t testing.TB) {
	t.Helper()
	d.on = false
	// A process that was just killed may still have files open.
	err := unix.Unmount(d.Dir, 0)
	begun := time.Now()
	for ; errors.Is(err, unix.EBUSY) && time.Since(begun) < 5*time.Second; err = unix.Unmount(d.Dir, 0) {
		time.Sleep(time.Millisecond)
	}
	if err != nil {
		t.Errorf("unmount: %v", errors.Join(err, unix.Unmount(d.Dir, unix.MNT_DETACH)))
		return // the loop device detaches when the last user of the mount exits
	}
	backing := fmt.Sprintf("/sys/block/%s/loop/backing_file", filepath.Base(d.loop))
	// Another disk may take the loop device at once, and only the directory tells their files apart.
	ours := strings.TrimPrefix(d.file(), filepath.Clean(os.TempDir()))
	for begun := time.Now(); time.Since(begun) < 10*time.Second; time.Sleep(time.Millisecond) {
		text, err := os.ReadFile(backing)
		if err != nil || !strings.HasSuffix(strings.TrimSpace(string(text)), ours) {
			return
		}
	}
	t.Errorf("timed out waiting for %s to detach", d.loop)
}
