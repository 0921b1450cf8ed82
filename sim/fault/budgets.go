package fault

import "cmp"

// Budgets makes the brokers of a run limit the memory of their clients, as package admission decides. Sizes are in
// bytes.
type Budgets struct {
	Free      int64 `json:"free"` // what a connection may hold without using Receive, and without using Requests
	Receive   int64 `json:"receive"`
	Requests  int64 `json:"requests"`
	Responses int64 `json:"responses"`
	// Abuse is what one principal does on Abusers connections once the faults have ended, while the clients of another
	// must progress. It may be empty.
	Abuse   string `json:"abuse,omitempty"`
	Abusers int    `json:"abusers,omitempty"`
}

// The values of Budgets.Abuse.
const (
	AbuseSlowUpload  = "slow-upload"  // sends most of a large request, and then a byte at a time
	AbuseNoReading   = "no-reading"   // sends fetches and never reads their responses
	AbuseLongPoll    = "long-poll"    // sends large fetches that wait for a minute
	AbuseFlood       = "flood"        // produces beyond its quota, and ignores throttle times
	AbuseGreedyFetch = "greedy-fetch" // keeps many fetches in flight, beyond its quota
)

var abuses = []string{"", AbuseSlowUpload, AbuseNoReading, AbuseLongPoll, AbuseFlood, AbuseGreedyFetch}

// DrawBudgets gives one run in four budgets that a few ordinary requests exhaust.
func DrawBudgets(h *Header, p *Profile) {
	s := KnobBudgets.Rand(h.Seed).Seq()
	if !s.OneIn(4) || h.HasOverload() {
		return
	}
	h.Budgets = &Budgets{
		Free: 1 << 10, Receive: Pick[int64](s, 4, 4, 8, 32) << 10, Requests: Pick[int64](s, 8, 16, 64) << 10,
		Responses: Pick[int64](s, 4, 16, 256) << 10,
		Abuse:     Pick(s, AbuseSlowUpload, Pick(s, abuses...), Pick(s, abuses...)), Abusers: s.Between(1, 3),
	}
	if p.Unscripted {
		h.Budgets.Abuse, h.Budgets.Abusers = "", 0
	}
}

// validate accepts nil budgets.
func (b *Budgets) validate() error {
	if b == nil {
		return nil
	}
	return cmp.Or(
		oneOf("abuse", b.Abuse, abuses),
		within("a budget", 512, 1<<20, b.Free, b.Receive, b.Requests, b.Responses),
		within("abusers", 0, 16, b.Abusers),
	)
}
