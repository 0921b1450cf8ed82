package retained

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Policy decides how many of the chunks that fill between two checkpoints to retain. Copied batches are faster to read,
// so chunks are retained only under a load that copying would slow down. Their share is a continuous function of that
// load, and does not depend on earlier ones (docs/internals/design/storage.md#retained-chunks).
//
//	share  1 |         _______         1 |         _______
//	         |        /                  |       _/
//	       0 |_______/                 0 |____--'
//	                1/2  1    load                Percent    density
//
// A load of 1 fills Threshold in Age, and also keeps Backlog bytes waiting for their flush on average. The backlog is
// what tells a busy disk from a fast one. Below a density of Percent, the chunks retained waste as much space as all
// would at Percent.
type Policy struct {
	Threshold int64      // journal bytes that make a checkpoint due
	Age       event.Time // time that makes one due
	Backlog   int64      // bytes; 0 if only the rate counts
	Percent   int64      // below 100

	// These cover the current measurement.
	since             event.Time
	bytes, largeBytes int64
	waited            event.Time // by all appends for their flush
	appends           int64

	share, previous int64 // in thousandths, by the rates of the last two measurements
	remainder       int64 // thousandths of a chunk that the last choice has rounded away
}

const whole = 1000

// NoteLarge records that the journal has got batches of that many bytes which are large enough to be retained.
func (p *Policy) NoteLarge(bytes int64) { p.largeBytes += bytes }

// NoteFlushed records that an append has waited for its flush.
func (p *Policy) NoteFlushed(waited event.Time) {
	p.waited += waited
	p.appends++
}

// Measure records that the journal has written frames of that many bytes between two checkpoints. since is the time of
// the first entry, or event.Never. A period that is too short for a rate is added to the next one. It reports
// whether a low backlog has reduced the share.
func (p *Policy) Measure(since, now event.Time, bytes int64) (diskHasTime bool) {
	if p.bytes == 0 {
		p.since = min(since, now)
	}
	p.bytes += bytes
	elapsed := max(now-p.since, 1)
	if p.bytes < p.Threshold/4 && elapsed < p.Age/2 {
		return false
	}
	p.previous, p.share = p.share, 0
	// At this density the share would be a quarter or less, which saves less than the deferral costs.
	if dense := 8*100*p.largeBytes >= 5*p.Percent*p.bytes; dense {
		filled := min(whole*p.bytes/p.Threshold, 2*whole)
		load := filled * int64(p.Age) / int64(elapsed)
		weighsBacklog := p.Backlog > 0
		if mutant.Enabled(mutant.RetainsOnIdleDisk) {
			weighsBacklog = false
		}
		if weighsBacklog {
			meanWait := max(p.waited/event.Time(max(p.appends, 1)), 1)
			backlog := p.bytes / int64(max(elapsed/meanWait, 1)) // the rate times the wait
			busy := whole * backlog / p.Backlog
			diskHasTime = load > whole/2 && busy < min(load, whole)
			load = min(load, busy)
		}
		p.share = min(max(2*load-whole, 0), whole)
	}
	p.bytes, p.largeBytes, p.waited, p.appends = 0, 0, 0, 0
	return diskHasTime
}

// ExpectsRetention reports whether the next checkpoint will retain chunks if the load stays as it is.
func (p *Policy) ExpectsRetention() bool { return p.share > 0 }

// Choose returns how many of n chunks to retain. They have size bytes in all, of which usable would be in ranges.
func (p *Policy) Choose(n int, size, usable int64) int {
	share := max(p.share, p.previous)
	if allowed, wasted := usable*(100-p.Percent), (size-usable)*p.Percent; allowed < wasted {
		share = share * allowed / wasted
	}
	total := p.remainder + int64(n)*share
	p.remainder = total % whole
	return int(total / whole)
}
