package coordinator

import "github.com/highwater-log/highwater/core/event"

// request is a message to another state machine that awaits its response.
type request struct {
	partition uint64 // Partition.id
	done      func(event.Body)
}

// Relay sends a VerifyTxn or WriteMarker. done is called in a later step, unless the leader epoch has ended.
func (p *Partition) Relay(m event.Rejectable, done func(*event.TxnResult)) {
	sendRequest(p, event.Machine{Role: event.RoleRelay, Index: p.rt.cfg.Shard}, m, done)
}

// RelayShare is Relay for a share group's message to a partition leader.
func (p *Partition) RelayShare(op *event.ShareOp, done func(*event.ShareResult)) {
	sendRequest(p, event.Machine{Role: event.RoleRelay, Index: p.rt.cfg.Shard}, op, done)
}

// AllocateProducerIDs requests a block from the controller. done is called as by Relay.
func (p *Partition) AllocateProducerIDs(done func(*event.PIDBlock)) {
	sendRequest(p, event.MetadataManager, &event.PIDRequest{}, done)
}

func sendRequest[R event.Body](p *Partition, to event.Machine, m event.Body, done func(R)) {
	id := internalRequest | p.rt.nextID()
	p.rt.requests[id] = request{p.id, func(reply event.Body) { done(reply.(R)) }}
	p.rt.out.SendMachine(to, event.RequestID{Seq: id}, m)
}

func (r *Runtime) onResponse(ev *event.Event) {
	req := r.requests[ev.RequestID.Seq]
	delete(r.requests, ev.RequestID.Seq)
	if p := r.byID[req.partition]; p != nil {
		req.done(ev.Body)
		p.endOperation()
	}
}
