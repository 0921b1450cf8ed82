package admission

import "github.com/highwater-log/highwater/core/event"

const (
	// slowStartTime is for how long after the close of a slow reader new connections begin with small responses.
	slowStartTime = 300 * event.Second
	// A FetchLimit starts at minFetchLimit, and ends above maxFetchLimit, which exceeds the clients' defaults.
	minFetchLimit = ProgressBytes
	maxFetchLimit = 64 << 20
	// quickWrite is the time within which a client must read a full response to get larger ones.
	quickWrite = event.Second
	// minimalProgressBytes replaces ProgressBytes for a response that cannot be smaller.
	minimalProgressBytes = 32 << 10
)

// FetchLimit is the most bytes that a connection's fetch may ask for, or 0 for no limit. A client that is closed for
// reading slowly asks for the same records again. The broker cannot recognize it, so for a while all new connections
// start with small responses, which grow to what each reads in about a second.
type FetchLimit int32

// NewFetchLimit returns the limit of a new connection. lastClose is when a slow reader was last closed, or 0.
func NewFetchLimit(now, lastClose event.Time) FetchLimit {
	if lastClose == 0 || now-lastClose >= slowStartTime {
		return 0
	}
	return minFetchLimit
}

// Apply lowers the sizes that a request asks for, if it is a fetch. Its first batch is still returned whole.
func (l FetchLimit) Apply(request event.Body) {
	if l == 0 {
		return
	}
	switch f := request.(type) {
	case *event.Fetch:
		f.MinBytes, f.MaxBytes = min(f.MinBytes, int32(l)/2), min(f.MaxBytes, int32(l))
	case *event.ShareFetch:
		f.MinBytes, f.MaxBytes = min(f.MinBytes, int32(l)/2), min(f.MaxBytes, int32(l))
	}
}

// AfterWrite returns the limit that follows a write of size bytes.
func (l FetchLimit) AfterWrite(size int64, took event.Time) FetchLimit {
	switch {
	case l == 0:
	case took > 4*quickWrite:
		return max(l/2, minFetchLimit)
	case took > quickWrite || size < int64(l)/2:
	case l == maxFetchLimit:
		return 0
	default:
		return 2 * l
	}
	return l
}

// isMinimal reports whether a new connection would get no smaller response than this one of size bytes.
func (l FetchLimit) isMinimal(size int64) bool {
	return l == minFetchLimit || l != 0 && size > 2*int64(l)
}

// ReadMeter follows the bytes that a client's host has acknowledged. They show progress long before the socket accepts
// more, which it does only when a third of its buffer is free.
type ReadMeter struct {
	acked int64
	at    event.Time
}

// Update completes the status of a connection that writes size bytes under a limit. acked is the total so far.
func (m *ReadMeter) Update(now event.Time, s *Status, limit FetchLimit, size, acked int64) {
	s.Minimal = limit.isMinimal(size)
	step := int64(ProgressBytes)
	if s.Minimal {
		step = minimalProgressBytes
	}
	if acked-m.acked >= step {
		m.acked, m.at = acked, now
	}
	s.WriteProgress = max(s.WriteProgress, m.at)
}
