package container

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

//go:embed container.sh
var script string

// commandTimeout bounds every command in a container.
const commandTimeout = 20 * time.Minute

// Container is a running Debian system. Its methods may be called concurrently.
type Container struct{ dir string }

// Start boots a new container, which is stopped and removed when the test ends. It skips the test unless it runs as
// root on a host with cgroup2. The first call on a host downloads Debian's packages, which takes about two minutes.
func Start(t testing.TB) *Container {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("a container with systemd needs root")
	}
	if exec.CommandContext(t.Context(), "findmnt", "-t", "cgroup2").Run() != nil {
		t.Skip("a container with systemd needs a cgroup2 mount")
	}
	template := cache.Dir(t, "debian", []byte(script), func(dir string) {
		Install(t, "mmdebstrap", "mmdebstrap", "debian-archive-keyring")
		cache.Run(t, dir, "bash", "-c", script, "container.sh", "build", dir)
	})
	dir, err := os.MkdirTemp("", "highwater-container-") //nolint:usetesting // The container cannot enter t.TempDir.
	target.Must(t, err)
	c := &Container{dir: dir}
	t.Cleanup(func() {
		if out, err := c.command(context.Background(), "stop").CombinedOutput(); err != nil {
			t.Errorf("stopping the container in %s: %v\n%s", dir, err, out)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	target.Must(t, os.Chmod(dir, 0o755))
	if out, err := c.command(t.Context(), "start", template).CombinedOutput(); err != nil {
		t.Fatalf("starting a container: %v\n%s", err, out)
	}
	return c
}

// Install installs Debian packages on the host, unless program is already in its PATH.
func Install(t testing.TB, program string, packages ...string) {
	t.Helper()
	if _, err := exec.LookPath(program); err == nil {
		return
	}
	cache.Run(t, "", "apt-get", "update", "-q")
	cache.Run(t, "", "env", append([]string{"DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-y", "-q",
		"--no-install-recommends"}, packages...)...)
}

func (c *Container) command(ctx context.Context, action string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-c", script, "container.sh", action, c.dir}, args...)...)
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// Command returns a command that runs a program in the container as root. The end of ctx does not kill the program,
// but stopping the container does.
func (c *Container) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	return c.command(ctx, "run", append([]string{program}, args...)...)
}

// Try runs a bash script in the container, which ends at the first command that fails. It returns the standard output
// without surrounding white space. The error includes both outputs, and wraps an [exec.ExitError].
func (c *Container) Try(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := c.Command(ctx, "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// Run is like [Container.Try], but fails the test if the script fails.
func (c *Container) Run(t testing.TB, script string) string {
	t.Helper()
	out, err := c.Try(t.Context(), script)
	target.Must(t, err)
	return out
}

// Copy copies a file or a directory of the host into a directory of the container, which it creates if necessary. The
// copy keeps its name and mode, and belongs to root. Symbolic links are followed.
func (c *Container) Copy(t testing.TB, source, dir string) {
	t.Helper()
	pack := exec.CommandContext(t.Context(), "tar", "-ch", "-C", filepath.Dir(source), filepath.Base(source))
	unpack := c.Command(t.Context(), "sh", "-c", `mkdir -p "$0" && tar -x --no-same-owner -C "$0"`, dir)
	archive, err := pack.StdoutPipe()
	if err == nil {
		err = pack.Start()
	}
	target.Must(t, err)
	unpack.Stdin = archive
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("copying %s to %s: %v\n%s", source, dir, err, out)
	}
	if err := pack.Wait(); err != nil {
		t.Fatalf("reading %s: %v", source, err)
	}
}
