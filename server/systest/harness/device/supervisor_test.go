package device

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// hang is the environment variable that enables TestHang and selects how it ends.
const hang = "TEST_DEVICE_HANG"

// TestHang is a helper process for TestCleanupAfterCrash.
func TestHang(t *testing.T) {
	how := os.Getenv(hang)
	if how == "" {
		t.Skip("helper process for TestCleanupAfterCrash")
	}
	d := New(t, "ext4")
	f, err := os.Create(filepath.Join(d.Dir, "f"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(how, "-group") { // Without blocked threads, the supervisor is the last to exit, and unmounts.
		d.LosePower(Loss{})
	}
	go func() {
		_, err := f.WriteString("x") // into the page cache
		fmt.Println(err, f.Sync())   // blocks uninterruptibly if the device is powered off
	}()
	broker := exec.Command("sh", "-c", "cd "+d.Dir+"; exec sleep 1000") // deliberately leaked
	broker.Stdout = os.Stdout
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond) // usually enough for the sync to start
	fmt.Printf("\nhanging on %s\n", d.loop)
	if how == "panic" {
		go panic("intentional panic") // in another goroutine, to bypass the test's cleanups
	}
	select {}
}

// No process, mount or loop device remains after the tests panic, are terminated or are killed.
func TestCleanupAfterCrash(t *testing.T) {
	if reason := SkipReason("ext4"); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	for how, end := range map[string]func(pid int) error{
		"panic":           func(int) error { return nil },
		"terminate":       func(pid int) error { return unix.Kill(pid, unix.SIGTERM) },
		"kill":            func(pid int) error { return unix.Kill(pid, unix.SIGKILL) },
		"terminate-group": func(pid int) error { return unix.Kill(-pid, unix.SIGTERM) },
		"kill-group":      func(pid int) error { return unix.Kill(-pid, unix.SIGKILL) },
	} {
		t.Run(how, func(t *testing.T) {
			cmd := exec.Command("/proc/self/exe", "-test.run=^TestHang$", "-test.v")
			for _, v := range os.Environ() {
				if !strings.HasPrefix(v, role+"=") {
					cmd.Env = append(cmd.Env, v)
				}
			}
			dir := t.TempDir()
			cmd.Env = append(cmd.Env, hang+"="+how, "TMPDIR="+dir)
			cmd.SysProcAttr = &unix.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGTERM}
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			// A signal to the whole process group also ends whatever reads the errors.
			reader, stderr, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			cmd.Stderr = stderr
			if err := errors.Join(reader.Close(), cmd.Start(), stderr.Close()); err != nil {
				t.Fatal(err)
			}
			watchdog := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
			defer watchdog.Stop()
			lines := bufio.NewScanner(stdout)
			loop := ""
			for loop == "" && lines.Scan() {
				loop, _ = strings.CutPrefix(lines.Text(), "hanging on ")
				if loop == lines.Text() {
					loop = ""
				}
			}
			if loop == "" {
				t.Fatal("helper process did not report that it hangs")
			}
			// A supervisor that deadlocks would block every sync on this machine.
			rescue := time.AfterFunc(20*time.Second, abort(t, dir))
			defer rescue.Stop()
			if err := end(cmd.Process.Pid); err != nil {
				t.Fatal(err)
			}
			// Every process in the namespace holds the pipe, so EOF means that all have exited.
			if _, err := io.Copy(io.Discard, stdout); err != nil {
				t.Fatal(err)
			}
			if !rescue.Stop() {
				t.Error("the processes ended only when the FUSE connection was aborted, want them to end unaided")
			}
			if err := cmd.Wait(); err == nil {
				t.Error("helper process succeeded, want a failure")
			}
			backing := fmt.Sprintf("/sys/block/%s/loop/backing_file", filepath.Base(loop))
			for begun := time.Now(); ; time.Sleep(time.Millisecond) {
				text, err := os.ReadFile(backing)
				if err != nil || !strings.HasPrefix(string(text), dir) {
					return
				}
				if time.Since(begun) > 10*time.Second {
					t.Fatalf("%s is still attached to %s", loop, text)
				}
			}
		})
	}
}

// abort returns a function that aborts the FUSE connections of the devices mounted under dir.
func abort(t *testing.T, dir string) func() {
	t.Helper()
	var ids []string
	tables, err := filepath.Glob("/proc/[0-9]*/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range tables {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // the process has exited
		}
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); strings.Contains(line, " - fuse."+Prefix) && strings.HasPrefix(f[4], dir) {
				_, minor, _ := strings.Cut(f[2], ":")
				ids = append(ids, minor)
			}
		}
	}
	if len(ids) == 0 {
		t.Fatalf("no device is mounted below %s", dir)
	}
	return func() {
		const control = "/sys/fs/fuse/connections"
		_ = unix.Mount("fusectl", control, "fusectl", 0, "") // may already be mounted
		for _, id := range ids {
			_ = os.WriteFile(filepath.Join(control, id, "abort"), []byte("1"), 0) // ids may contain duplicates
		}
	}
}
