package loop

import (
	"unsafe"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// check enforces IO-5 for reads and writes, on the submitting goroutine. The portable loop checks all other effects.
func check(e *event.Effect) {
	if e.Op != event.OpWriteFile && e.Op != event.OpReadFile {
		return
	}
	if e.Offset%event.BlockSize != 0 || e.Length%event.BlockSize != 0 || e.Offset < 0 || e.Length < 0 {
		invariant.Violated("IO-5: %s is not block-aligned", e)
	}
	if (e.Op == event.OpWriteFile || e.Data != nil) && e.Length != int64(len(e.Data)) {
		invariant.Violated("IO-5: %s has %d bytes of data", e, len(e.Data))
	}
}

func aligned(p []byte) bool {
	return uintptr(unsafe.Pointer(unsafe.SliceData(p)))%event.BlockSize == 0
}
