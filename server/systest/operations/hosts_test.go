package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

// outerNetwork is set in the environment once the tests have their own network namespace. It holds a path through which
// their processes can enter the original one.
const outerNetwork = "TEST_OUTER_NETWORK"

// skipReason says why the tests cannot run, or is empty.
var skipReason string

func TestMain(m *testing.M) {
	skipReason = isolate()
	if skipReason != "" {
		os.Exit(m.Run())
	}
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater}))
}

// isolate gives this thread a network namespace, which the processes of device.Main inherit. It returns why it cannot.
func isolate() string {
	switch {
	case !testsize.AtLeast(testsize.CI):
		return "needs TEST_SIZE=ci: runs hosts in network namespaces"
	case os.Geteuid() != 0:
		return "network namespaces and mounts require root"
	case os.Getenv(outerNetwork) != "":
		return ""
	}
	for _, program := range []string{"bash", "ip", "nsenter", "setpriv", "rsync"} {
		if _, err := exec.LookPath(program); err != nil {
			return err.Error()
		}
	}
	runtime.LockOSThread()
	outer, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err.Error()
	}
	defer outer.Close()
	// All descendants inherit this copy. Its number is above those that device.Main passes to them.
	fd, err := unix.FcntlInt(outer.Fd(), unix.F_DUPFD, 100)
	if err != nil {
		return err.Error()
	}
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return "cannot create a network namespace: " + err.Error()
	}
	if err := os.Setenv(outerNetwork, fmt.Sprint("/proc/self/fd/", fd)); err != nil {
		return err.Error()
	}
	return ""
}

// timeout limits every script and wait.
const timeout = 3 * time.Minute

// requirePrograms skips the test unless it has its namespaces and these programs.
func requirePrograms(t *testing.T, programs ...string) {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	if reason := device.SkipReason("ext4"); reason != "" { // Then device.Main has created no mount namespace.
		t.Skip(reason)
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

// page holds the sh blocks of a page that have not run yet, by heading.
type page map[string][]string

func readPage(t *testing.T, name string) page {
	text, err := os.ReadFile("../../../docs/" + name)
	target.Must(t, err)
	p, block := page{}, regexp.MustCompile("(?s)```sh\n(.*?)```")
	for section := range strings.SplitSeq(string(text), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for _, match := range block.FindAllStringSubmatch(section, -1) {
			p[heading] = append(p[heading], match[1])
		}
	}
	return p
}

// next removes the first block under heading, and returns it.
func (p page) next(t testing.TB, heading string) string {
	t.Helper()
	blocks := p[heading]
	if len(blocks) == 0 {
		t.Fatalf("the page has no further block under %q", heading)
	}
	p[heading] = blocks[1:]
	if len(blocks) == 1 {
		delete(p, heading)
	}
	return blocks[0]
}

// site is the operator's machine and the hosts.
type site struct {
	*testing.T
	dir   string // the operator's working directory, with a subdirectory for each host
	guide page
}

func newSite(t *testing.T) *site {
	s := &site{T: t, dir: t.TempDir(), guide: readPage(t, "operating/guide.md")}
	s.sh(`ip link set lo up
		ip link add lan type bridge; ip address add 10.0.0.100/24 dev lan; ip link set lan up
		(cat /etc/hosts; for n in 1 2 3 4 5; do echo 10.0.0.$n b$n; done) >hosts
		chmod 644 hosts; mount --bind hosts /etc/hosts`)
	t.Cleanup(func() { s.sh("umount /etc/hosts; ip link delete lan") })
	return s
}

// addHost creates host bN with binary installed, and each of disks mounted as /mnt/nvme1, /mnt/nvme2 and so on.
func (s *site) addHost(n int, binary string, disks ...string) {
	holder := exec.Command("sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	target.Must(s, holder.Start())
	s.Cleanup(func() {
		s.sh(fmt.Sprintf("ssh b%d systemctl kill --signal KILL highwater; ip link delete b%[1]d", n))
		_ = holder.Process.Kill() // it only sleeps
		_ = holder.Wait()         // reports the signal
		if log, err := os.ReadFile(fmt.Sprintf("%s/b%d/log", s.dir, n)); s.Failed() && err == nil {
			s.Logf("log of b%d:\n%s", n, log[max(0, len(log)-12_000):])
		}
	})
	s.sh(fmt.Sprintf("n=%d pid=%d binary=%s\n", n, holder.Process.Pid, binary) + `
		mkdir b$n; echo $pid >b$n/pid
		ip link add b$n type veth peer name eth0 netns $pid; ip link set b$n master lan up
		ssh b$n "ip link set lo up; ip address add 10.0.0.$n/24 dev eth0; ip link set eth0 up"
		ssh b$n 'mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/.layers; mount -t tmpfs none /mnt/.layers
			cp /etc/hosts /mnt/.layers
			for d in /etc /usr/bin /var; do
				mkdir -p /mnt/.layers$d/upper /mnt/.layers$d/work
				mount -t overlay -o lowerdir=$d,upperdir=/mnt/.layers$d/upper,workdir=/mnt/.layers$d/work none $d
			done
			cp /mnt/.layers/hosts /etc/hosts; rm -rf /etc/highwater; mkdir /etc/highwater
			sed -i /^highwater:/d /etc/passwd /etc/group
			echo highwater:x:4242:4242::/:/bin/false >>/etc/passwd; echo highwater:x:4242: >>/etc/group'
		ssh b$n install $binary /usr/bin/highwater`)
	for i, disk := range disks {
		s.mount(n, i+1, disk)
	}
}

// mount makes dir a disk of host bN.
func (s *site) mount(n, disk int, dir string) {
	s.sh(fmt.Sprintf("ssh b%d 'mkdir -p /mnt/nvme%d; chmod 755 %s; mount --bind %[3]s /mnt/nvme%[2]d'", n, disk, dir))
}

func (s *site) deadline() context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), timeout)
	s.Cleanup(cancel)
	return ctx
}

// sh runs a script in the operator's shell and returns its output. Any failing command fails the test.
func (s *site) sh(script string) string {
	s.Helper()
	standIns, err := filepath.Abs("testdata")
	target.Must(s, err)
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Second
	// The compilers and package managers keep their settings, and highwater gets profiles of its own.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HIGHWATER_") })
	cmd.Env = append(cmd.Env, "HOSTS="+s.dir, "XDG_CONFIG_HOME="+s.dir,
		"PATH="+standIns+":"+filepath.Dir(highwater)+":"+os.Getenv("PATH")+":/usr/sbin:/sbin")
	r := process.RunCommand(s, timeout, cmd)
	if r.Code != 0 {
		s.Fatalf("exit code %d from:\n%s\n%s%s", r.Code, script, r.Stdout, r.Stderr)
	}
	return r.Stdout
}
