package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// UnregisterBroker decides whether a broker may be forgotten that will not come back: one that is up would go on serving what nobody knows it for,
// and of what it alone has, nobody would know any more who has it.
func (c *Controller) UnregisterBroker(im *metadata.Image, req *event.UnregisterBroker) ([]metadata.Record, *event.Decided) {
	b := im.Broker(req.Broker)
	var no *refusal
	switch {
	case b == nil:
		no = refuse(event.CodeBrokerIDNotRegistered, "No broker %d is registered.", req.Broker)
	case !b.Fenced:
		no = refuse(event.CodeInvalidRequest, "Broker %d is up: stop it first.", req.Broker)
	default:
		no = onlyHolder(im, req.Broker)
	}
	if no != nil {
		return nil, &event.Decided{Code: no.code, Reason: no.reason}
	}
	records := expel(im, req.Broker) // others have all of it
	if records = append(records, &metadata.UnregisterBrokerRecord{Broker: req.Broker, Epoch: b.Epoch}); size(records) > c.cfg.MaxBytes {
		return nil, &event.Decided{Code: event.CodePolicyViolation, Reason: "The broker has too many partitions for one change: reassign or delete some first."}
	}
	return records, &event.Decided{}
}

// onlyHolder refuses where a broker has a partition that nobody else is known to have whole.
func onlyHolder(im *metadata.Image, n event.NodeID) *refusal {
	alone, name, number := 0, "", int32(0)
	another := func(m event.NodeID) bool { return m != n }
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if !slices.Contains(p.Replicas, n) || slices.ContainsFunc(p.ISR, another) || slices.ContainsFunc(p.ELR, another) {
				continue
			}
			if alone++; alone == 1 {
				name, number = t.Name, p.Number
			}
		}
	}
	if alone == 0 {
		return nil
	}
	return refuse(event.CodeInvalidRequest, "Broker %d alone has %d partition(s), %s-%d among them: start it again, or delete their topics first.",
		n, alone, name, number)
}
