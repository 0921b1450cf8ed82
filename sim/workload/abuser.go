package workload

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/fault"
)

const (
	// AbuserName is the user of all abusers.
	AbuserName = "abuser"
	// AbuserQuota is that user's produce quota, in bytes per second. For greedy fetches it is also the fetch quota.
	AbuserQuota = 8 << 10

	trickleInterval = 2 * event.Second
	abuserTimeout   = 3600 * event.Second
)

// abuser is the role of a client that takes as much of a broker's memory as it can, as fault.Budgets.Abuse says. It
// uses partition 0 of CanaryTopic, and starts again when its requests end or its connection is closed.
type abuser struct {
	budgets   fault.Budgets
	window    int // bytes that the network holds for a client that does not read
	stopped   bool
	inFlight  int
	unsent    []byte // the end of a slow upload
	notBefore event.Time
}

// NewAbuser returns a client that abuses a broker until StopAbuse.
func NewAbuser(id int, h *fault.Header, broker int) *Client {
	c := newClient(id, h, fault.Client{Timeout: abuserTimeout, Backoff: canaryBackoff, Bootstrap: []int{broker}})
	c.role = &abuser{budgets: *h.Budgets, window: h.Net.Buffer}
	return c
}

// IsAbuser reports whether NewAbuser created c.
func (c *Client) IsAbuser() bool {
	_, ok := c.role.(*abuser)
	return ok
}

// Reads reports whether the client reads from its connections.
func (c *Client) Reads() bool {
	a, ok := c.role.(*abuser)
	return !ok || a.budgets.Abuse != fault.AbuseNoReading
}

// StopAbuse makes an abuser close its connection at its next tick. Other clients ignore it.
func (c *Client) StopAbuse() {
	if a, ok := c.role.(*abuser); ok {
		a.stopped, c.conns[c.defaultBroker].actions.Close = true, true
	}
}

func (a *abuser) done(*Client) bool { return a.stopped }

func (a *abuser) deadline(*Client) event.Time {
	if a.inFlight > 0 && len(a.unsent) == 0 {
		return event.Never
	}
	return a.notBefore
}

func (a *abuser) pump(c *Client, m Moment) {
	out := &c.conns[c.defaultBroker].actions
	switch {
	case a.stopped || m.Now < a.deadline(c):
	case len(a.unsent) > 0:
		out.Send, a.unsent = append(out.Send, a.unsent[0]), a.unsent[1:]
		a.notBefore = m.Now + trickleInterval
	case a.budgets.Abuse == fault.AbuseSlowUpload:
		a.call(c, m, abusiveProduce(c, m, 2*int(a.budgets.Receive)))
		sent := len(out.Send) / 4 * 3
		out.Send, a.unsent = out.Send[:sent], slices.Clone(out.Send[sent:])
	case a.budgets.Abuse == fault.AbuseFlood:
		a.call(c, m, abusiveProduce(c, m, AbuserQuota/4))
	case a.budgets.Abuse == fault.AbuseGreedyFetch:
		for range 4 {
			a.call(c, m, canaryFetch(500, 1))
		}
	case a.budgets.Abuse == fault.AbuseLongPoll:
		req := canaryFetch(60_000, 1<<20)
		req.Rack = strings.Repeat("r", 4<<10)
		for range a.budgets.Requests>>12 + 1 {
			a.call(c, m, req)
		}
	default:
		for range min(a.window>>11+4, 40) {
			a.call(c, m, canaryFetch(500, 1))
		}
	}
}

func (a *abuser) call(c *Client, m Moment, req kmsg.Request) {
	a.inFlight++
	c.call(m, req, func(m Moment, _ kmsg.Response) {
		a.inFlight--
		a.unsent, a.notBefore = nil, c.retryTime(m)
	})
}

func abusiveProduce(c *Client, m Moment, size int) kmsg.Request {
	return canaryProduce(c, m, record.NewBuilder(), 0, size)
}
