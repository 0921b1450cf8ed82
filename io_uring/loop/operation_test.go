package loop

import (
	"errors"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

const block = event.BlockSize

type rawFD int

func (n rawFD) Descriptor() int { return int(n) }

// want is an expected SQE, the simulated kernel result, and the expected next step.
type want struct {
	op     uint8
	offset uint64 // in bytes
	length int    // in bytes
	flags  uint32
	result int32
	then   nextStep
}

func write(durable bool) event.Effect {
	return event.Effect{
		Op: event.OpWriteFile, Offset: 2 * block, Length: 4 * block, Data: make([]byte, 4*block), Durable: durable,
	}
}

// The table simulates kernel results that are too rare to provoke.
func TestOperation_Advance(t *testing.T) {
	const dsync, again = unix.RWF_DSYNC, -int32(unix.EAGAIN)
	fast, slow, buffered := Mode{Direct: true, DSync: true}, Mode{Direct: true}, Mode{}
	read := event.Effect{Op: event.OpReadFile, Offset: block, Length: 4 * block}
	for _, c := range []struct {
		name   string
		effect event.Effect
		mode   Mode
		sqes   []want
		status event.Status
		n      int64
	}{
		{"a durable write", write(true), fast, []want{{sys.OpWrite, 2 * block, 4 * block, dsync, 4 * block, stepDone}},
			event.StatusOK, 4 * block},
		{"a write", write(false), fast, []want{{sys.OpWrite, 2 * block, 4 * block, 0, 4 * block, stepDone}},
			event.StatusOK, 4 * block},
		{"a short write resumes at a block boundary", write(true), fast, []want{
			{sys.OpWrite, 2 * block, 4 * block, dsync, block + 512, stepContinue},
			{sys.OpWrite, 3 * block, 3 * block, dsync, 2 * block, stepContinue},
			{sys.OpWrite, 5 * block, block, dsync, block, stepDone},
		}, event.StatusOK, 4 * block},
		{"a durable write without RWF_DSYNC is followed by fdatasync", write(true), slow, []want{
			{sys.OpWrite, 2 * block, 4 * block, 0, block, stepContinue},
			{sys.OpWrite, 3 * block, 3 * block, 0, 3 * block, stepContinue},
			{sys.OpFsync, 0, 0, sys.FsyncDatasync, 0, stepDone},
		}, event.StatusOK, 4 * block},
		{"an interrupted fdatasync is retried", write(true), buffered, []want{
			{sys.OpWrite, 2 * block, 4 * block, 0, 4 * block, stepContinue},
			{sys.OpFsync, 0, 0, sys.FsyncDatasync, -int32(unix.EINTR), stepRetry},
			{sys.OpFsync, 0, 0, sys.FsyncDatasync, 0, stepDone},
		}, event.StatusOK, 4 * block},
		{"a failed fdatasync is not retried", write(true), slow, []want{
			{sys.OpWrite, 2 * block, 4 * block, 0, 4 * block, stepContinue},
			{sys.OpFsync, 0, 0, sys.FsyncDatasync, -int32(unix.EIO), stepDone},
		}, event.StatusIOError, 4 * block},
		{"an unsynced write needs no fdatasync", write(false), buffered,
			[]want{{sys.OpWrite, 2 * block, 4 * block, 0, 4 * block, stepDone}}, event.StatusOK, 4 * block},
		{"a write without progress is retried", write(true), fast, []want{
			{sys.OpWrite, 2 * block, 4 * block, dsync, again, stepRetry},
			{sys.OpWrite, 2 * block, 4 * block, dsync, -int32(unix.ECANCELED), stepRetry},
			{sys.OpWrite, 2 * block, 4 * block, dsync, -int32(unix.EINTR), stepRetry},
			{sys.OpWrite, 2 * block, 4 * block, dsync, 100, stepRetry},
			{sys.OpWrite, 2 * block, 4 * block, dsync, 4 * block, stepDone},
		}, event.StatusOK, 4 * block},
		{"an error in the middle", write(true), fast, []want{
			{sys.OpWrite, 2 * block, 4 * block, dsync, 2 * block, stepContinue},
			{sys.OpWrite, 4 * block, 2 * block, dsync, -int32(unix.ENOSPC), stepDone},
		}, event.StatusNoSpace, 4 * block},
		{"a read", read, fast, []want{{sys.OpRead, block, 4 * block, 0, 4 * block, stepDone}}, event.StatusOK,
			4 * block},
		{"a short read of whole blocks resumes", read, fast, []want{
			{sys.OpRead, block, 4 * block, 0, 3 * block, stepContinue},
			{sys.OpRead, 4 * block, block, 0, block, stepDone},
		}, event.StatusOK, 4 * block},
		{"a partial block means EOF", read, fast,
			[]want{{sys.OpRead, block, 4 * block, 0, block + 100, stepDone}}, event.StatusShort, block + 100},
		{"an empty read means EOF", read, fast, []want{
			{sys.OpRead, block, 4 * block, 0, 2 * block, stepContinue},
			{sys.OpRead, 3 * block, 2 * block, 0, 0, stepDone},
		}, event.StatusShort, 2 * block},
		{"a failed read has no bytes", read, fast, []want{
			{sys.OpRead, block, 4 * block, 0, block, stepContinue},
			{sys.OpRead, 2 * block, 3 * block, 0, -int32(unix.EIO), stepDone},
		}, event.StatusIOError, 0},
		{"a sync", event.Effect{Op: event.OpSyncFile}, fast, []want{{sys.OpFsync, 0, 0, 0, 0, stepDone}},
			event.StatusOK, 0},
		{"a failed sync", event.Effect{Op: event.OpSyncFile}, fast,
			[]want{{sys.OpFsync, 0, 0, 0, -int32(unix.EIO), stepDone}}, event.StatusIOError, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.effect.IO = event.NewIOID(event.Shard0, 7)
			var o operation
			o.begin(waiter{c.effect, rawFD(5), make([]byte, c.effect.Length)})
			var err error
			for i, w := range c.sqes {
				var e sys.SQE
				o.prepare(&e, c.mode)
				if e.FD != 5 || e.Opcode != w.op || e.Off != w.offset || int(e.Len) != w.length ||
					e.OpFlags != w.flags {
					t.Errorf("SQE %d = %+v, want %+v", i, e, w)
				}
				if moves := w.op != sys.OpFsync; moves && (e.Flags&sys.Async != 0) != !c.mode.Direct {
					t.Errorf("SQE %d has flags %#x, want Async only for buffered I/O", i, e.Flags)
				}
				var then nextStep
				then, err = o.advance(w.result, c.mode)
				if then != w.then || err != nil && i < len(c.sqes)-1 {
					t.Fatalf("after SQE %d: got %d, %v, want %d", i, then, err, w.then)
				}
			}
			ev := o.event(err, statusOf)
			if ev.Kind != event.KindIODone || ev.To != event.Shard0 || ev.IO != c.effect.IO || ev.Status != c.status ||
				ev.N != c.n {
				t.Errorf("completion %s, want %s with %d bytes", &ev, c.status, c.n)
			}
			if c.effect.Op == event.OpReadFile && int64(len(ev.Data)) != c.n {
				t.Errorf("got %d bytes, want %d", len(ev.Data), c.n)
			}
			o.end()
			if o.handle != nil || o.data != nil {
				t.Error("the slot was not cleared")
			}
		})
	}
}

// An operation that never makes progress eventually fails.
func TestOperation_LimitsRetries(t *testing.T) {
	for result, status := range map[int32]event.Status{
		0: event.StatusIOError, 100: event.StatusIOError, -int32(unix.EAGAIN): event.StatusIOError,
		-int32(unix.EINTR): event.StatusIOError,
	} {
		var o operation
		o.begin(waiter{write(true), rawFD(5), make([]byte, 4*block)})
		attempts := 0
		for {
			attempts++
			then, err := o.advance(result, Mode{Direct: true, DSync: true})
			if then == stepDone {
				if got := statusOf(err); got != status {
					t.Errorf("result %d: got %s, want %s", result, got, status)
				}
				break
			}
			if attempts > 10*maxRetries {
				t.Fatalf("result %d: still retrying after %d attempts", result, attempts)
			}
		}
		o.end()
	}
}

func statusOf(err error) event.Status {
	switch {
	case err == nil:
		return event.StatusOK
	case errors.Is(err, unix.ENOSPC):
		return event.StatusNoSpace
	}
	return event.StatusIOError
}
