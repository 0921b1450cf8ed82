package diskloop

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/io_uring/ring"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// requireUring skips the test if io_uring is unavailable.
func requireUring(t *testing.T) {
	t.Helper()
	r, err := ring.New(4)
	if err != nil {
		t.Skip(unavailableReason(err))
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// serve starts a broker, produces and consumes, and returns the disk loop named in its startup message.
func serve(t *testing.T, path, data string, args ...string) string {
	t.Helper()
	b := process.New(t, path, data, args...)
	b.Start(t)
	roundTrip(t, b.Address)
	for range 1000 {
		if _, line, found := bytes.Cut(b.OutputTail(), []byte("disk I/O via ")); found {
			line, _, whole := bytes.Cut(line, []byte("\n"))
			if whole {
				b.Stop(t)
				return string(line)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("startup output does not name the disk loop:\n%s", b.OutputTail())
	return ""
}

// roundTrip produces enough records to need several writes, and consumes them.
func roundTrip(t *testing.T, address string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"),
		kgo.AllowAutoTopicCreation(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	const records = 200
	value := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%d,", i), 2000) }
	var sent []*kgo.Record
	for i := range records {
		sent = append(sent, kgo.SliceRecord(value(i)))
	}
	if err := cl.ProduceSync(ctx, sent...).FirstErr(); err != nil {
		t.Fatalf("produce: %v", err)
	}
	for seen := 0; seen < records; {
		fetched := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetched.Err()); err != nil {
			t.Fatalf("%d of %d records: %v", seen, records, err)
		}
		fetched.EachRecord(func(r *kgo.Record) {
			if !bytes.Equal(r.Value, value(seen)) {
				t.Fatalf("record %d has the wrong value", seen)
			}
			seen++
		})
	}
}

// DL-1: io_uring is the default.
func TestServe_DefaultsToIoUring(t *testing.T) {
	requireUring(t)
	data := filepath.Join(t.TempDir(), "data")
	if got := serve(t, binary(t), data); !strings.HasPrefix(got, "io_uring, ") {
		t.Errorf("disk loop = %s, want io_uring", got)
	}
	if got := serve(t, binary(t), data, "--disk-loop", "posix"); !strings.HasPrefix(got, "pwrite, ") ||
		strings.Contains(got, "io_uring") {
		t.Errorf("--disk-loop posix: got %s", got)
	}
	if got := serve(t, binary(t), data, "--disk-loop", "io_uring"); !strings.HasPrefix(got, "io_uring, ") {
		t.Errorf("--disk-loop io_uring: got %s", got)
	}
}

// tmpfs has no backing device, and no O_DIRECT before Linux 6.6.
func TestServe_RunsOnTmpfs(t *testing.T) {
	requireUring(t)
	data, err := os.MkdirTemp("/dev/shm", "highwater-test-") //nolint:usetesting // a file system of its own
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(data) }) // best effort
	if got := serve(t, binary(t), data); !strings.HasPrefix(got, "io_uring, ") {
		t.Errorf("disk loop = %s, want io_uring", got)
	}
}

// DL-1: if a sandbox or kernel blocks any part of io_uring, the broker falls back and reports the reason.
func TestServe_FallsBackWithReason(t *testing.T) {
	for _, c := range []struct {
		name   string
		call   uintptr
		errno  unix.Errno
		reason string
	}{
		{"container seccomp profile", unix.SYS_IO_URING_SETUP, unix.EPERM, "blocked by a sandbox"},
		{"Podman's seccomp profile", unix.SYS_IO_URING_SETUP, unix.ENOSYS, "blocked by a sandbox"},
		{"low memlock limit on an old kernel", unix.SYS_IO_URING_SETUP, unix.ENOMEM, "cannot allocate ring memory"},
		{"no probe", unix.SYS_IO_URING_REGISTER, unix.EINVAL, "IORING_REGISTER_PROBE"},
		{"io_uring_enter blocked", unix.SYS_IO_URING_ENTER, unix.EPERM, errSubmitRejected.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.call != unix.SYS_IO_URING_SETUP {
				requireUring(t)
			}
			broker := confined(t, fmt.Sprintf("deny %d %d", c.call, c.errno))
			data := filepath.Join(t.TempDir(), "data")
			got := serve(t, broker, data)
			if !strings.HasPrefix(got, "pwrite, ") || !strings.Contains(got, "no io_uring: ") ||
				!strings.Contains(got, c.reason) {
				t.Errorf("disk loop = %s, want pwrite with reason %q", got, c.reason)
			}
			wanted := process.Run(t, 20*time.Second, broker, "serve", "--data", data, "--listen", "127.0.0.1:0",
				"--disk-loop", "io_uring")
			if wanted.Code != 1 || !strings.Contains(wanted.Stderr, "disk.loop=io_uring is unavailable") ||
				!strings.Contains(wanted.Stderr, c.reason) {
				t.Errorf("--disk-loop io_uring: got exit code %d, %q, want 1 and the reason",
					wanted.Code, wanted.Stderr)
			}
			if got := serve(t, broker, data, "--disk-loop", "posix"); strings.Contains(got, "io_uring") {
				t.Errorf("--disk-loop posix: got %s", got)
			}
		})
	}
}

func TestMissingCallReason_BlamesTheKernelWithoutAFilter(t *testing.T) {
	if got := missingCallReason("Name:\thighwater\nSeccomp:\t0\n"); !strings.Contains(got, "Linux 5.6") {
		t.Errorf("got %q, want the required kernel", got)
	}
}

// Since Linux 5.12, ring memory is charged to the cgroup and RLIMIT_MEMLOCK does not apply.
func TestServe_NeedsNoLockedMemory(t *testing.T) {
	requireUring(t)
	for _, bytes := range []int{0, 64 << 10} {
		got := serve(t, confined(t, fmt.Sprintf("memlock %d", bytes)), filepath.Join(t.TempDir(), "data"))
		fellBack := strings.HasPrefix(got, "pwrite, ") &&
			strings.Contains(got, fmt.Sprintf("%d KiB. Raise ulimit -l", bytes>>10))
		if !strings.HasPrefix(got, "io_uring, ") && !fellBack {
			t.Errorf("memlock %d: got %s, want io_uring or a fallback that names the limit", bytes, got)
		}
	}
}
