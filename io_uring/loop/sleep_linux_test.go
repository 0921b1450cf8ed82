package loop

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"golang.org/x/sys/unix"
)

// UL-6: the thread that called Flush goes on to sleep in the kernel, as it would on a hung file system.
func TestLoop_CompletesWhileTheCallerSleeps(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	var source, locked [2]int
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err := errors.Join(err, unix.Pipe(source[:]), unix.Pipe(locked[:])); err != nil {
		t.Fatal(err)
	}
	f := event.File{Kind: event.FileChunk, Base: 1}
	r.open[f] = rawFD(source[0])
	defer func() {
		for _, fd := range []int{sockets[1], sockets[0], source[1], locked[0], locked[1]} {
			_ = unix.Close(fd) // closing the first socket ends both sleeps
		}
	}()

	// A splice holds the pipe's mutex while it waits for the socket. A wait for that mutex is uninterruptible.
	sleepIn(t, "S", func() {}, func() { _, _ = unix.Splice(sockets[0], nil, locked[1], nil, 1, 0) })
	done := make(chan chan event.Event, 1)
	sleepIn(t, "D", func() {
		done <- r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, block) })
		r.loop.Flush()
	}, func() { _, _ = unix.Write(locked[1], []byte{1}) })

	if _, err := unix.Write(source[1], make([]byte, block)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-<-done:
	case <-time.After(10 * time.Second):
		t.Error("the read did not complete while the thread that started it was asleep")
	}
}

// sleepIn runs prepare and then call on one thread, and waits until that is in a system call in the given state.
func sleepIn(t *testing.T, state string, prepare, call func()) {
	t.Helper()
	thread := make(chan int, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		prepare()
		thread <- unix.Gettid()
		call()
	}()
	dir := fmt.Sprintf("/proc/self/task/%d/", <-thread)
	for deadline := time.Now().Add(5 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		stat, _ := os.ReadFile(dir + "stat") // the test is skipped without /proc
		number, _ := os.ReadFile(dir + "syscall")
		inCall := bytes.HasPrefix(number, fmt.Appendf(nil, "%d ", unix.SYS_SPLICE)) ||
			bytes.HasPrefix(number, fmt.Appendf(nil, "%d ", unix.SYS_WRITE))
		if inCall && bytes.Contains(stat, []byte(") "+state+" ")) {
			return
		}
	}
	t.Skipf("this kernel did not put the thread in state %s", state)
}
