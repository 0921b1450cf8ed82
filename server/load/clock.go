package load

import "time"

var started = time.Now()

// Now returns monotonic nanoseconds since process start. Producers and consumers share this clock.
func Now() int64 { return int64(time.Since(started)) }

// sleepUntil sleeps until Now reaches at.
func sleepUntil(at int64) {
	time.Sleep(time.Duration(at - Now()))
}

// Window is the measured interval [Begin, End) of a run, on the clock of Now. The time before Begin is warm-up.
type Window struct{ Begin, End int64 }

// Contains reports whether at is in the window.
func (w Window) Contains(at int64) bool { return at >= w.Begin && at < w.End }
