package disk

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// checkInvariants checks a submitted effect against V-1, V-2 and IO-5.
func (d *Disk) checkInvariants(e *event.Effect) {
	checkArguments(e)
	for _, o := range d.pending {
		if o.IO == e.IO {
			invariant.Violated("V-1: operation id %x is already in flight", e.IO)
		}
		if conflict(&o.Effect, e) || conflict(e, &o.Effect) {
			invariant.Violated("V-2: %s conflicts with in-flight %s", e, &o.Effect)
		}
	}
}

// checkArguments rejects operations that a real disk loop would not accept.
func checkArguments(e *event.Effect) {
	ok := true
	switch e.Op {
	case event.OpWriteFile:
		ok = aligned(e.Offset, e.Length) && e.Length == int64(len(e.Data))
	case event.OpReadFile:
		ok = aligned(e.Offset, e.Length)
	case event.OpAllocateFile:
		ok = aligned(0, e.Length)
	case event.OpRemoveFile:
		ok = e.File.Kind != event.FileNone
	case event.OpRenameFile:
		ok = e.File.Kind != event.FileNone && e.RenameTo != nil
	case event.OpTruncateFile:
		ok = e.Length >= 0
	case event.OpCreateFile, event.OpListDir, event.OpStatFile, event.OpSyncFile, event.OpSyncDir, event.OpSyncFs:
	default:
		ok = false
	}
	if !ok {
		invariant.Violated("IO-5: %s is not a valid disk operation", e)
	}
}

// conflict reports whether a can change the result of b, or where b's data ends up.
func conflict(a, b *event.Effect) bool {
	switch a.Op {
	case event.OpCreateFile:
		return b.Op != event.OpCreateFile && touches(b) && (b.File == a.File || renamesTo(b, a.File))
	case event.OpRenameFile:
		return touches(b) && (within(b.File, a.File) || within(b.File, *a.RenameTo))
	case event.OpRemoveFile:
		return touches(b) && within(b.File, a.File)
	case event.OpAllocateFile, event.OpTruncateFile:
		if b.File != a.File {
			return false
		}
		switch b.Op {
		case event.OpAllocateFile, event.OpTruncateFile, event.OpStatFile:
			return true
		case event.OpReadFile, event.OpWriteFile:
			if a.Op == event.OpAllocateFile {
				return a.File.Kind != event.FileSegment
			}
			return b.Offset+b.Length > a.Length
		}
	case event.OpWriteFile:
		return b.File == a.File && (b.Op == event.OpReadFile || b.Op == event.OpWriteFile) &&
			a.Offset < b.Offset+b.Length && b.Offset < a.Offset+a.Length
	}
	return false
}

// touches reports whether e can conflict with the creation, rename or removal of e.File.
func touches(e *event.Effect) bool {
	return e.Op != event.OpSyncFs && e.Op != event.OpSyncDir && e.Op != event.OpListDir
}

func renamesTo(e *event.Effect, f event.File) bool {
	return e.Op == event.OpRenameFile && *e.RenameTo == f
}

// within reports whether f is dir or a descendant of it.
func within(f, dir event.File) bool {
	for ; f.Kind != event.FileNone; f = f.Dir() {
		if f == dir {
			return true
		}
	}
	return false
}
