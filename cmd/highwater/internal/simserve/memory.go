package simserve

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
)

// checkMemory returns an error if the cluster cannot go on within limit bytes. The histories have bounds of their own,
// but the simulated disks hold whatever clients write. A quarter of the limit stays free, so that the collector does
// not run all the time.
func checkMemory(limit uint64) error {
	if used := simproc.LiveHeap(); used > limit/4*3 {
		return fmt.Errorf("the cluster holds %s, which is too much for --memory %s: raise it, or let the brokers "+
			"delete records, as with --set log.retention.bytes=8388608 --set log.segment.bytes=1048576 "+
			"--set log.retention.check.interval.ms=1000", humanize.IBytes(used), humanize.IBytes(limit))
	}
	return nil
}
