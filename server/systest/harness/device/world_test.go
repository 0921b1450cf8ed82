package device

import (
	"bufio"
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

// hang is the variable of the environment that makes TestHang hang, and says how it ends.
const hang = "HIGHWATER_POWERCUT_HANG"

// TestHang is no test by itself: TestNothingIsLeft runs it, and sees what remains of it.
func TestHang(t *testing.T) {
	how := os.Getenv(hang)
	if how == "" {
		t.Skip("it is a part of TestNothingIsLeft")
	}
	d := New(t, "ext4")
	f, err := os.Create(filepath.Join(d.Dir, "f"))
	if err != nil {
		t.Fatal(err)
	}
	d.Cut(Loss{})
	go func() {
		_, err := f.WriteString("x") // into the page cache
		fmt.Println(err, f.Sync())   // waits for a device without power, in a thread that no signal ends
	}()
	broker := exec.Command("sh", "-c", "cd "+d.Dir+"; exec sleep 1000") // a process that nobody waits for
	broker.Stdout = os.Stdout
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond) // so that the sync is under way, most of the time
	fmt.Printf("\nhanging on %s\n", d.loop)
	if how == "panic" {
		go panic("as planned") // not here, where the test's own cleaning would come first
	}
	select {}
}

// However tests end, no process, mount or loop device of theirs stays.
func TestNothingIsLeft(t *testing.T) {
	if reason := Missing("ext4"); reason != "" {
		t.Skipf("no power can be cut here: %s", reason)
	}
	for _, how := range []string{"panic", "kill"} {
		t.Run(how, func(t *testing.T) {
			cmd := exec.Command("/proc/self/exe", "-test.run=^TestHang$", "-test.v")
			for _, v := range os.Environ() {
				if !strings.HasPrefix(v, role+"=") {
					cmd.Env = append(cmd.Env, v)
				}
			}
			folder := t.TempDir()
			cmd.Env = append(cmd.Env, hang+"="+how, "TMPDIR="+folder)
			said, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			impatient := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
			defer impatient.Stop()
			lines := bufio.NewScanner(said)
			loop := ""
			for loop == "" && lines.Scan() {
				loop, _ = strings.CutPrefix(lines.Text(), "hanging on ")
				if loop == lines.Text() {
					loop = ""
				}
			}
			if loop == "" {
				t.Fatal("it does not hang")
			}
			// A killed keeper may be the one that unmounts, and then waits for what nobody serves any more, for ever.
			rescue := time.AfterFunc(20*time.Second, abort(t, folder))
			defer rescue.Stop()
			if how == "kill" {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
			// The pipe ends with the last process that holds it: every one of that world.
			if _, err := io.Copy(io.Discard, said); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); err == nil {
				t.Error("it ended well")
			}
			backing := fmt.Sprintf("/sys/block/%s/loop/backing_file", filepath.Base(loop))
			for begun := time.Now(); ; time.Sleep(time.Millisecond) {
				text, err := os.ReadFile(backing)
				if err != nil || !strings.HasPrefix(string(text), folder) {
					return
				}
				if time.Since(begun) > 10*time.Second {
					t.Fatalf("%s is still attached to %s", loop, text)
				}
			}
		})
	}
}

// abort returns what ends the kernel's side of the devices below a folder, whoever waits for them.
func abort(t *testing.T, folder string) func() {
	t.Helper()
	var ids []string
	tables, err := filepath.Glob("/proc/[0-9]*/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range tables {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // that process has gone
		}
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); strings.Contains(line, " - fuse."+Prefix) && strings.HasPrefix(f[4], folder) {
				_, minor, _ := strings.Cut(f[2], ":")
				ids = append(ids, minor)
			}
		}
	}
	if len(ids) == 0 {
		t.Fatalf("no device is mounted below %s", folder)
	}
	return func() {
		const control = "/sys/fs/fuse/connections"
		_ = unix.Mount("fusectl", control, "fusectl", 0, "") // it may be there
		for _, id := range ids {
			_ = os.WriteFile(filepath.Join(control, id, "abort"), []byte("1"), 0) // once is enough
		}
	}
}
