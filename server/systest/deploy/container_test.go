package deploy

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// image is what the Dockerfile's last stage configures.
type image struct {
	env             []string
	entrypoint, cmd []string
	user, volume    string
}

func readImage(t *testing.T) (im image) {
	t.Helper()
	_, stage, _ := strings.Cut(shipped(t, "Dockerfile"), "FROM scratch\n")
	for line := range strings.Lines(stage) {
		switch instruction, value, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "ENV":
			im.env = append(im.env, value)
		case "ENTRYPOINT":
			target.Must(t, json.Unmarshal([]byte(value), &im.entrypoint))
		case "CMD":
			target.Must(t, json.Unmarshal([]byte(value), &im.cmd))
		case "USER":
			im.user = value
		case "VOLUME":
			im.volume = value
		}
	}
	return im
}

// network is a bridge that the test and its containers share. A hosts file stands in for DNS.
type network struct {
	name, prefix string
	containers   []*container
	hosts        string
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and iproute2")
	}
	id := rand.N(1 << 9)
	n := &network{name: fmt.Sprintf("hwdeploy%d", id), prefix: fmt.Sprintf("198.%d.%d.", 18+id>>8, id&255)} // RFC 2544
	run(t, "ip", "link", "add", n.name, "type", "bridge")
	t.Cleanup(func() { run(t, "ip", "link", "delete", n.name) })
	run(t, "ip", "address", "add", n.prefix+"254/24", "dev", n.name)
	run(t, "ip", "link", "set", n.name, "up")
	return n
}

// container is a network namespace, and a root directory in which only the volume is writable.
type container struct {
	image
	namespace, ip, root string
	process             *exec.Cmd
}

// add creates a container that the others know by the given name.
func (n *network) add(t *testing.T, name string, im image) *container {
	t.Helper()
	number := strconv.Itoa(len(n.containers) + 1)
	c := &container{image: im, namespace: n.name + "-" + number, ip: n.prefix + number, root: t.TempDir()}
	run(t, "ip", "netns", "add", c.namespace)
	t.Cleanup(func() { run(t, "ip", "netns", "delete", c.namespace) })
	run(t, "ip", "link", "add", c.namespace, "up", "master", n.name, "type", "veth",
		"peer", "eth0", "netns", c.namespace)
	run(t, "ip", "-n", c.namespace, "address", "add", c.ip+"/24", "dev", "eth0")
	run(t, "ip", "-n", c.namespace, "link", "set", "eth0", "up")
	run(t, "ip", "-n", c.namespace, "link", "set", "lo", "up")
	run(t, "install", "-D", highwater, filepath.Join(c.root, im.entrypoint[0]))
	run(t, "install", "-d", c.root, filepath.Join(c.root, "etc"), filepath.Join(c.root, im.volume))
	run(t, "chown", im.user, filepath.Join(c.root, im.volume))
	n.containers, n.hosts = append(n.containers, c), n.hosts+c.ip+" "+name+"\n"
	for _, each := range n.containers {
		hosts := []byte(n.hosts + "127.0.0.1 localhost\n")
		target.Must(t, os.WriteFile(filepath.Join(each.root, "etc/hosts"), hosts, 0o644))
	}
	return c
}

// command returns a command that runs in the container.
func (c *container) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	chroot, err := exec.LookPath("chroot")
	target.Must(t, err)
	cmd := exec.CommandContext(t.Context(), "ip",
		append([]string{"netns", "exec", c.namespace, chroot, "--userspec=" + c.user, c.root}, args...)...)
	cmd.Env = c.env
	return cmd
}

// highwater runs a command of the binary in the container, and returns its output.
func (c *container) highwater(t *testing.T, input string, args ...string) (string, error) {
	cmd := c.command(t, append([]string{"highwater"}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("highwater %q: %w\n%s", args, err, out)
	}
	return string(out), err
}

func (c *container) start(t *testing.T) {
	t.Helper()
	var log strings.Builder
	cmd := c.command(t, append(c.entrypoint, c.cmd...)...)
	cmd.Stderr, c.process = &log, cmd
	target.Must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Wait()
		if t.Failed() || strings.Contains(log.String(), "configuration: ") {
			t.Errorf("log of %s:\n%s", c.ip, &log)
		}
	})
}

func (c *container) stop(t *testing.T) {
	t.Helper()
	target.Must(t, c.process.Process.Signal(syscall.SIGTERM))
	target.Must(t, c.process.Wait())
}
