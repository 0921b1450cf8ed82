package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

// isolated is set in the environment once the tests have their own network namespace.
const isolated = "TEST_NETWORK_ISOLATED"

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
		return "needs TEST_SIZE=ci: runs five hosts in network namespaces"
	case os.Geteuid() != 0:
		return "network namespaces and mounts require root"
	case os.Getenv(isolated) != "":
		return ""
	}
	for _, program := range []string{"bash", "ip", "nsenter", "setpriv", "openssl"} {
		if _, err := exec.LookPath(program); err != nil {
			return err.Error()
		}
	}
	runtime.LockOSThread()
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return "cannot create a network namespace: " + err.Error()
	}
	if err := os.Setenv(isolated, "1"); err != nil {
		return err.Error()
	}
	return ""
}

// timeout limits every script and wait.
const timeout = 3 * time.Minute

// site is the operator's machine and the hosts.
type site struct {
	*testing.T
	dir   string              // the operator's working directory, with a subdirectory for each host
	guide map[string][]string // the sh blocks that have not run yet, by heading
	setup string              // the block that every shell starts with
}

func newSite(t *testing.T) *site {
	s := &site{T: t, dir: t.TempDir(), guide: map[string][]string{}}
	text, err := os.ReadFile("../../../docs/operating/guide.md")
	target.Must(s, err)
	block := regexp.MustCompile("(?s)```sh\n(.*?)```")
	for _, section := range strings.Split(string(text), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for _, match := range block.FindAllStringSubmatch(section, -1) {
			s.guide[heading] = append(s.guide[heading], match[1])
		}
	}
	s.setup = s.guide["Before you start"][0]
	delete(s.guide, "Before you start")
	s.sh(`ip link set lo up
		ip link add lan type bridge; ip address add 10.0.0.100/24 dev lan; ip link set lan up
		(echo 127.0.0.1 localhost; for n in 1 2 3 4 5; do echo 10.0.0.$n b$n; done) >hosts
		chmod 644 hosts; mount --bind hosts /etc/hosts`)
	return s
}

// addHost creates host bN with binary installed, and each of disks mounted as /mnt/nvme1, /mnt/nvme2 and so on.
func (s *site) addHost(n int, binary string, disks ...string) {
	holder := exec.Command("sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	target.Must(s, holder.Start())
	s.Cleanup(func() {
		s.sh(fmt.Sprintf("ssh b%d systemctl kill --signal KILL highwater", n))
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
			for d in /etc /usr/bin; do
				mkdir -p /mnt/.layers$d/upper /mnt/.layers$d/work
				mount -t overlay -o lowerdir=$d,upperdir=/mnt/.layers$d/upper,workdir=/mnt/.layers$d/work none $d
			done
			cp /mnt/.layers/hosts /etc/hosts; rm -rf /etc/highwater; mkdir /etc/highwater
			sed -i /^highwater:/d /etc/passwd /etc/group
			echo highwater:x:4242:4242::/:/bin/false >>/etc/passwd; echo highwater:x:4242: >>/etc/group'
		install_release $n $binary`)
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
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", s.setup+script)
	cmd.Dir, cmd.WaitDelay, cmd.Env = s.dir, time.Second, []string{
		"HOSTS=" + s.dir, "PATH=" + standIns + ":" + filepath.Dir(highwater) + ":/usr/sbin:/usr/bin:/sbin:/bin",
	}
	r := process.RunCommand(s, timeout, cmd)
	if r.Code != 0 {
		s.Fatalf("exit code %d from:\n%s\n%s%s", r.Code, script, r.Stdout, r.Stderr)
	}
	return r.Stdout
}
