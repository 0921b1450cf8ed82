package nvme

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/container"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var kernels = flag.String("kernels", "6.1,6.12", "comma-separated series of Linux that apt has packages for")

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

const (
	// timeout limits every wait. It allows for emulation on a busy host, but lets a test report where it hangs before
	// make nightly takes the silent suite for hung.
	timeout = 8 * time.Minute
	// diskBytes is the size of each disk, which is a sparse file.
	diskBytes = 16 << 30
)

// settings makes journal wraparound, segment rolls and checkpoints frequent.
var settings = []string{
	"journal.bytes=67108864", "log.segment.bytes=4194304", "log.reserve.bytes=1048576",
	"journal.retain.backlog.bytes=0",
}

// guest is a running virtual machine.
type guest struct {
	address string // forwarded to the same port of the guest

	dir       string
	qemu      *exec.Cmd
	commands  io.Writer
	responses *bufio.Scanner
}

// forEachKernel runs test once for each kernel series.
func forEachKernel(t *testing.T, test func(t *testing.T, series string)) {
	for series := range strings.SplitSeq(*kernels, ",") {
		t.Run(series, func(t *testing.T) { test(t, series) })
	}
}

// unpackKernel returns the directory in which testdata/build.sh has unpacked the newest kernel of a series.
func unpackKernel(t *testing.T, series string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("installing packages and mounting disk images needs root")
	}
	for program, name := range map[string]string{
		"qemu-system-x86_64": "qemu-system-x86", "busybox": "busybox-static", "depmod": "kmod", "unxz": "xz-utils",
		"mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs", "mkfs.btrfs": "btrfs-progs", "dmsetup": "dmsetup",
	} {
		container.Install(t, program, name)
	}
	const newest = `apt-cache pkgnames "linux-image-$0." | grep -e '-cloud-amd64$' | sort -V | tail -n 1`
	out := target.Value(exec.CommandContext(t.Context(), "sh", "-c", newest, series).Output())
	name := strings.TrimSpace(string(out))
	if name == "" {
		t.Fatalf("apt has no package of Linux %s: run apt-get update, or select other series with -kernels", series)
	}
	script := target.Value(os.ReadFile("testdata/build.sh"))
	return cache.Dir(t, name, script, func(dir string) {
		cache.Run(t, dir, "bash", "-c", string(script), "build.sh", name)
	})
}

// boot starts a guest with one disk for each logical block size, in bytes.
func boot(t *testing.T, series string, blockSizes ...int) *guest {
	t.Helper()
	kernel := unpackKernel(t, series)
	g := &guest{address: process.FreeAddress(t), dir: t.TempDir()}
	// The kernel unpacks concatenated archives in turn.
	const pack = `mkdir -p root/opt && install "$1" root/init && cp "$2" root/opt &&
		cp "$3" root/opt/server.properties &&
		{ cat "$0/initrd" && cd root && find . | busybox cpio -o -H newc; } >initrd`
	cache.Run(t, g.dir, "sh", "-c", pack, kernel, target.Value(filepath.Abs("testdata/init.sh")), highwater,
		process.ConfigFile(t, settings...))

	// With -icount the guest's clock advances with its instructions, so a slow host does not make a load look light.
	args := strings.Fields(`-nodefaults -display none -no-reboot -accel tcg,tb-size=256 -icount shift=0 -cpu Westmere
		-m 2048 -initrd initrd -serial file:console -serial stdio -monitor unix:monitor,server=on,wait=off
		-device virtio-net-pci,netdev=net,romfile=`)
	args = append(args, "-kernel", filepath.Join(kernel, "vmlinuz"),
		"-netdev", "user,id=net,restrict=on,hostfwd=tcp:"+g.address+"-:"+g.port(),
		"-append", "console=ttyS0 loglevel=4 panic=-1 mitigations=off no_timer_check tsc=reliable cryptomgr.notests "+
			"DISKS="+strconv.Itoa(len(blockSizes)))
	target.Must(t, os.WriteFile(filepath.Join(g.dir, "rules"), []byte(mediaErrorRules), 0o600))
	for i, size := range blockSizes {
		target.Must(t, os.WriteFile(g.image(i), nil, 0o600))
		target.Must(t, os.Truncate(g.image(i), diskBytes))
		args = append(args,
			"-drive", fmt.Sprintf("if=none,id=d%d,format=raw,cache=unsafe,file=blkdebug:rules:d%[1]d,"+
				"file.align=512", i),
			"-device", fmt.Sprintf("nvme,id=nvme%d,serial=D%[1]d,drive=d%[1]d,logical_block_size=%d,"+
				"physical_block_size=%[2]d", i, size))
	}
	g.qemu = exec.Command("qemu-system-x86_64", args...)
	g.qemu.Dir, g.qemu.Stderr = g.dir, os.Stderr
	g.commands = target.Value(g.qemu.StdinPipe())
	g.responses = bufio.NewScanner(target.Value(g.qemu.StdoutPipe()))
	target.Must(t, process.StartChild(g.qemu))
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := g.try("tail -n 40 /tmp/broker.log")              // The guest may have stopped.
			console, _ := os.ReadFile(filepath.Join(g.dir, "console")) // It may not have started.
			t.Logf("the broker's log:\n%s\nthe console:\n%s", log, console[max(0, len(console)-4000):])
		}
		g.stop()
	})
	_, err := g.response()
	target.Must(t, err)
	t.Log("booted Linux", g.run(t, "uname -rv"))
	return g
}

func (g *guest) port() string { return g.address[strings.LastIndex(g.address, ":")+1:] }

// image returns the path of the file that holds a disk.
func (g *guest) image(disk int) string { return filepath.Join(g.dir, fmt.Sprint("d", disk)) }

// stop ends the guest at once. The images keep every write that has completed.
func (g *guest) stop() {
	_ = g.qemu.Process.Kill() // It may have exited.
	_ = g.qemu.Wait()         // It was killed.
}

// try runs one line in the guest's shell, and returns both of its outputs.
func (g *guest) try(line string) (string, error) {
	if _, err := fmt.Fprintln(g.commands, line); err != nil {
		return "", err
	}
	out, err := g.response()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", line, err, out)
	}
	return out, err
}

// run is like try, but formats the line and fails the test if it fails.
func (g *guest) run(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := g.try(fmt.Sprintf(format, args...))
	target.Must(t, err)
	return out
}

func (g *guest) response() (string, error) {
	defer time.AfterFunc(timeout, func() { _ = g.qemu.Process.Kill() }).Stop() // It may have exited.
	var lines []string
	for g.responses.Scan() {
		status, last := strings.CutPrefix(g.responses.Text(), "guest status ")
		if last {
			return strings.TrimSpace(strings.Join(lines, "\n")), target.Expect(status == "0", "exit status %s", status)
		}
		lines = append(lines, g.responses.Text())
	}
	return strings.Join(lines, "\n"), errors.New("the guest has stopped, or did not respond in time")
}

// serve starts a broker and waits until it is ready. The shell has its process ID in $broker.
func (g *guest) serve(t *testing.T, args string) {
	t.Helper()
	// qemu emulates the CRC instruction bit by bit, which is slower than Go's tables.
	g.run(t, "GODEBUG=cpu.sse42=off highwater serve --config /opt/server.properties --listen :%s --advertise %s %s "+
		">/tmp/broker.log 2>&1 & broker=$!", g.port(), g.address, args)
	g.run(t, "until grep -q ': listening on ' /tmp/broker.log || ! kill -0 $broker; do sleep 0.2; done")
	g.run(t, "kill -0 $broker")
}

// monitor sends a command to qemu. It does not wait for the effect.
func (g *guest) monitor(t *testing.T, format string, args ...any) {
	t.Helper()
	conn := target.Value(net.Dial("unix", filepath.Join(g.dir, "monitor")))
	defer func() { _ = conn.Close() }() // The command has been executed.
	target.Must(t, conn.SetDeadline(time.Now().Add(timeout)))
	target.Value(fmt.Fprintf(conn, format+"\n", args...))
	// The monitor prints its prompt before the command and after it.
	for seen, buffer := "", make([]byte, 4096); strings.Count(seen, "(qemu) ") < 2; {
		seen += string(buffer[:target.Value(conn.Read(buffer))])
	}
}

// unplug removes a disk from the PCI bus.
func (g *guest) unplug(t *testing.T, disk int) {
	t.Helper()
	g.monitor(t, "device_del nvme%d", disk)
	g.run(t, "while [ -e $D%d ]; do sleep 0.2; done", disk)
}

// mediaErrorRules makes qemu's blkdebug driver fail all reads and writes after an unaligned write, which only the
// monitor can make.
const mediaErrorRules = `[set-state]
event = "pwritev_rmw_after_tail"
new_state = "2"
[inject-error]
event = "read_aio"
state = "2"
errno = "5"
[inject-error]
event = "write_aio"
state = "2"
errno = "5"
`

// failMedia makes a disk respond to all further reads and writes with a media error.
func (g *guest) failMedia(t *testing.T, disk int) {
	t.Helper()
	g.monitor(t, `qemu-io d%d "write -q %d 1"`, disk, diskBytes-512)
}

// mount mounts a disk image on the host, which replays the journal of its file system.
func mount(t *testing.T, image, dir string) (unmount func(), err error) {
	out, err := exec.CommandContext(t.Context(), "mount", "-m", "-o", "loop", image, dir).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("mount %s: %w\n%s", image, err, out)
	}
	return func() {
		// The kernel releases the files of an io_uring only some time after its process has been killed.
		target.Eventually(t, timeout, func() error {
			out, err := exec.Command("umount", dir).CombinedOutput()
			return target.Expect(err == nil, "umount %s: %v\n%s", dir, err, out)
		})
	}, nil
}
