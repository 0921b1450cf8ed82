package trash

import "github.com/highwater-log/highwater/core/event"

const (
	// reportsAhead is for how many further reports a disk must have space at its present rate of filling. It covers
	// the time to commit a purge and to delete the files.
	reportsAhead = 5
	// releaseTime is how long the space of purged topics may take to become free.
	releaseTime = 30 * event.Second
)

// Disk follows the free space of a data directory, so that the trash gives way before a write fails. The zero value is
// ready to use.
type Disk struct {
	free       int64 // in the last report
	purgedAt   event.Time
	purgedFree int64 // the free bytes then; 0 if no purge is awaited
}

// Shortfall takes the next report about the disk, and returns how many bytes of deleted topics should be purged.
func (d *Disk) Shortfall(now event.Time, space event.DirSpace) int64 {
	if space.Size <= 0 {
		return 0
	}
	consumed := max(d.free-space.Free, 0)
	d.free = space.Free
	floor := max(min(space.Size/4, 1<<30), min(space.Size/10, 16<<30))
	shortfall := min(floor+reportsAhead*consumed, space.Size/2) - space.Free
	if shortfall <= 0 || now >= d.purgedAt+releaseTime || space.Free < d.purgedFree/2 {
		d.purgedFree = 0
	}
	if d.purgedFree > 0 {
		return 0
	}
	return max(shortfall, 0)
}

// NotePurge records that the last shortfall has been purged. Shortfall then waits for that space, unless half of the
// rest is used up meanwhile.
func (d *Disk) NotePurge(now event.Time) {
	d.purgedAt = now
	d.purgedFree = max(d.free, 1)
}
