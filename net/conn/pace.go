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
// passes the time before it calls Respond. The limit begins with the first call, which is usually for ApiVersions.
func (c *Conn) Pace(now event.Time) {
	if p := &c.pace; now >= p.periodEnd {
		*p = pace{previous: p.current, periodEnd: now + pacePeriod}
	}
}
