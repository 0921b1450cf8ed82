package loop

import (
	"fmt"
	"math"
	"runtime"
	"unsafe"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// requiredOps are the opcodes that the kernel must support.
var requiredOps = []uint8{sys.OpFsync, sys.OpRead, sys.OpWrite}

const (
	// maxRetries limits the retries of an operation that makes no progress.
	maxRetries = 100
	// maxSQEBytes is the kernel's limit for one read or write, rounded down to whole blocks.
	maxSQEBytes = math.MaxInt32 / event.BlockSize * event.BlockSize
)

// operation is an effect that occupies a slot. The zero value is a free slot.
type operation struct {
	effect      event.Effect
	handle      Handle // nil in a free slot
	data        []byte // write source or read destination
	transferred int    // bytes of data transferred so far
	syncing     bool   // all data is written, and the fdatasync is in flight
	retries     int    // consecutive attempts without progress
	pins        runtime.Pinner
}

// begin occupies the slot with w.
func (o *operation) begin(w waiter) {
	o.effect, o.handle, o.data = w.effect, w.handle, w.data
	if len(o.data) > 0 {
		o.pins.Pin(unsafe.SliceData(o.data)) // the kernel holds a raw address
	}
}

// end frees the slot.
func (o *operation) end() {
	o.pins.Unpin()
	*o = operation{}
}

// prepare fills in the operation's next SQE.
func (o *operation) prepare(e *sys.SQE, m Mode) {
	e.FD = int32(o.handle.Descriptor())
	switch {
	case o.effect.Op == event.OpSyncFile:
		e.Opcode = sys.OpFsync
		return
	case o.syncing:
		e.Opcode, e.OpFlags = sys.OpFsync, sys.FsyncDatasync
		return
	case o.effect.Op == event.OpReadFile:
		e.Opcode = sys.OpRead
	default:
		e.Opcode = sys.OpWrite
		if o.effect.Durable && m.DSync {
			e.OpFlags = sys.WriteDSync
		}
	}
	if !m.Direct {
		e.Flags = sys.Async // copy on a kernel thread, not on the submitter
	}
	left := o.data[o.transferred:]
	e.Addr = uint64(uintptr(unsafe.Pointer(unsafe.SliceData(left))))
	e.Len = uint32(min(len(left), maxSQEBytes))
	e.Off = uint64(o.effect.Offset) + uint64(o.transferred)
}

// nextStep is what an operation needs after a completion.
type nextStep uint8

const (
	stepDone     nextStep = iota // complete
	stepContinue                 // submit another SQE now
	stepRetry                    // submit another SQE after a delay
)

// advance applies the result of the in-flight SQE and returns the next step. An error completes the operation.
func (o *operation) advance(result int32, m Mode) (nextStep, error) {
	if result < 0 {
		switch err := unix.Errno(-result); err {
		case unix.EINTR, unix.EAGAIN, unix.ECANCELED:
			return o.retry(stepRetry, err)
		default:
			return stepDone, o.wrapError(err)
		}
	}
	switch {
	case o.effect.Op == event.OpSyncFile || o.syncing:
		return stepDone, nil
	case o.effect.Op == event.OpReadFile:
		return o.advanceRead(int(result)), nil
	}
	return o.advanceWrite(int(result), m)
}

func (o *operation) advanceRead(n int) nextStep {
	o.transferred += n
	// A partial block means end of file. Direct I/O could not resume there anyway.
	if n == 0 || n%event.BlockSize != 0 || o.transferred == len(o.data) {
		return stepDone
	}
	return stepContinue
}

func (o *operation) advanceWrite(n int, m Mode) (nextStep, error) {
	// Direct I/O must resume on a block boundary, so rewrite any partial block.
	if o.transferred+n < len(o.data) {
		n -= n % event.BlockSize
	}
	o.transferred += n
	switch {
	case n == 0:
		return o.retry(stepRetry, unix.EIO)
	case o.transferred < len(o.data):
		o.retries = 0
		return stepContinue, nil
	case o.effect.Durable && !m.DSync:
		o.syncing, o.retries = true, 0
		return stepContinue, nil
	}
	return stepDone, nil
}

// retry returns how, or fails with err once maxRetries is exceeded.
func (o *operation) retry(how nextStep, err unix.Errno) (nextStep, error) {
	o.retries++
	if o.retries > maxRetries {
		return stepDone, o.wrapError(err)
	}
	return how, nil
}

func (o *operation) wrapError(err unix.Errno) error {
	switch o.effect.Op {
	case event.OpReadFile:
		return fmt.Errorf("read: %w", err)
	case event.OpWriteFile:
		return fmt.Errorf("write: %w", err)
	}
	return fmt.Errorf("sync: %w", err)
}

// event returns the completion event for an operation that finished with err.
func (o *operation) event(err error, status func(error) event.Status) event.Event {
	io := o.effect.IO
	ev := event.Event{Kind: event.KindIODone, To: io.Machine(), IO: io, Status: status(err)}
	switch o.effect.Op {
	case event.OpWriteFile:
		ev.N = o.effect.Length
	case event.OpReadFile:
		if err != nil {
			break
		}
		ev.N, ev.Data = int64(o.transferred), o.data[:o.transferred]
		if o.transferred < len(o.data) {
			ev.Status = event.StatusShort
		}
	}
	return ev
}
