package retained

import "github.com/highwater-log/highwater/core/event"

// Policy decides how many of the chunks that fill between two checkpoints to retain. Their share is a continuous
// function of the load's rate and of how densely it fills the chunks, and does not depend on earlier loads
// (docs/internals/design/storage.md#retained-chunks).
//
//	share  1 |         _______         1 |         _______
//	         |        /                  |       _/
//	       0 |_______/                 0 |____--'
//	                1/2  1    rate                Percent    density
//
// A rate of 1 fills Threshold in Age. A lighter load is cheap to copy, and that keeps the journal on written blocks,
// where a flush is fastest. Below a density of Percent, the chunks retained waste as much space as all would at
// Percent.
type Policy struct {
	Threshold int64      // journal bytes that make a checkpoint due
	Age       event.Time // time that makes one due
	Percent   int64      // below 100

	// These cover the current measurement.
	since             event.Time
	bytes, largeBytes int64

	share, previous int64 // in thousandths, by the rates of the last two measurements
	remainder       int64 // thousandths of a chunk that the last choice has rounded away
}

const whole = 1000

// NoteLarge records that the journal has got batches of that many bytes which are large enough to be retained.
func (p *Policy) NoteLarge(bytes int64) { p.largeBytes += bytes }

// Measure records that the journal has written frames of that many bytes between two checkpoints. since is the time of
// the first entry, or event.Never. A period that is too short for a rate is added to the next one.
func (p *Policy) Measure(since, now event.Time, bytes int64) {
	if p.bytes == 0 {
		p.since = min(since, now)
	}
	p.bytes += bytes
	elapsed := max(now-p.since, 1)
	if p.bytes < p.Threshold/4 && elapsed < p.Age/2 {
		return
	}
	p.previous, p.share = p.share, 0
	// At this density the share would be a quarter or less, which saves less than the deferral costs.
	if dense := 8*100*p.largeBytes >= 5*p.Percent*p.bytes; dense {
		filled := min(whole*p.bytes/p.Threshold, 2*whole)
		rate := filled * int64(p.Age) / int64(elapsed)
		p.share = min(max(2*rate-whole, 0), whole)
	}
	p.bytes, p.largeBytes = 0, 0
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
