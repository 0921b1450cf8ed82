package event

// ClockDoubt is how wrong the broker's wall clock may be. Neither field is negative, and both are 0 while
// the clock runs steadily and agrees with those of the other brokers.
type ClockDoubt struct{ AheadMs, BehindMs int64 }

// Date returns the latest Unix time in milliseconds that it may be now. Whatever expires must be dated by it.
func (ev *Event) Date() int64 { return ev.Wall + ev.Doubt.BehindMs }

// Reached returns the Unix time in milliseconds that has certainly been reached. Whatever expires must do so by it. It
// is at most 0 until a broker that is not alone has read the clock of another.
func (ev *Event) Reached() int64 { return ev.Wall - ev.Doubt.AheadMs }

// Lower returns what Reached does for the reading wall, or wall itself while the broker awaits another clock. It suits
// decisions that cannot wait, and delete nothing.
func (d ClockDoubt) Lower(wall int64) int64 {
	if d.AheadMs >= wall {
		return wall
	}
	return wall - d.AheadMs
}

// PeerClocks tells a worker what the metadata manager knows of the other brokers' wall clocks. The zero value means
// that there are no other brokers.
type PeerClocks struct {
	Awaited bool // There are others, but none has reported its clock.
	Known   bool // The remaining fields are set.
	// A local clock between EarliestMs and LatestMs is a median of all the clocks. Both are offsets from the local
	// monotonic clock, so they survive a step of the local wall clock, and the loss of contact.
	EarliestMs, LatestMs int64
}

func (*PeerClocks) body() {}
