package store

import (
	"fmt"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/chunkcache"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/retained"
	"github.com/highwater-log/highwater/core/store/journal"
)

// diskIO emits file operations and runs a callback when each completes. It retries failed reads, and writes that
// found the file system full. Any other write error is reported to the owner.
type diskIO struct {
	*env
	journal *journal.Journal
	parts   *partitionSet
	sets    *retained.Sets
	owner   *Store

	lastID  uint64
	pending []pendingIO // by increasing ID
	retries retryQueue
	reserve reserveState
	budget  spaceBudget
	check   writeCheck
	reads   readFailures
	// lastStatus is the result of the latest operation, including the journal's. It selects the remedy for a failure.
	lastStatus event.Status
}

// completion is the callback of a disk operation.
type completion func(ev *event.Event, out *event.Buf)

// pendingIO is an operation in flight.
type pendingIO struct {
	id   event.IOID
	then completion
}

func (d *diskIO) nextID() event.IOID {
	d.lastID++
	return event.NewIOID(d.cfg.Machine, d.lastID)
}

// register allocates an operation ID and stores its callback.
func (d *diskIO) register(then completion) event.IOID {
	id := d.nextID()
	d.pending = append(d.pending, pendingIO{id, then})
	return id
}

// requireSuccess returns the completion of an operation that modifies the disk. On success it calls then. If the disk
// is full and retry is not nil, retry is called later to retry. Any other error fails the store (DISK6).
func (d *diskIO) requireSuccess(what string, file event.File, retry, then func(*event.Buf)) completion {
	return func(ev *event.Event, out *event.Buf) {
		d.handleResult(what, ev, retryableOp{file: file, retry: retry, then: then}, out)
	}
}

// attempt registers an operation that is not retried: on a full disk it calls onFull instead of then. size is the
// length of a write, and otherwise 0.
func (d *diskIO) attempt(what string, file event.File, size int64, onFull, then func(*event.Buf)) event.IOID {
	return d.register(func(ev *event.Event, out *event.Buf) {
		if ev.Status == event.StatusNoSpace && d.state != ReadOnly {
			onFull(out)
			return
		}
		d.handleResult(what, ev, retryableOp{file: file, size: size, then: then}, out)
	})
}

// handleResult continues, queues a retry or fails the store, depending on the result of x.
func (d *diskIO) handleResult(what string, ev *event.Event, x retryableOp, out *event.Buf) {
	d.retries.noteResult(ev)
	succeeded := ev.Status == event.StatusOK
	if mutant.Enabled(mutant.ErrorIgnored) {
		succeeded = succeeded || ev.Status == event.StatusIOError
	}
	switch {
	case d.state == ReadOnly: // ignore all results after a failure
	case ev.Status == event.StatusOK && ev.N < x.size:
		d.owner.fail(fmt.Sprintf("write %s: short write, %d of %d bytes", x.file.Path(), ev.N, x.size), out)
	case succeeded:
		x.then(out)
	case ev.Status == event.StatusNoSpace && x.retry != nil:
		d.queueRetry(x, out)
	default:
		d.failOperation(what, x.file, ev.Status, out)
	}
}

// failOperation fails the store because an operation on file has ended with status.
func (d *diskIO) failOperation(what string, file event.File, status event.Status, out *event.Buf) {
	if status == event.StatusInaccessible && d.state == Ready {
		d.check.noteInaccessible(what, file)
	}
	d.owner.fail(fmt.Sprintf("%s %s: %s", what, file.Path(), status), out)
}

func (d *diskIO) write(file event.File, at int64, data []byte, durable bool, then func(*event.Buf), out *event.Buf) {
	id := d.register(func(ev *event.Event, out *event.Buf) {
		x := retryableOp{file: file, size: int64(len(data)), then: then, required: durable}
		if ev.Status == event.StatusNoSpace { // no other result needs this allocation
			x.retry = func(out *event.Buf) { d.write(file, at, data, durable, then, out) }
		}
		d.handleResult("write", ev, x, out)
	})
	out.WriteFile(id, file, at, data, durable)
}

// writePadded writes content at a block boundary, padded with zeros to whole blocks.
func (d *diskIO) writePadded(
	file event.File, at int64, content []byte, durable bool, then func(*event.Buf), out *event.Buf,
) {
	size := ceilBlock(int64(len(content)))
	memory := d.cfg.Alloc(int(size))
	clear(memory.Bytes[copy(memory.Bytes, content):size])
	d.write(file, at, memory.Bytes[:size], durable, func(out *event.Buf) {
		out.Drop(memory)
		then(out)
	}, out)
}

func (d *diskIO) create(file event.File, then func(*event.Buf), out *event.Buf) {
	retry := func(out *event.Buf) { d.create(file, then, out) }
	out.CreateFile(d.register(d.requireSuccess("create", file, retry, then)), file)
}

func (d *diskIO) truncate(file event.File, size int64, then func(*event.Buf), out *event.Buf) {
	retry := func(out *event.Buf) { d.truncate(file, size, then, out) }
	out.TruncateFile(d.register(d.requireSuccess("truncate", file, retry, then)), file, size)
}

// rename renames a directory. A missing source is not an error: it was renamed before a crash, or never had a file.
func (d *diskIO) rename(from, to event.File, then func(*event.Buf), out *event.Buf) {
	retry := func(out *event.Buf) { d.rename(from, to, then, out) }
	end := d.requireSuccess("rename", from, retry, then)
	id := d.register(func(ev *event.Event, out *event.Buf) {
		ended := *ev
		if ended.Status == event.StatusNotFound {
			out.Hit("store/nothing-to-rename")
			ended.Status = event.StatusOK
		}
		end(&ended, out)
	})
	out.RenameFile(id, from, to)
}

func (d *diskIO) remove(file event.File, then func(*event.Buf), out *event.Buf) {
	retry := func(out *event.Buf) { d.remove(file, then, out) }
	out.RemoveFile(d.register(d.requireSuccess("remove", file, retry, then)), file)
}

func (d *diskIO) syncFile(file event.File, then func(*event.Buf), out *event.Buf) {
	out.SyncFile(d.register(d.requireSuccess("sync", file, nil, then)), file)
}

func (d *diskIO) syncDir(dir event.File, then func(*event.Buf), out *event.Buf) {
	out.SyncDir(d.register(d.requireSuccess("sync directory", dir, nil, then)), dir)
}

func (d *diskIO) syncFs(then func(*event.Buf), out *event.Buf) {
	out.SyncFs(d.register(d.requireSuccess("sync the file system of", d.dir(event.DirStore), nil, then)))
}

// SyncFileSystem syncs the file system of a Ready store, and then calls then from OnIO. If that sync fails, or an
// earlier one in the same data directory has (IO-7), the store becomes ReadOnly instead.
func (s *Store) SyncFileSystem(then func(*event.Buf), out *event.Buf) { s.disk.syncFs(then, out) }

// list lists dir. A missing directory is treated as empty.
func (d *diskIO) list(dir event.File, then func([]event.FileInfo, *event.Buf), out *event.Buf) {
	id := d.register(func(ev *event.Event, out *event.Buf) {
		if ev.Status.PreventedRead() {
			d.failOperation("list", dir, ev.Status, out)
			return
		}
		if ev.Status != event.StatusOK && ev.Status != event.StatusNotFound {
			d.owner.refuse(event.HaltDisk, fmt.Sprintf("list %s: %s", dir.Path(), ev.Status), out)
			return
		}
		then(ev.Files, out)
	})
	out.ListDir(id, dir)
}

// maxReadAttempts is how many times a read is tried before an error or a mismatch is treated as permanent.
const maxReadAttempts = 3

// readError means that the disk did not return the bytes, as opposed to bytes that are invalid.
type readError string

func (e readError) Error() string { return string(e) }

// errPrevented is the error of a read that could not reach its file. The caller must not record it as damage (DISK13).
// A caller that can neither do without the bytes nor try again later calls failIfPrevented.
const errPrevented = readError("the file is inaccessible")

// readFunc receives the result of a read. If err is set, data is nil.
type readFunc func(data []byte, err error, out *event.Buf)

// read passes the existing bytes in [from, to) of file to then, in garbage-collected memory. err is set if every
// attempt failed. If the file is inaccessible, the store is ReadOnly by then.
func (d *diskIO) read(file event.File, from, to int64, then readFunc, out *event.Buf) {
	d.readInto(nil, file, from, to, func(data []byte, err error, out *event.Buf) {
		d.failIfPrevented(err, out)
		then(data, err, out)
	}, out)
}

// readInto is like read but uses dst, which must be large enough for all blocks that overlap [from, to). An
// inaccessible file does not fail the store of a running shard.
func (d *diskIO) readInto(dst []byte, file event.File, from, to int64, then readFunc, out *event.Buf) {
	d.readShared(nil, dst, file, from, to, then, out)
}

// readShared is like readInto, but shared may supply the bytes that are in retained chunks, unless it is nil.
func (d *diskIO) readShared(
	shared *chunkcache.Cache, dst []byte, file event.File, from, to int64, then readFunc, out *event.Buf,
) {
	var ranges retained.Ranges
	if len(d.sets.List) > 0 {
		ranges = d.parts.retainedRanges(file, from, to)
	}
	if len(ranges) == 0 {
		d.readAttempt(dst, file, from, to, 1, then, out)
		return
	}
	if dst == nil {
		dst = make([]byte, to-floorBlock(from))
	}
	data := dst[from-floorBlock(from) : to-floorBlock(from)]
	g := &gather{disk: d, segment: file, dst: data, pos: from, shared: shared}
	g.done = func(err error, out *event.Buf) {
		if err != nil {
			data = nil
		}
		then(data, err, out)
	}
	g.run(ranges, out)
}

func (d *diskIO) readAttempt(dst []byte, file event.File, from, to int64, try int, then readFunc, out *event.Buf) {
	low := floorBlock(from)
	id := d.register(func(ev *event.Event, out *event.Buf) {
		prevented := ev.Status.PreventedRead()
		if mutant.Enabled(mutant.InaccessibleIsDamage) {
			prevented = false
		}
		switch {
		case ev.Status == event.StatusOK || ev.Status == event.StatusShort:
			d.reads.noteSuccess(file)
			data := ev.Data[:min(int64(len(ev.Data)), to-low)]
			then(data[min(from-low, int64(len(data))):], nil, out)
		case try < maxReadAttempts && d.state != Failed:
			out.Hit("store/read-retry")
			d.readAttempt(dst, file, from, to, try+1, then, out)
		case prevented:
			d.notePrevented(file, ev.Status, out)
			if d.state != Failed {
				then(nil, errPrevented, out)
			}
		default:
			then(nil, readError(fmt.Sprintf("read %s at %d: %s", file.Path(), from, ev.Status)), out)
		}
	})
	if size := ceilBlock(to) - low; dst == nil {
		out.ReadFile(id, file, low, size)
	} else {
		out.ReadInto(id, file, low, dst[:size])
	}
}

// readVerified is like readInto, but also retries if valid rejects the data, since corruption in the read path can be
// transient. The last attempt is passed to then even if it is invalid.
func (d *diskIO) readVerified(file event.File, from, to int64, valid func([]byte) bool, then readFunc, out *event.Buf) {
	try := 1
	var verify readFunc
	verify = func(data []byte, err error, out *event.Buf) {
		if err == nil && !valid(data) && try < maxReadAttempts {
			try++
			out.Hit("store/read-retry")
			d.readInto(nil, file, from, to, verify, out)
			return
		}
		then(data, err, out)
	}
	d.readInto(nil, file, from, to, verify, out)
}

// floorBlock and ceilBlock round a byte position to block boundaries.
func floorBlock(n int64) int64 { return format.FloorBlock(n) }
func ceilBlock(n int64) int64  { return format.CeilBlock(n) }

// takeCompletion removes and returns the callback of the operation that ev completes. Journal operations have none.
func (d *diskIO) takeCompletion(ev *event.Event) (completion, bool) {
	d.lastStatus = ev.Status
	id := ev.IO
	i := sort.Search(len(d.pending), func(i int) bool { return d.pending[i].id >= id })
	if i == len(d.pending) || d.pending[i].id != id {
		return nil, false
	}
	then := d.pending[i].then
	d.pending = slices.Delete(d.pending, i, i+1)
	return then, true
}

// isIdle reports whether no operation is in flight or waiting for free space.
func (d *diskIO) isIdle() bool { return len(d.pending) == 0 && len(d.retries.waiting) == 0 }

// overwrite creates file or replaces its content. The caller must sync it.
func (d *diskIO) overwrite(file event.File, content []byte, then func(*event.Buf), out *event.Buf) {
	d.create(file, func(out *event.Buf) {
		d.truncate(file, 0, func(out *event.Buf) {
			d.writePadded(file, 0, content, false, then, out)
		}, out)
	}, out)
}
