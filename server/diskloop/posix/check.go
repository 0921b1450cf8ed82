package posix

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Check enforces IO-5. It runs on the submitting goroutine, so that a violation is reported with the event trace.
func Check(e *event.Effect) {
	switch e.Op {
	case event.OpWriteFile, event.OpReadFile:
		if e.Offset%event.BlockSize != 0 || e.Length%event.BlockSize != 0 || e.Offset < 0 || e.Length < 0 {
			invariant.Violated("IO-5: %s is not block-aligned", e)
		}
		if e.Op == event.OpWriteFile && e.Length != int64(len(e.Data)) {
			invariant.Violated("IO-5: %s has %d bytes of data", e, len(e.Data))
		}
	case event.OpAllocateFile:
		if e.Length%event.BlockSize != 0 || e.Length < 0 {
			invariant.Violated("IO-5: %s is not block-aligned", e)
		}
	case event.OpRemoveFile, event.OpRenameFile:
		if e.File.Kind == event.FileNone || (e.Op == event.OpRenameFile && e.RenameTo == nil) {
			invariant.Violated("IO-5: %s lacks a file name", e)
		}
	case event.OpCreateFile, event.OpTruncateFile, event.OpListDir, event.OpStatFile, event.OpSyncFile,
		event.OpSyncDir, event.OpSyncFs:
	default:
		invariant.Violated("IO-5: %s is not a disk effect", e)
	}
}
