package memdisk

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Disk is an in-memory data directory that never fails or loses data.
type Disk struct {
	Files map[event.File][]byte
	Dirs  map[event.File]bool
}

// New returns an empty disk.
func New() *Disk { return &Disk{Files: map[event.File][]byte{}, Dirs: map[event.File]bool{}} }

// Do executes one disk effect and returns its completion.
func (d *Disk) Do(e *event.Effect) event.Event {
	done := event.Event{Kind: event.KindIODone, IO: e.IO}
	content, exists := d.Files[e.File]
	switch e.Op {
	case event.OpCreateFile:
		if !exists {
			d.Files[e.File] = nil
			d.addParents(e.File)
		}
	case event.OpAllocateFile:
		if grow := e.Length - int64(len(content)); grow > 0 {
			d.Files[e.File] = append(content, make([]byte, grow)...)
		}
	case event.OpWriteFile:
		if end := e.Offset + int64(len(e.Data)); end > int64(len(content)) {
			content = append(content, make([]byte, end-int64(len(content)))...)
		}
		copy(content[e.Offset:], e.Data)
		d.Files[e.File], done.N = content, int64(len(e.Data))
	case event.OpReadFile:
		d.read(e, content, exists, &done)
	case event.OpTruncateFile:
		if e.Length <= int64(len(content)) {
			d.Files[e.File] = content[:e.Length:e.Length]
		} else {
			d.Files[e.File] = append(content, make([]byte, e.Length-int64(len(content)))...)
		}
	case event.OpRenameFile:
		if !exists && !d.Dirs[e.File] {
			done.Status = event.StatusNotFound
			break
		}
		d.rename(e.File, *e.RenameTo)
	case event.OpRemoveFile:
		d.Remove(e.File)
	case event.OpListDir:
		if !d.Dirs[e.File] {
			done.Status = event.StatusNotFound
		}
		done.Files = d.list(e.File)
	case event.OpStatFile:
		if !exists {
			done.Status = event.StatusNotFound
		}
		done.N = int64(len(content))
	}
	return done
}

func (d *Disk) read(e *event.Effect, content []byte, exists bool, done *event.Event) {
	if !exists {
		done.Status = event.StatusNotFound
		return
	}
	from, to := min(e.Offset, int64(len(content))), min(e.Offset+e.Length, int64(len(content)))
	done.Data = append(e.Data[:0], content[from:to]...)
	done.N = to - from
	if done.N < e.Length {
		done.Status = event.StatusShort
	}
}

// addParents creates the parent directories of f.
func (d *Disk) addParents(f event.File) {
	for dir := f.Dir(); dir != (event.File{}); dir = dir.Dir() {
		d.Dirs[dir] = true
	}
}

func (d *Disk) rename(from, to event.File) {
	if !from.IsDir() {
		d.Files[to] = d.Files[from]
		delete(d.Files, from)
		return
	}
	for f, content := range d.Files { //pure:ok test-only code
		// a move to another store; a tombstone's files are dropped
		if f.Dir() == from && to.Kind == event.DirPartition {
			f.Store = to.Store
			d.Files[f] = content
		}
	}
	d.Remove(from)
	d.Dirs[to] = true
}

// Remove deletes a file, or a directory and its contents.
func (d *Disk) Remove(f event.File) {
	for inside := range d.Files { //pure:ok test-only code
		if inside == f || f.IsDir() && within(inside, f) {
			delete(d.Files, inside)
		}
	}
	for inside := range d.Dirs { //pure:ok test-only code
		if within(inside, f) {
			delete(d.Dirs, inside)
		}
	}
}

// within reports whether f is dir or lies below it.
func within(f, dir event.File) bool {
	for ; f != (event.File{}); f = f.Dir() {
		if f == dir {
			return true
		}
	}
	return false
}

func (d *Disk) list(dir event.File) []event.FileInfo {
	var out []event.FileInfo
	for f, content := range d.Files { //pure:ok test-only code
		if f.Dir() == dir {
			out = append(out, event.FileInfo{File: f, Size: int64(len(content))})
		}
	}
	for f := range d.Dirs { //pure:ok test-only code
		if f.Dir() == dir {
			out = append(out, event.FileInfo{File: f})
		}
	}
	slices.SortFunc(out, func(a, b event.FileInfo) int { return strings.Compare(a.File.Path(), b.File.Path()) })
	return out
}
