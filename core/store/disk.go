package store

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// completion is what follows a disk operation.
type completion func(ev *event.Event, out *event.Buf)

func (s *Store) nextIO() event.IOID {
	s.io++
	return event.NewIOID(s.cfg.Machine, s.io)
}

// await names an operation and says what follows it.
func (s *Store) await(then completion) event.IOID {
	id := s.nextIO()
	s.pending[id] = then
	return id
}

// must is the completion of an operation that changes the disk. A failure is latched (DISK6), and then never runs; one that found no
// room is given anew by again, if there is one, when there may be some (room.go).
func (s *Store) must(what string, file event.File, again, then func(*event.Buf)) completion {
	return func(ev *event.Event, out *event.Buf) {
		s.ended(what, ev, roomless{file: file, again: again, then: then}, out)
	}
}

// ended takes the end of the operation x.
func (s *Store) ended(what string, ev *event.Event, x roomless, out *event.Buf) {
	s.room.answered(ev)
	succeeded := ev.Status == event.StatusOK
	if mutant.Enabled(mutant.ErrorIgnored) {
		succeeded = succeeded || ev.Status == event.StatusIOError
	}
	switch {
	case s.state == ReadOnly: // whatever it did, nothing follows from it
	case succeeded:
		x.then(out)
	case ev.Status == event.StatusNoSpace && x.again != nil:
		s.wait(x, out)
	default:
		s.fail(fmt.Sprintf("%s %s: %s", what, x.file.Path(), ev.Status), out)
	}
}

// fail latches the store: from now on it writes nothing and acknowledges nothing. No flush is tried again: the kernel may have dropped
// what it could not write, and would say that all is well. What readers can verify is served for as long as the process runs.
func (s *Store) fail(text string, out *event.Buf) {
	if s.state == Failed || s.state == Refused || s.state == ReadOnly {
		return
	}
	if s.state == Ready && !s.stopAsked {
		out.Hit("store/read-only")
		s.state = ReadOnly
		s.room = room{}
		s.ckpt.imaging = imaging{}
		s.journal.Fail(text)
		s.park(out)
	} else {
		s.state = Failed
	}
	s.refusal = Refusal{Code: event.HaltDisk, Text: text + "; nothing after this was acknowledged. " +
		"Replace or repair the disk and start again: what was acknowledged is recovered then"}
	out.Hit("store/failed")
}

// park ends the reads that wait for the end of a write: it will not be told.
func (s *Store) park(out *event.Buf) {
	for _, p := range s.parts {
		for _, f := range p.busy {
			parked := f.parked
			f.parked = nil
			for _, w := range parked {
				w.run(out)
			}
		}
	}
}

func (s *Store) write(file event.File, at int64, data []byte, durable bool, then func(*event.Buf), out *event.Buf) {
	id := s.await(func(ev *event.Event, out *event.Buf) {
		if ev.Status == event.StatusOK && ev.N != int64(len(data)) {
			s.fail(fmt.Sprintf("write %s at %d: %d of %d bytes", file.Path(), at, ev.N, len(data)), out)
			return
		}
		s.ended("write", ev, roomless{
			file: file, then: then, bound: durable, again: func(out *event.Buf) { s.write(file, at, data, durable, then, out) },
		}, out)
	})
	out.WriteFile(id, file, at, data, durable)
}

// writePadded writes content at a block boundary, with zeros up to the next one.
func (s *Store) writePadded(
	file event.File, at int64, content []byte, durable bool, then func(*event.Buf), out *event.Buf,
) {
	size := ceilBlock(int64(len(content)))
	memory := s.cfg.Alloc(int(size))
	clear(memory.Bytes[copy(memory.Bytes, content):size])
	s.write(file, at, memory.Bytes[:size], durable, func(out *event.Buf) {
		out.Drop(memory)
		then(out)
	}, out)
}

func (s *Store) create(file event.File, then func(*event.Buf), out *event.Buf) {
	again := func(out *event.Buf) { s.create(file, then, out) }
	out.CreateFile(s.await(s.must("create", file, again, then)), file)
}

func (s *Store) truncate(file event.File, size int64, then func(*event.Buf), out *event.Buf) {
	again := func(out *event.Buf) { s.truncate(file, size, then, out) }
	out.TruncateFile(s.await(s.must("truncate", file, again, then)), file, size)
}

// rename gives a folder another name. There is none if a crash came behind an earlier rename, or if it never had a file.
func (s *Store) rename(from, to event.File, then func(*event.Buf), out *event.Buf) {
	again := func(out *event.Buf) { s.rename(from, to, then, out) }
	end := s.must("rename", from, again, then)
	id := s.await(func(ev *event.Event, out *event.Buf) {
		ended := *ev
		if ended.Status == event.StatusNotFound {
			out.Hit("store/nothing-to-rename")
			ended.Status = event.StatusOK
		}
		end(&ended, out)
	})
	out.RenameFile(id, from, to)
}

func (s *Store) remove(file event.File, then func(*event.Buf), out *event.Buf) {
	again := func(out *event.Buf) { s.remove(file, then, out) }
	out.RemoveFile(s.await(s.must("remove", file, again, then)), file)
}

func (s *Store) syncFile(file event.File, then func(*event.Buf), out *event.Buf) {
	out.SyncFile(s.await(s.must("sync", file, nil, then)), file)
}

func (s *Store) syncDir(dir event.File, then func(*event.Buf), out *event.Buf) {
	out.SyncDir(s.await(s.must("sync directory", dir, nil, then)), dir)
}

func (s *Store) syncFs(then func(*event.Buf), out *event.Buf) {
	out.SyncFs(s.await(s.must("sync the file system of", event.File{Kind: event.DirStore, Store: s.cfg.Machine}, nil, then)))
}

// list lists dir; a directory that does not exist is an empty one.
func (s *Store) list(dir event.File, then func([]event.FileInfo, *event.Buf), out *event.Buf) {
	id := s.await(func(ev *event.Event, out *event.Buf) {
		if ev.Status != event.StatusOK && ev.Status != event.StatusNotFound {
			s.refuse(event.HaltDisk, fmt.Sprintf("list %s: %s", dir.Path(), ev.Status), out)
			return
		}
		then(ev.Files, out)
	})
	out.ListDir(id, dir)
}

// readTries is how often a read is tried before its error is believed.
const readTries = 3

// fetch reads the bytes [from, to) of file and hands over those that exist, in memory of the collector; err says why there
// are none, after readTries errors.
func (s *Store) fetch(file event.File, from, to int64, then func(data []byte, err string, out *event.Buf), out *event.Buf) {
	s.fetchInto(nil, file, from, to, then, out)
}

// fetchInto is fetch into dst, which has room for all blocks of [from, to).
func (s *Store) fetchInto(
	dst []byte, file event.File, from, to int64, then func(data []byte, err string, out *event.Buf), out *event.Buf,
) {
	s.fetchAgain(dst, file, from, to, 1, then, out)
}

func (s *Store) fetchAgain(
	dst []byte, file event.File, from, to int64, try int, then func(data []byte, err string, out *event.Buf), out *event.Buf,
) {
	low := floorBlock(from)
	id := s.await(func(ev *event.Event, out *event.Buf) {
		switch {
		case ev.Status == event.StatusOK || ev.Status == event.StatusShort:
			data := ev.Data[:min(int64(len(ev.Data)), to-low)]
			then(data[min(from-low, int64(len(data))):], "", out)
		case try < readTries && s.state != Failed:
			out.Hit("store/read-retry")
			s.fetchAgain(dst, file, from, to, try+1, then, out)
		default:
			then(nil, fmt.Sprintf("read %s at %d: %s", file.Path(), from, ev.Status), out)
		}
	})
	if size := ceilBlock(to) - low; dst == nil {
		out.ReadFile(id, file, low, size)
	} else {
		out.ReadInto(id, file, low, dst[:size])
	}
}

// fetchSound is fetch for bytes that are judged: one read may give what is not on the disk, so what is not sound is read again before it
// is believed.
func (s *Store) fetchSound(
	file event.File, from, to int64, sound func([]byte) bool, then func(data []byte, err string, out *event.Buf), out *event.Buf,
) {
	try := 1
	var judge func(data []byte, err string, out *event.Buf)
	judge = func(data []byte, err string, out *event.Buf) {
		if err == "" && !sound(data) && try < readTries {
			try++
			out.Hit("store/read-retry")
			s.fetch(file, from, to, judge, out)
			return
		}
		then(data, err, out)
	}
	s.fetch(file, from, to, judge, out)
}

// floorBlock and ceilBlock round a byte position to block boundaries.
func floorBlock(n int64) int64 { return n &^ (event.BlockSize - 1) }
func ceilBlock(n int64) int64  { return floorBlock(n + event.BlockSize - 1) }
