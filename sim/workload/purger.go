package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// purger asks for the purge of one deleted topic, until it gets a response.
type purger struct {
	admin
	op       *event.PurgeTopic
	answered bool
}

// NewPurger returns a client that purges a deleted topic. The request may fail.
func NewPurger(id int, h *fault.Header, t *catalog.Topic) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	c.role = &purger{op: &event.PurgeTopic{Name: t.ClientName(), ID: t.ID}}
	return c
}

func (p *purger) done(*Client) bool { return p.answered }

func (p *purger) deadline(*Client) event.Time { return p.nextAttempt() }

func (p *purger) pump(c *Client, m Moment) {
	if p.busy || m.Now < p.backoff || p.answered {
		return
	}
	p.sendRequest(c, m, kafka.OperationRequest(p.op), func(Moment, kmsg.Response) { p.answered = true })
}
