package ring

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

func newRing(t testing.TB, entries uint32, operations ...uint8) *Ring {
	t.Helper()
	r, err := New(entries, operations...)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// submit calls Submit until no SQEs are pending.
func submit(t testing.TB, r *Ring, seen func(userData uint64, result int32)) {
	t.Helper()
	for r.Pending() > 0 {
		_, err := r.Submit()
		switch {
		case errors.Is(err, unix.EBUSY):
			if _, err := r.Reap(seen); err != nil {
				t.Fatal(err)
			}
		case err != nil:
			t.Fatal(err)
		}
	}
}

// reap waits for n completions.
func reap(t testing.TB, r *Ring, n int, seen func(userData uint64, result int32)) {
	t.Helper()
	for n > 0 {
		if err := r.Wait(); err != nil {
			t.Fatal(err)
		}
		got, err := r.Reap(seen)
		if err != nil {
			t.Fatal(err)
		}
		n -= got
	}
	if n != 0 {
		t.Fatalf("got %d extra completions", -n)
	}
}

// Batches of every size make the indices wrap at different positions.
func TestRing_CompletesEachSQEOnce(t *testing.T) {
	r := newRing(t, 8, sys.OpNop)
	next, seen := uint64(0), make(map[uint64]bool)
	for round := range 100 {
		n := 1 + round%r.Entries()
		for range n {
			r.Push().UserData = next
			next++
		}
		if taken, err := r.Submit(); err != nil || taken != n {
			t.Fatalf("round %d: submitted %d, want %d: %v", round, taken, n, err)
		}
		reap(t, r, n, func(id uint64, result int32) {
			if seen[id] || id >= next || id < next-uint64(n) || result != 0 {
				t.Fatalf("round %d: unexpected completion with result %d for SQE %d", round, result, id)
			}
			seen[id] = true
		})
	}
}

// UR-1: no completion is lost when the completion ring overflows.
func TestRing_SurvivesCQOverflow(t *testing.T) {
	const total = 1000
	r := newRing(t, 4)
	seen := make(map[uint64]int)
	note := func(id uint64, _ int32) { seen[id]++ }
	for id := range uint64(total) {
		for r.Pending() == r.Entries() {
			submit(t, r, note)
		}
		r.Push().UserData = id
	}
	submit(t, r, note)
	for len(seen) < total {
		if err := r.Wait(); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Reap(note); err != nil {
			t.Fatal(err)
		}
	}
	for id := range uint64(total) {
		if seen[id] != 1 {
			t.Errorf("SQE %d completed %d times, want 1", id, seen[id])
		}
	}
}

func TestRing_IsFullWithoutSubmit(t *testing.T) {
	r := newRing(t, 4)
	for i := range r.Entries() {
		if r.Push() == nil {
			t.Fatalf("Push %d of %d returned nil", i, r.Entries())
		}
	}
	if r.Push() != nil {
		t.Error("Push succeeded on a full ring")
	}
}

func TestRing_Withdraw(t *testing.T) {
	r := newRing(t, 4)
	for id := range uint64(3) {
		r.Push().UserData = id
	}
	var back []uint64
	r.Withdraw(func(id uint64) { back = append(back, id) })
	if len(back) != 3 || back[0] != 0 || back[2] != 2 || r.Pending() != 0 {
		t.Fatalf("withdrew %v with %d pending, want [0 1 2] and 0", back, r.Pending())
	}
	r.Push().UserData = 9
	submit(t, r, nil)
	reap(t, r, 1, func(id uint64, _ int32) {
		if id != 9 {
			t.Errorf("withdrawn SQE %d was executed", id)
		}
	})
}

func TestRing_Wake(t *testing.T) {
	r := newRing(t, 4)
	for range 3 {
		if err := r.Wake(); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Wait(); err != nil {
		t.Fatal(err)
	}
	woken := make(chan error)
	go func() { woken <- r.Wait() }()
	if err := r.Wake(); err != nil {
		t.Fatal(err)
	}
	if err := <-woken; err != nil {
		t.Error(err)
	}
}

func TestRing_ReadWriteAndErrors(t *testing.T) {
	r := newRing(t, 4, sys.OpRead, sys.OpWrite)
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	do := func(op uint8, fd int, p []byte) (result int32) {
		var pin runtime.Pinner
		pin.Pin(&p[0])
		defer pin.Unpin()
		e := r.Push()
		e.Opcode, e.FD, e.Len, e.Off = op, int32(fd), uint32(len(p)), 3
		e.Addr = uint64(uintptr(unsafe.Pointer(&p[0])))
		submit(t, r, nil)
		reap(t, r, 1, func(_ uint64, res int32) { result = res })
		return result
	}
	if n := do(sys.OpWrite, int(f.Fd()), []byte("hello")); n != 5 {
		t.Errorf("write: %d", n)
	}
	got := make([]byte, 10)
	if n := do(sys.OpRead, int(f.Fd()), got); n != 5 || string(got[:5]) != "hello" {
		t.Errorf("read: %d, %q", n, got)
	}
	if n := do(sys.OpRead, -1, got); unix.Errno(-n) != unix.EBADF {
		t.Errorf("read of an invalid descriptor: got %d, want -EBADF", n)
	}
}

func TestNew_ReportsUnsupportedOpcode(t *testing.T) {
	newRing(t, 1) // skips the test if io_uring is unavailable
	var unsupported *UnsupportedError
	if _, err := New(4, sys.OpNop, 250); !errors.As(err, &unsupported) {
		t.Errorf("unknown opcode: got %v, want UnsupportedError", err)
	}
	if _, err := New(0); !errors.Is(err, unix.EINVAL) {
		t.Errorf("zero entries: got %v, want EINVAL", err)
	}
}
