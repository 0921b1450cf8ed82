package broker

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// The active controller refuses to register a second process with the ID of a running broker. That is too late for a
// copy of a voter's disk, which would have taken part in the quorum by then. So a process that starts also sends a
// claim to each address at which it learns that the cluster expects its ID
// (docs/internals/design/cluster.md#copies-of-a-disk):
//
//	new process                  running broker              active controller
//	  | --RegisterBroker------------> |                             |
//	  | <--------------duplicate----- | --RegisterBroker{Refused}-> |   reports duplicate-broker-id
//	  halts
//
// After a real restart, the claim reaches the process itself or nothing.

// idClaim is the latest claim of this process.
type idClaim struct {
	address  string
	seq      uint64     // sequence number of the request in flight; 0 for none
	deadline event.Time // when the startup stops waiting for the response, which still counts later
}

// claimTimeout is what an address that drops packets adds to a restart. It allows for the TCP and TLS handshakes and
// the request to an original on another continent.
const claimTimeout = event.Second

// sendClaim sends a registration to address. It has no previous epoch, so it can only be refused.
func (mm *metadataManager) sendClaim(address string, out *event.Buf) {
	mm.requestSeq++
	mm.claim = idClaim{address: address, seq: mm.requestSeq, deadline: mm.now + claimTimeout}
	q := mm.lifecycle.Registration(mm.store.Hard().Cluster, []event.UUID{mm.store.Hard().Directory})
	out.SendRequest(mm.node, address, mm.requestSeq, q)
}

// awaitsClaim sends a claim to address unless that is "" or has had the latest one, and reports whether the startup
// should wait for the response.
func (mm *metadataManager) awaitsClaim(address string, out *event.Buf) bool {
	if mutant.Enabled(mutant.CopyIsTrusted) {
		return false
	}
	if address != "" && address != mm.claim.address {
		mm.sendClaim(address, out)
	}
	return mm.claimIsPending()
}

// claimIsPending reports whether the latest claim has neither a response nor timed out.
func (mm *metadataManager) claimIsPending() bool {
	return mm.claim.seq != 0 && mm.now < mm.claim.deadline
}

// awaitsClaimAsVoter is awaitsClaim for the address that the configuration gives this voter. A process must not join
// the quorum before it returns false. A directory that has seen no election is new, and needs no claim.
func (mm *metadataManager) awaitsClaimAsVoter(out *event.Buf) bool {
	if mm.store.Hard().Term == 0 {
		return false
	}
	for _, v := range mm.quorum {
		if v.Node == mm.node {
			return mm.awaitsClaim(v.Address, out)
		}
	}
	return false
}

// awaitsClaimAsLeader is awaitsClaim for the registered address, once that is known. Only a process that leads waits: a
// copy of the only voter elects itself, and would announce that to the other brokers.
func (mm *metadataManager) awaitsClaimAsLeader(out *event.Buf) bool {
	if mm.phase != catchingUp || mm.standalone() || !mm.log.IsCaughtUp(mm.image.Offset()+1, mm.image.Epoch()) {
		return false
	}
	awaits := mm.awaitsClaim(mm.registeredAddress(mm.node), out)
	_, leads := mm.log.Leads()
	return awaits && leads
}

// claimLeadersID sends a claim to the quorum's leader if the response p shows that it has this broker's ID. This broker
// could never catch up with it, and would otherwise wait unnoticed until it can take its place.
func (mm *metadataManager) claimLeadersID(p *event.Packet, out *event.Buf) {
	reply, ok := p.Message.(interface{ Hint() event.Leader })
	if !ok || reply.Hint().Node != mm.node || mm.phase != catchingUp || p.LeaderAddress == "" {
		return
	}
	// A copy of the leader never fetches, and only asks for votes. So does a leader that has restarted at its address.
	_, fetched := p.Message.(event.QuorumFetchReply)
	if (fetched || p.LeaderAddress != mm.address) && mm.now >= mm.claim.deadline {
		mm.sendClaim(p.LeaderAddress, out)
	}
}

// onClaim responds to the registration of a process with this broker's ID, which may be this process.
func (mm *metadataManager) onClaim(id event.RequestID, req *event.RegisterBroker, out *event.Buf) {
	if mm.phase != serving || req.Incarnation == mm.incarnation || mm.image.Broker(mm.node) == nil {
		out.Reply(id, &event.RegisterBrokerReply{Code: event.CodeNotController, Epoch: -1})
		return
	}
	out.Hit("broker/duplicate-refused")
	out.Reply(id, controller.RefuseDuplicate(mm.image.Broker(mm.node), req))
	switch leader := mm.log.Leader().Node; {
	case leader == mm.node:
		mm.active.NoteDuplicate(mm.controllerInput(), req)
	case leader != event.NoNode:
		report := *req
		report.Refused = true
		report.Previous = 0 // A controller that does not know the field Refused must not register the process.
		mm.log.SendRequest(leader, &report, out)
	}
}

// haltAsDuplicate stops this process, which the response a has refused.
func (mm *metadataManager) haltAsDuplicate(a *event.RegisterBrokerReply, out *event.Buf) {
	code := event.HaltDuplicate
	if a.Copy {
		code = event.HaltCopy
	}
	mm.halt(code, a.Reason, out)
}
