package simproc

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Exit codes of a child. The Go runtime exits with 2 after a fatal error.
const (
	exitCPULimit    = 71
	exitMemoryLimit = 72
)

// The descriptors that a child inherits.
const (
	messagesFD = 3
	sharedFD   = 4
)

const (
	progressSize  = 8
	watchInterval = 50 * time.Millisecond
	// maxStack ends an unbounded recursion long before the runtime's default of 1 GB would.
	maxStack = 16 << 20
)

// Call is a handler's connection to the parent.
type Call struct {
	progress *uint64
	messages *json.Encoder
}

// SetProgress stores a number that the parent can read after the child has died. It makes no system call, and needs
// no atomic store, because the parent never reads it earlier.
func (c *Call) SetProgress(n uint64) { *c.progress = n }

// Write sends p to the output of Pool.Call.
func (c *Call) Write(p []byte) (int, error) {
	if err := c.messages.Encode(message{Output: p}); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Serve is the main function of a child. It passes each request to handle, and sends the result back. It ends the
// process when the parent has gone or a call exceeds its limits, and returns only an error.
func Serve[Body, Response any](handle func(*Body, *Call) Response) error {
	progress, _, err := mapProgress(os.NewFile(sharedFD, "progress"))
	if err != nil {
		return fmt.Errorf("only another highwater process can start this command: %w", err)
	}
	debug.SetMaxStack(maxStack)
	call := &Call{progress, json.NewEncoder(os.NewFile(messagesFD, "messages"))}
	requests := make(chan *request[Body])
	go readRequests(requests)
	runtime.GC()
	var current atomic.Pointer[Limits] // in absolute terms; nil between calls
	baseline := readMetric(liveHeap)
	go watch(&current)
	for reply := (message{}); ; {
		if err := call.messages.Encode(reply); err != nil {
			return err
		}
		r := <-requests
		current.Store(&Limits{CPU: CPUTime() + r.Limits.CPU, Memory: baseline + r.Limits.Memory})
		response := handle(&r.Body, call)
		current.Store(nil)
		call.SetProgress(0)
		reply.Response, err = json.Marshal(response)
		if err != nil {
			return err
		}
	}
}

// readRequests keeps reading during a call, in order to notice at once that the parent has gone.
func readRequests[Body any](requests chan<- *request[Body]) {
	// A read that blocks in the kernel makes the runtime's monitor thread wake up dozens of times after each request.
	_ = unix.SetNonblock(unix.Stdin, true) // A failure only costs time.
	for in := json.NewDecoder(os.NewFile(uintptr(unix.Stdin), "requests")); ; {
		r := &request[Body]{}
		if err := in.Decode(r); errors.Is(err, io.EOF) {
			os.Exit(0)
		} else if err != nil {
			fmt.Fprintln(os.Stderr, "fatal error: read a request:", err)
			os.Exit(1)
		}
		requests <- r
	}
}

// watch ends the process if the current call exceeds a limit. The runtime preempts any loop, so it runs even with
// GOMAXPROCS=1.
func watch(current *atomic.Pointer[Limits]) {
	for range time.Tick(watchInterval) {
		limits := current.Load()
		if limits == nil {
			continue
		}
		if CPUTime() > limits.CPU {
			exitWithStacks(exitCPULimit)
		}
		if readMetric(allocatedHeap) > limits.Memory {
			runtime.GC() // garbage does not count
			if readMetric(liveHeap) > limits.Memory && current.Load() == limits {
				exitWithStacks(exitMemoryLimit)
			}
		}
	}
}

func exitWithStacks(code int) {
	stacks := make([]byte, maxStderr)
	_, _ = os.Stderr.Write(stacks[:runtime.Stack(stacks, true)]) // best effort
	os.Exit(code)
}

const (
	liveHeap      = "/gc/heap/live:bytes"
	allocatedHeap = "/memory/classes/heap/objects:bytes"
)

// LiveHeap returns the bytes that the last garbage collection found in use.
func LiveHeap() uint64 { return readMetric(liveHeap) }

func readMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// mapProgress maps the counter that a child shares with its parent.
func mapProgress(f *os.File) (progress *uint64, unmap func(), err error) {
	page, err := unix.Mmap(int(f.Fd()), 0, progressSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, err
	}
	unmap = func() { _ = unix.Munmap(page) } // it cannot fail for a whole mapping
	return (*uint64)(unsafe.Pointer(&page[0])), unmap, nil
}

// CPUTime returns the user and system time of this process, and of its children that have ended.
func CPUTime() (total time.Duration) {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var u unix.Rusage
		if err := unix.Getrusage(who, &u); err == nil {
			total += time.Duration(u.Utime.Nano() + u.Stime.Nano())
		}
	}
	return total
}
