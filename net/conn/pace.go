package conn

import "github.com/highwater-log/highwater/core/event"

// pace limits a connection's unanswered requests to the bytes that the broker has answered in the last half second.
// Under overload the others then wait at the client. At the broker they would time out and be sent again, and they
// would take the incoming link from replication.
type pace struct {
	previous, current int // bytes answered in each of the last two periods
	periodEnd         event.Time
}

const (
	pacePeriod = 300 * event.Millisecond
	// minPacedBytes may be unanswered at any pace. The limit doubles from there with each round of responses.
	minPacedBytes = 128 << 10
)

// allows reports whether a request may be added to the given unanswered bytes.
func (p *pace) allows(unanswered int) bool {
	return p.periodEnd == 0 || unanswered < minPacedBytes+p.previous+p.current
}

// Pace limits the unanswered requests of a client to those that the broker serves in about half a second. The caller
// passes the time after it has called Respond. The limit begins with the first call, which is usually for ApiVersions.
func (c *Conn) Pace(now event.Time) {
	p := &c.pace
	if now < p.periodEnd {
		return
	}
	elapsed := now - p.periodEnd + pacePeriod // A period lasts until the next response, which can take seconds.
	*p = pace{previous: int(event.Time(p.current) * pacePeriod / elapsed), periodEnd: now + pacePeriod}
}

// PacedRate returns about how many bytes of requests the broker serves in a second, and whether that is why the next
// request must wait.
func (c *Conn) PacedRate() (rate int64, limits bool) {
	p := &c.pace
	return int64(max(p.previous, p.current)) * int64(event.Second) / int64(pacePeriod), !p.allows(c.heldIn)
}
