package workload

import (
	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// NewPurger returns a client that purges a deleted topic. It stops at the first response, even an error.
func NewPurger(id int, h *fault.Header, t *catalog.Topic) *Client {
	return NewCaller(id, h, &event.PurgeTopic{Name: t.ClientName(), ID: t.ID})
}

// NewCaller returns a client that sends one operation until it has a response, even an error.
func NewCaller(id int, h *fault.Header, op event.Operation) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	req := kafka.OperationRequest(op)
	c.role = newTask(c, func(s *script) {
		s.repeatUntil(func() bool { return s.ask(req) != nil })
	})
	return c
}
