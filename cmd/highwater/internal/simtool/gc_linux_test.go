package simtool

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestBallast_HasLittlePhysicalMemory(t *testing.T) {
	debug.FreeOSMemory()         // The runtime clears no pages that it has released.
	leaked = make([]byte, 4<<20) // This leaves used pages at the end of the heap.
	leaked = nil
	runtime.GC()
	allocateBallast()
	defer clear(ballast[:])

	resident, pages := 0, make([]byte, ballastPiece/os.Getpagesize())
	for _, piece := range ballast {
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&piece[0])), uintptr(len(piece)),
			uintptr(unsafe.Pointer(&pages[0])))
		if errno != 0 {
			t.Fatal(errno)
		}
		for _, page := range pages {
			resident += int(page&1) * os.Getpagesize()
		}
	}
	if resident > ballastBytes/4 {
		t.Errorf("got %d resident bytes of ballast, want at most a quarter of %d", resident, ballastBytes)
	}
}
