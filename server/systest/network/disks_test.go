package network

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// run returns the output of a program that must succeed.
func (c *cluster) run(program string, args ...string) string {
	c.t.Helper()
	r := process.RunCommand(c.t, time.Minute, exec.Command(program, args...))
	if r.Code != 0 {
		c.t.Fatalf("%s %q: exit code %d: %s", program, args, r.Code, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

// mount mounts a file system at dir until the test ends.
func (c *cluster) mount(dir string, args ...string) {
	c.run("mount", append(args, dir)...)
	c.t.Cleanup(func() { target.Must(c.t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// startOnSlowDisks starts the voters on loop devices with ext4, each of which then writes rate MB/s.
func (c *cluster) startOnSlowDisks(rate int) {
	cgroup, err := os.MkdirTemp("/sys/fs/cgroup/blkio", "highwater-test-")
	if err != nil {
		c.t.Skipf("needs the blkio controller of cgroup v1: %v", err)
	}
	c.t.Cleanup(func() { target.Must(c.t, os.Remove(cgroup)) })
	set := func(file string, values ...any) {
		target.Must(c.t, os.WriteFile(filepath.Join(cgroup, file), fmt.Appendln(nil, values...), 0))
	}
	devices := map[int]string{}
	for host := 1; host <= 3; host++ {
		dir, image := c.t.TempDir(), fmt.Sprintf("%s/%d.img", c.dir, host)
		c.run("mkfs.ext4", "-qF", "-m0", image, "1500M")
		c.mount(dir, "-o", "loop", image)
		c.data[host] = filepath.Join(dir, "data")
		devices[host] = c.run("findmnt", "-rno", "MAJ:MIN", dir)
	}
	c.startVoters()
	time.Sleep(3 * time.Second) // The brokers prepare their journals meanwhile.
	for host, device := range devices {
		const limit = "blkio.throttle.write_bps_device"
		set("cgroup.procs", c.brokers[host].PID())
		set(limit, device, rate*1e6)
		c.t.Cleanup(func() { set(limit, device, 0) }) // A broker cannot exit while its writes wait.
	}
}
