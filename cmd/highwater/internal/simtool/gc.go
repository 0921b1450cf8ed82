package simtool

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

// garbagePerThread is how many bytes each thread may allocate between collections: enough for a few simulations.
const garbagePerThread = 80 << 20

// arenaBytes is the size of a child process's disk.Arena, which is enough for most simulations.
const arenaBytes = 48 << 20

// ballastBytes is large compared with the live heap of a simulation, because the runtime releases pages whenever the
// heap target falls by a tenth.
const ballastBytes = 1 << 30

// ballastPiece is the size of each allocation of the ballast. The runtime clears the whole of an allocation that begins
// on a page that was used before, and so gives it physical memory.
const ballastPiece = 8 << 20

// ballast counts as live heap and so raises the GC target. It is never touched and uses hardly any physical memory.
var ballast [ballastBytes / ballastPiece][]byte

// allocateBallast fills ballast.
func allocateBallast() {
	for i := range ballast {
		ballast[i] = make([]byte, ballastPiece)
	}
}

// tuneGC makes simulations reuse one region of memory, unless GOGC or GOMEMLIMIT is set. Nothing stays live between
// simulations, so by default the runtime would release the pages and the next run would fault them in again.
var tuneGC = sync.OnceFunc(func() {
	runtime.MemProfileRate = 0 // nothing reads the samples, and their stack traces cost 2% of a run
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	garbage := min(runtime.GOMAXPROCS(0), 8) * garbagePerThread
	allocateBallast()
	_ = unix.Madvise(make([]byte, 4*garbage), platform.AdviseHugePages) // best effort; the advice outlives the slice
	debug.SetGCPercent(100 * garbage / ballastBytes)
	runtime.GC()
})

// largeGCPercent is the GC target during the run of a large cluster, whose live heap makes each collection slow.
const largeGCPercent = 50

// minGarbage is the least garbage, in bytes, that is worth a collection between two simulations.
const minGarbage = 16 << 20

// collectBetweenRuns collects garbage while almost nothing is live, which is much cheaper than during a simulation.
func collectBetweenRuns() {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if heap[0].Value.Uint64() > heap[1].Value.Uint64()+minGarbage {
		runtime.GC()
	}
}
