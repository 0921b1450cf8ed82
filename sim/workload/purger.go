package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

// purger asks for the purge of one deleted topic, until it gets a response.
type purger struct {
	admin
	name     string
	answered bool
}

// NewPurger returns a client that purges the deleted topic with the given hidden name. The request may fail.
func NewPurger(id int, h *fault.Header, name string) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	c.role = &purger{name: name}
	return c
}

func (p *purger) done(*Client) bool { return p.answered }

func (p *purger) deadline(*Client) event.Time { return p.nextAttempt() }

func (p *purger) pump(c *Client, m Moment) {
	if p.busy || m.Now < p.backoff || p.answered {
		return
	}
	p.sendRequest(c, m, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceType(event.ResourceDeletedTopic), ResourceName: p.name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: catalog.PurgeKey, Value: new(catalog.PurgeDeleted)},
			},
		}},
	}, func(Moment, kmsg.Response) { p.answered = true })
}
