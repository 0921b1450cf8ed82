package fetchsize

import "github.com/highwater-log/highwater/core/event"

// SlowFailure is how long a failed request must have taken for its size to be a possible cause.
const SlowFailure = event.Second

// Limit is the number of bytes to ask for on one link. It is not safe for concurrent use.
type Limit struct {
	smallest, largest int32
	halvings          int
	slack             event.Time // by how much the responses of this size have stayed within their budgets, in total
}

// New returns a limit that starts at largest bytes, and shrinks to no less than smallest. Both must be positive. If
// smallest exceeds largest, the limit is always largest.
func New(smallest, largest int32) Limit {
	return Limit{smallest: min(smallest, largest), largest: largest}
}

// Bytes returns the limit for the next request.
func (l *Limit) Bytes() int32 { return max(l.largest>>l.halvings, l.smallest) }

// IsReduced reports whether the limit is below its largest value.
func (l *Limit) IsReduced() bool { return l.halvings > 0 }

// CanShrink reports whether the limit is above its smallest value.
func (l *Limit) CanShrink() bool { return l.Bytes() > l.smallest }

// OnOverdue halves the limit, because a response is late but may still arrive.
func (l *Limit) OnOverdue() {
	if l.CanShrink() {
		l.halvings++
	}
	l.slack = 0
}

// OnFailure applies a request that has ended without a response. If it took SlowFailure or longer, the limit falls to a
// quarter, because each further attempt costs a whole timeout.
func (l *Limit) OnFailure(took event.Time) {
	if took >= SlowFailure {
		l.OnOverdue()
		l.OnOverdue()
	}
}

// OnResponse doubles the limit if a response of twice the size would still have arrived within budget. It also does so
// after several slower responses within budget, since their delay may be the round trip time.
func (l *Limit) OnResponse(took, budget event.Time) {
	l.slack += max(budget-took, 0)
	if l.slack > budget/2 {
		l.halvings = max(l.halvings-1, 0)
		l.slack = 0
	}
}
