package badinput

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// fixtures holds copies of one data directory at three points in time.
type fixtures struct {
	first   string // after the first kill
	killed  string // after a restart and a second kill
	stopped string // after another restart and a clean shutdown
}

func newFixtures(t *testing.T) fixtures {
	t.Helper()
	dir := t.TempDir()
	p := fixtures{filepath.Join(dir, "first"), filepath.Join(dir, "killed"), filepath.Join(dir, "stopped")}
	b := process.New(t, highwater, filepath.Join(dir, "data"), "--shards", "1") // all data is in shard-0
	b.Start(t)
	w := dial(t, b.Address)
	if code, reason := create(w, topic(target)); code != 0 {
		t.Fatalf("create: %d %s", code, reason)
	}
	for _, end := range []func(){
		func() { b.Kill(t); copyTree(t, b.Data, p.first); b.Start(t) },
		func() { b.Kill(t); copyTree(t, b.Data, p.killed); b.Start(t) },
		func() { b.Stop(t); copyTree(t, b.Data, p.stopped) },
	} {
		if result := produce(dial(t, b.Address), target, goodBatch(targetEnd)); result.ErrorCode != 0 {
			t.Fatalf("produce: %d", result.ErrorCode)
		}
		end()
	}
	return p
}

// expectRejectedUnchanged checks that a broker refuses to start on data, prints every string in wantText, and
// modifies nothing.
func expectRejectedUnchanged(t *testing.T, data string, wantText ...string) {
	t.Helper()
	before := describeTree(t, data)
	expectStartFailure(t, process.Command(t.Context(), highwater, "serve", "--data", data, "--listen", "127.0.0.1:0"),
		wantText...)
	if after := describeTree(t, data); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// expectStartFailure checks that cmd exits with an error within timeout, and prints every string in wantText.
func expectStartFailure(t *testing.T, cmd *exec.Cmd, wantText ...string) {
	t.Helper()
	r := process.RunCommand(t, timeout, cmd)
	if r.Code != exitError || r.Stdout != "" {
		t.Errorf("exit code %d after %s, and printed %q", r.Code, r.Took, r.Stdout)
	}
	for _, sentence := range wantText {
		if !strings.Contains(r.Stderr, sentence) {
			t.Errorf("got %q, want it to contain %q", r.Stderr, sentence)
		}
	}
	t.Logf("exit code %d after %s: %s", r.Code, r.Took, r.Stderr)
}

// expectStart starts a broker on data and stops it.
func expectStart(t *testing.T, data string) {
	t.Helper()
	b := process.New(t, highwater, data, "--shards", "0") // keep the existing shard count
	b.Start(t)
	b.Stop(t)
}

// corruptSlots inverts the first bytes of both slots of a file.
func corruptSlots(content []byte) {
	for _, at := range []int{0, 4096} {
		for i := at; i < min(at+64, len(content)); i++ {
			content[i] ^= 0xff
		}
	}
}

// bumpVersion increments the format version in a file's envelope.
func bumpVersion(content []byte) {
	process.SetFormatVersion(content, store.FormatVersion+1)
}

func TestDamagedDirectories(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts a broker many times")
	t.Parallel()
	p := newFixtures(t)
	for _, c := range []struct {
		name     string
		from     string
		damage   func(t *testing.T, data string)
		wantText []string
	}{
		{"metadata store missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/home") },
			[]string{"directory home is missing or empty", "Restore this broker's home/ subdirectory"}},
		{"metadata store missing after a clean stop", p.stopped, func(t *testing.T, d string) { remove(t, d+"/home") },
			[]string{"directory home is missing or empty", "Restore this broker's home/ subdirectory"}},
		{"shard-0 missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/shard-0") },
			[]string{"directory shard-0 is missing or empty", "Restore this broker's shard-0/ subdirectory"}},
		{"shard-0 missing after a clean stop", p.stopped, func(t *testing.T, d string) { remove(t, d+"/shard-0") },
			[]string{"directory shard-0 is missing or empty", "Restore this broker's shard-0/ subdirectory"}},
		{"shard-0 is empty", p.killed, func(t *testing.T, d string) {
			remove(t, d+"/shard-0")
			put(t, d+"/shard-0/journal/x", "")
		}, []string{"directory shard-0 is missing or empty"}},
		{"journal missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/shard-0/journal") },
			[]string{"its journal is missing", "Mount the volume"}},
		{"metadata journal missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/home/journal") },
			[]string{"the data in home", "its journal is missing"}},
		{"segments missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/shard-0/topics") },
			[]string{"topics/identity is missing", "Mount the volume"}},
		{"hard state missing", p.killed, func(t *testing.T, d string) { remove(t, d+"/shard-0/hard-state") },
			[]string{"its hard state is not readable", "Restore shard-0/hard-state"}},
		{"both slots of the hard state are damaged", p.killed, func(t *testing.T, d string) {
			edit(t, d+"/shard-0/hard-state", corruptSlots)
		}, []string{"its hard state is not readable", "Restore shard-0/hard-state"}},
		{"both metadata hard state slots damaged", p.killed, func(t *testing.T, d string) {
			edit(t, d+"/home/hard-state", corruptSlots)
		}, []string{"its hard state is not readable", "Restore home/hard-state"}},
		{"hard state from a newer version", p.stopped, func(t *testing.T, d string) {
			edit(t, d+"/shard-0/hard-state", bumpVersion)
		}, []string{"written by a newer version: format ", "this build knows up to ", "Start the newer version"}},
		{"metadata hard state from a newer version", p.killed, func(t *testing.T, d string) {
			edit(t, d+"/home/hard-state", bumpVersion)
		}, []string{"written by a newer version: format ", "this build knows up to ", "Start the newer version"}},
		{"both checkpoints are damaged", p.killed, func(t *testing.T, d string) {
			for i := range 2 {
				edit(t, fmt.Sprintf("%s/shard-0/checkpoint-%d", d, i), corruptSlots)
			}
		}, []string{"both checkpoint copies are missing or damaged", "Restore the directory"}},
		{"both metadata checkpoints missing", p.killed, func(t *testing.T, d string) {
			remove(t, d+"/home/checkpoint-0", d+"/home/checkpoint-1")
		}, []string{"both checkpoint copies are missing or damaged", "Restore the directory"}},
		{"an older journal and hard state", p.killed, func(t *testing.T, d string) {
			remove(t, d+"/shard-0/journal", d+"/shard-0/hard-state")
			copyTree(t, p.first+"/shard-0/journal", d+"/shard-0/journal")
			copyTree(t, p.first+"/shard-0/hard-state", d+"/shard-0/hard-state")
		}, []string{"the journal is an older copy", "Restore the journal"}},
		{"much older journal and hard state", p.stopped, func(t *testing.T, d string) {
			remove(t, d+"/shard-0/journal", d+"/shard-0/hard-state")
			copyTree(t, p.first+"/shard-0/journal", d+"/shard-0/journal")
			copyTree(t, p.first+"/shard-0/hard-state", d+"/shard-0/hard-state")
		}, []string{"the journal is an older copy", "Restore the journal"}},
		{"older segments", p.killed, func(t *testing.T, d string) {
			remove(t, d+"/shard-0/topics")
			copyTree(t, p.first+"/shard-0/topics", d+"/shard-0/topics")
		}, []string{"the segments are an older copy", "Restore the segments"}},
		{"shard directory is a file", p.killed, func(t *testing.T, d string) {
			remove(t, d+"/shard-0")
			put(t, d+"/shard-0", "x")
		}, []string{"not a directory", "Restore the directory at that path"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			data := filepath.Join(t.TempDir(), "data")
			copyTree(t, c.from, data)
			c.damage(t, data)
			expectRejectedUnchanged(t, data, c.wantText...)
		})
	}
	for _, c := range []struct {
		name   string
		damage func(t *testing.T, data string)
	}{
		{"a wiped journal", func(t *testing.T, d string) {
			chunks, err := filepath.Glob(d + "/shard-0/journal/*")
			if err != nil || len(chunks) == 0 {
				t.Fatalf("no chunks: %v", err)
			}
			for _, path := range chunks {
				edit(t, path, func(content []byte) { clear(content) })
			}
		}},
		{"an older journal", func(t *testing.T, d string) {
			remove(t, d+"/shard-0/journal")
			copyTree(t, p.first+"/shard-0/journal", d+"/shard-0/journal")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			data := filepath.Join(t.TempDir(), "data")
			copyTree(t, p.killed, data)
			c.damage(t, data)
			expectStartFailure(t,
				process.Command(t.Context(), highwater, "serve", "--data", data, "--listen", "127.0.0.1:0"),
				"the data in shard-0", "the journal is an older copy, or wiped", "Restore the directory")
		})
	}
	t.Run("wrong node ID", func(t *testing.T) {
		before := describeTree(t, p.killed)
		expectStartFailure(t, process.Command(t.Context(), highwater, "serve", "--data", p.killed, "--node-id", "2",
			"--listen", "127.0.0.1:0"),
			"it belongs to broker 1, but this is broker 2", "choose an empty directory", "start with --node-id 1")
		if after := describeTree(t, p.killed); after != before {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	})
	t.Run("undamaged fixtures start", func(t *testing.T) {
		for _, data := range []string{p.killed, p.stopped} {
			expectStart(t, data)
		}
	})
}

// A broker refuses to start, or to change its shard count, if any shard directory is missing.
func TestMissingShardDirectory(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts a broker many times")
	t.Parallel()
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	b := process.New(t, highwater, data, "--shards", "4")
	b.Start(t)
	w := dial(t, b.Address)
	if code, reason := create(w, topic(target)); code != 0 {
		t.Fatalf("create: %d %s", code, reason)
	}
	if result := produce(w, target, goodBatch(targetEnd)); result.ErrorCode != 0 {
		t.Fatalf("produce: %d", result.ErrorCode)
	}
	b.Kill(t)
	for _, n := range []string{"1", "2", "5"} {
		t.Run(n+" shards of 3", func(t *testing.T) {
			half := filepath.Join(t.TempDir(), "half")
			copyTree(t, data, half)
			remove(t, filepath.Join(half, "shard-1"))
			before := describeTree(t, half)
			expectStartFailure(t, process.Command(t.Context(), highwater, "serve", "--data", half, "--listen",
				"127.0.0.1:0", "--shards", n),
				"directory shard-1 is missing or empty", "Restore this broker's shard-1/ subdirectory")
			if after := describeTree(t, half); after != before {
				t.Errorf("before:\n%s\nafter:\n%s", before, after)
			}
		})
	}
	for _, lost := range []string{"shard-0", "shard-2", "shard-3"} {
		t.Run("without "+lost, func(t *testing.T) {
			half := filepath.Join(t.TempDir(), "half")
			copyTree(t, data, half)
			remove(t, filepath.Join(half, lost))
			expectRejectedUnchanged(t, half, "directory "+lost+" is missing",
				"Restore this broker's "+lost+"/ subdirectory")
		})
	}
	expectStart(t, data) // detects the shard count
}

// A broker that is killed at any point of its first start can start again: a store that was never created is not
// treated as lost.
func TestKillDuringFirstStart(t *testing.T) {
	t.Parallel()
	for i := range 8 {
		after := time.Duration(4000+1500*i) * time.Microsecond
		data := filepath.Join(t.TempDir(), "data")
		ctx, cancel := context.WithTimeout(t.Context(), after)
		cmd := process.Command(ctx, highwater, "serve", "--data", data, "--listen", "127.0.0.1:0")
		if err := cmd.Run(); err == nil {
			t.Fatal("broker exited before it was killed")
		}
		cancel()
		_, home := os.Stat(data + "/home/hard-state")
		_, shard := os.Stat(data + "/shard-0/hard-state")
		t.Logf("killed after %s: home/ created = %t, shard-0/ created = %t", after, home == nil, shard == nil)
		expectStart(t, data)
	}
}

// A missing metadata store is acceptable if no shard ever had a partition.
func TestEmptyShardStartsWithoutMetadata(t *testing.T) {
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"))
	b.Start(t)
	b.Kill(t)
	remove(t, b.Data+"/home")
	expectStart(t, b.Data)
}

func TestDirectoryInUse(t *testing.T) {
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"))
	b.Start(t)
	expectStartFailure(t, process.Command(t.Context(), highwater, "serve", "--data", b.Data, "--listen", "127.0.0.1:0"),
		"in use by pid "+strconv.Itoa(b.PID())+": stop it, or choose another directory with --data")
	dial(t, b.Address) // the first broker is unaffected
	b.Stop(t)
}

func TestForeignDirectories(t *testing.T) {
	t.Run("not empty", func(t *testing.T) {
		data := t.TempDir()
		put(t, data+"/thesis.tex", "years of work")
		expectRejectedUnchanged(t, data, `contains "thesis.tex" and no broker data: choose an empty directory`)
		if _, err := os.Stat(data + "/lock"); err == nil {
			t.Error("a lock file was created in the rejected directory")
		}
	})
	t.Run("foreign file in a store directory", func(t *testing.T) {
		data := t.TempDir()
		put(t, data+"/home/thesis.tex", "years of work")
		expectRejectedUnchanged(t, data, "it is not empty and holds no store")
	})
	t.Run("a file", func(t *testing.T) {
		data := filepath.Join(t.TempDir(), "data")
		put(t, data, "years of work")
		expectRejectedUnchanged(t, data, "is not a directory: choose one with --data")
	})
	t.Run("below a file", func(t *testing.T) {
		data := t.TempDir()
		put(t, data+"/file", "years of work")
		expectStartFailure(t,
			process.Command(t.Context(), highwater, "serve", "--data", data+"/file/data", "--listen", "127.0.0.1:0"),
			"not a directory")
	})
	t.Run("a new file system", func(t *testing.T) {
		data := t.TempDir()
		if err := os.Mkdir(data+"/lost+found", 0o700); err != nil {
			t.Fatal(err)
		}
		expectStart(t, data)
	})
}

// The broker refuses to start if it cannot write to, or create, the data directory.
func TestUnwritableDirectory(t *testing.T) {
	data := filepath.Join(filepath.Dir(highwater), "data") // its parents are accessible to all users
	if err := os.Mkdir(data, 0o555); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{data, data + "/below"} {
		cmd := process.Command(t.Context(), highwater, "serve", "--data", dir, "--listen", "127.0.0.1:0")
		if os.Getuid() == 0 { // root ignores permissions
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		}
		expectStartFailure(t, cmd,
			"make the directory writable by this user, or choose another one with --data")
	}
	if list := describeTree(t, data); strings.Count(list, "\n") != 1 {
		t.Errorf("files were created: %s", list)
	}
}
