package coordinator

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wait"
)

// Relay sends a VerifyTxn or WriteMarker. done is called in a later step, unless the leader epoch has ended.
func (p *Partition) Relay(m event.Rejectable, done func(*event.TxnResult)) {
	sendForState(p, p.rt.machine(event.RoleRelay), m, done)
}

// RelayShare is Relay for a share group's message to a partition leader.
func (p *Partition) RelayShare(op *event.ShareOp, done func(*event.ShareResult)) {
	sendForState(p, p.rt.machine(event.RoleRelay), op, done)
}

// AllocateProducerIDs requests a block from the controller. done is called as by Relay.
func (p *Partition) AllocateProducerIDs(done func(*event.PIDBlock)) {
	sendForState(p, event.MetadataManager, &event.PIDRequest{}, done)
}

// CreateTopics sends req to the controller, which authorizes it as a request of client unless that is nil. done is
// called as by Relay.
func (p *Partition) CreateTopics(client *event.Identity, req *event.CreateTopics, done func(*event.CreateTopicsReply)) {
	sendForState(p, event.MetadataManager, &event.Forward{Broker: p.rt.cfg.Node, Client: client, Request: req}, done)
}

// sendForState sends a request of the State. Like a call or a timer, its response is an operation that may write
// records.
func sendForState[R event.Body](p *Partition, to event.Machine, req event.Body, done func(R)) {
	send(p, to, req, func(reply R) {
		done(reply)
		p.endOperation()
	})
}

// send sends a request. done receives the response in a later step, unless the partition is unloaded by then.
func send[R event.Body](p *Partition, to event.Machine, req event.Body, done func(R)) {
	wait.Send(p.rt.requests, p.rt.out, to, req, func(reply R) {
		if !p.unloaded() {
			done(reply)
		}
	})
}

// machine returns the address of a state machine on the runtime's worker.
func (r *Runtime) machine(role event.Role) event.Machine {
	return event.Machine{Role: role, Index: r.cfg.Shard}
}
