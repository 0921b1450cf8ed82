package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"golang.org/x/sys/unix"
)

// collectForServer lets the heap grow to five times what lives before it is collected, unless the environment says otherwise. Payloads lie outside of it
// (server/memory), so little lives, and collecting as often as usual would cost a small request more than its decoding.
func collectForServer() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// worldRoom is how many bytes of garbage each thread may leave between two collections: that of a few worlds.
const worldRoom = 192 << 20

// ballast is never touched, and so takes no memory. The collector counts it as alive, and lets the heap grow by as much.
var ballast []byte //nolint:unused // only the collector looks at it

// collectForWorlds gives simulated worlds one stretch of memory to use again and again, unless the environment says otherwise. Nothing lives between
// two worlds: left alone, the runtime returns their pages to the kernel, and the next world has to get them back, one fault for each.
var collectForWorlds = sync.OnceFunc(func() {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	room := min(runtime.GOMAXPROCS(0), 8) * worldRoom
	ballast = make([]byte, room)
	_ = unix.Madvise(make([]byte, 2*room), unix.MADV_HUGEPAGE) // the advice outlives the slice; where it is not taken, worlds are slower
	runtime.GC()
})
