package systemd

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/container"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

const (
	repository = "../../.."
	properties = "/etc/highwater/server.properties"
	timeout    = 10 * time.Minute
)

// buildPackage packages binary as `make dist` would, and returns the path of the deb.
func buildPackage(t *testing.T, binary, version string) string {
	t.Helper()
	var config map[string]any
	target.Must(t, yaml.Unmarshal(target.Value(os.ReadFile(repository+"/.goreleaser.yaml")), &config))
	first := func(key string) map[string]any { return config[key].([]any)[0].(map[string]any) }
	dir := t.TempDir()
	config["dist"] = filepath.Join(dir, "dist")
	config["snapshot"] = map[string]string{"version_template": version}
	first("builds")["targets"] = []string{"linux_" + runtime.GOARCH}
	first("builds")["tool"] = target.Value(filepath.Abs("testdata/prebuilt"))
	first("builds")["env"] = []string{"PREBUILT=" + binary}
	first("nfpms")["formats"] = []string{"deb"}
	first("archives")["formats"] = []string{"binary"}
	file := filepath.Join(dir, "goreleaser.yaml")
	target.Must(t, os.WriteFile(file, target.Value(yaml.Marshal(config)), 0o600))
	cache.Run(t, repository, "make", "bin/goreleaser", "licenses")
	cache.Run(t, repository, "bin/goreleaser", "release", "--snapshot", "--skip=sbom", "--config", file)
	return filepath.Join(dir, "dist", "highwater_"+version+"_"+runtime.GOARCH+".deb")
}

// host is a container in which the package is installed.
type host struct {
	*container.Container
	records []string // acknowledged so far
}

func (h *host) install(t *testing.T, deb string) {
	t.Helper()
	h.Copy(t, deb, "/opt")
	h.Run(t, "dpkg -i /opt/"+filepath.Base(deb))
}

// show returns a property of the service.
func (h *host) show(t *testing.T, property string) string {
	t.Helper()
	return h.Run(t, "systemctl show -P "+property+" highwater")
}

func (h *host) expect(t *testing.T, property, want string) {
	t.Helper()
	if got := h.show(t, property); got != want {
		t.Fatalf("%s is %s, want %s", property, got, want)
	}
}

// appendAndRead appends a record, and checks that the broker has all of them.
func (h *host) appendAndRead(t *testing.T) {
	t.Helper()
	h.records = append(h.records, t.Name())
	got := h.Run(t, "echo "+t.Name()+" | highwater produce t >/dev/null; highwater consume t")
	if want := strings.Join(h.records, "\n"); got != want {
		t.Fatalf("the topic has %q, want %q", got, want)
	}
}

func TestPackage(t *testing.T) {
	h := &host{Container: container.Start(t)}
	t.Cleanup(func() {
		if t.Failed() {
			out, err := h.Try(context.Background(), "journalctl -u highwater -n 60 | cut -c 1-300")
			t.Log(out, err)
		}
	})
	old := os.Getenv("TEST_OLD_BINARY")
	if old == "" {
		old = process.BuildCommit(t, "dbf40078")
	}
	older, newer := buildPackage(t, old, "0.0.1"), buildPackage(t, highwater, "0.0.2")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Install", func(t *testing.T) { h.firstStart(t, older) }},
		{"Upgrade", func(t *testing.T) { h.upgrade(t, newer) }},
		{"Reload", h.reload},
		{"Kill", func(t *testing.T) { h.restartsAfter(t, "KILL") }},
		{"Crash", func(t *testing.T) { h.restartsAfter(t, "SEGV") }},
		{"Hang", func(t *testing.T) { h.restartsAfter(t, "STOP") }}, // The watchdog ends it after a minute.
		{"CrashDuringInitialization", h.restartsAfterExitCode2},
		{"InvalidConfiguration", h.staysDownWithInvalidConfiguration},
		{"Purge", h.purge},
		{"Reinstall", func(t *testing.T) { h.firstStart(t, newer) }},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (h *host) firstStart(t *testing.T, deb string) {
	h.install(t, deb)
	h.expect(t, "ActiveState", "inactive")
	h.Run(t, "highwater config check "+properties+"; runuser -u highwater -- highwater doctor --config "+properties)
	h.Run(t, "systemctl enable --now highwater")
	h.Run(t, "busybox wget -qO- http://127.0.0.1:9644/readyz")
	if owner := h.Run(t, "stat -c %U /proc/"+h.show(t, "MainPID")); owner != "highwater" {
		t.Errorf("the broker runs as %s, want highwater", owner)
	}
	h.appendAndRead(t)

	// The unit's sandbox must allow io_uring, if the host does.
	if strings.Contains(h.Run(t, "highwater doctor --data /var/tmp/doctor || true"), "a durable write and a read") {
		h.awaitLog(t, "disk I/O via io_uring")
	}
}

// awaitLog waits until the running broker has logged text.
func (h *host) awaitLog(t *testing.T, text string) {
	t.Helper()
	target.Until(t, timeout, text, func() bool {
		return strings.Contains(h.Run(t, "journalctl _PID="+h.show(t, "MainPID")), text)
	})
}

func (h *host) upgrade(t *testing.T, deb string) {
	const edit = "log.retention.hours=100"
	h.Run(t, "echo "+edit+" >>"+properties)
	pid := h.show(t, "MainPID")
	h.install(t, deb)
	h.expect(t, "MainPID", pid)
	h.expect(t, "UnitFileState", "enabled")
	h.Run(t, "grep -x "+edit+" "+properties)
	h.Run(t, "if cmp -s /usr/bin/highwater /proc/"+pid+"/exe; then exit 1; fi")
	h.Run(t, "systemctl restart highwater")
	h.Run(t, "cmp /usr/bin/highwater /proc/"+h.show(t, "MainPID")+"/exe")
	h.appendAndRead(t)
}

func (h *host) reload(t *testing.T) {
	pid := h.show(t, "MainPID")
	h.Run(t, "rm -f /bin/kill; systemctl reload highwater") // A minimal Debian lacks procps.
	h.awaitLog(t, "received SIGHUP")
	h.expect(t, "MainPID", pid)
}

func (h *host) restartsAfter(t *testing.T, signal string) {
	pid := h.show(t, "MainPID")
	h.Run(t, "kill -"+signal+" "+pid)
	h.awaitReplacement(t, pid)
}

// awaitReplacement waits until systemd has started a broker other than process pid.
func (h *host) awaitReplacement(t *testing.T, pid string) {
	t.Helper()
	target.Until(t, timeout, "a restart", func() bool {
		time.Sleep(time.Second) // Each look starts several processes.
		replaced, state := h.show(t, "MainPID") != pid, h.show(t, "SubState")
		if state == "failed" {
			t.Fatalf("systemd has given up after exit status %s", h.show(t, "ExecMainStatus"))
		}
		return replaced && state == "running"
	})
	h.appendAndRead(t)
}

// The Go runtime exits with 2 if it fails before the program can ask for SIGABRT, here because of a malformed limit.
func (h *host) restartsAfterExitCode2(t *testing.T) {
	h.Run(t, `mkdir /etc/systemd/system/highwater.service.d
		printf '[Service]\nEnvironmentFile=/etc/highwater/env\n' >/etc/systemd/system/highwater.service.d/env.conf
		echo GOMEMLIMIT=malformed >/etc/highwater/env
		systemctl daemon-reload
		systemctl restart --no-block highwater`)
	target.Until(t, timeout, "exit status 2", func() bool {
		return strings.Contains(h.Run(t, "journalctl -u highwater -n 200"), "code=exited, status=2/")
	})
	h.Run(t, ": >/etc/highwater/env")
	h.awaitReplacement(t, "0")
	h.Run(t, "rm -r /etc/systemd/system/highwater.service.d /etc/highwater/env; systemctl daemon-reload")
}

func (h *host) staysDownWithInvalidConfiguration(t *testing.T) {
	h.Run(t, "echo node.idd=1 >>"+properties+"; systemctl restart --no-block highwater")
	target.Until(t, timeout, "exit status 78", func() bool { return h.show(t, "ExecMainStatus") == "78" })
	h.expect(t, "SubState", "failed") // It would be auto-restart.
	h.Run(t, "sed -i /node.idd/d "+properties+"; systemctl start highwater")
	h.appendAndRead(t)
}

// The step after this one reads the data that must remain.
func (h *host) purge(t *testing.T) {
	pid := h.show(t, "MainPID")
	h.Run(t, "dpkg --purge highwater")
	for _, path := range []string{
		"/proc/" + pid, "/usr/bin/highwater", "/etc/highwater", "/usr/lib/systemd/system/highwater.service",
		"/etc/systemd/system/multi-user.target.wants/highwater.service",
	} {
		h.Run(t, "test ! -e "+path+" -a ! -L "+path)
	}
	h.expect(t, "LoadState", "not-found")
}
