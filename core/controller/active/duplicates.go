package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// claim is the attempt of a process to register with the ID of a broker that is not fenced.
type claim struct {
	incarnation event.UUID
	directories []event.UUID
	address     string
	first, last event.Time // of its requests
	confirmed   bool       // The broker has proved to be alive, so the process was refused.
}

const (
	// maxClaims bounds session.claims.
	maxClaims = 16
	// claimLifetime is how long a refused process is reported. It exits, but a service manager may start it again.
	claimLifetime = 120 * event.Second
)

// refuseCopy returns a refusal if q is the registration of a process with the stores of a broker that may still be
// running, and otherwise nil. A restart and a copy of the disk look alike, so the controller pings the broker to tell
// them apart (AC-8). The quorum's election of the local broker shows that its previous process has exited.
func (c *Controller) refuseCopy(im *metadata.Image, q Request, out *event.Buf) event.ControllerReply {
	if mutant.Enabled(mutant.CopyIsTrusted) {
		return nil
	}
	req, ok := q.Body.(*event.RegisterBroker)
	if !ok || req.Broker == c.node {
		return nil
	}
	old := im.Broker(req.Broker)
	if old == nil || old.Fenced || old.Incarnation == req.Incarnation || req.Previous < old.Epoch ||
		!controller.SharesStore(old, req) {
		return nil
	}
	s := c.session(req.Broker)
	// A name may lead to the copy while the broker still sends heartbeats.
	silent := !s.connected || c.in.Now >= s.lastSeen+2*c.cfg.HeartbeatInterval
	if s.responder == req.Incarnation && silent {
		return nil
	}
	out.Hit("broker/registration-awaits-exit")
	s.needsPing = true
	reply := controller.RefuseDuplicate(old, req)
	c.noteRegistration(req, reply)
	return reply
}

// NoteDuplicate records that a running broker has refused the sender of req, which has its ID. It does nothing unless
// the local broker leads.
func (c *Controller) NoteDuplicate(in Input, req *event.RegisterBroker) {
	c.setInput(in)
	if c.leads() && in.Image.Broker(req.Broker) != nil {
		c.session(req.Broker).recordClaim(req, in.Now).confirmed = true
	}
}

// confirmDuplicate reports whether the registered broker has stayed alive for a full session timeout since the sender
// of req first claimed its ID. The wait is needed because heartbeats from a killed process may still be in flight. Only
// the controller's clock is used.
func (c *Controller) confirmDuplicate(s *session, req *event.RegisterBroker) bool {
	if s.node == c.node {
		s.lastSeen = c.in.Now
	}
	x := s.recordClaim(req, c.in.Now)
	x.confirmed = x.confirmed || s.lastSeen >= x.first+c.cfg.SessionTimeout
	return x.confirmed
}

// recordClaim adds or renews the claim of the sender of req. The result is valid until the claims change.
func (s *session) recordClaim(req *event.RegisterBroker, now event.Time) *claim {
	next := claim{incarnation: req.Incarnation, directories: req.Directories, address: addressOf(req), first: now}
	if i := slices.IndexFunc(s.claims, func(x claim) bool { return x.incarnation == req.Incarnation }); i >= 0 {
		next = s.claims[i]
		s.claims = slices.Delete(s.claims, i, i+1)
	}
	if len(s.claims) == maxClaims {
		s.claims = slices.Delete(s.claims, 0, 1)
	}
	next.last = now
	s.claims = append(s.claims, next)
	return &s.claims[len(s.claims)-1]
}

// addressOf returns the first address of the sender of req, or "".
func addressOf(req *event.RegisterBroker) string {
	if len(req.Endpoints) == 0 {
		return ""
	}
	return event.Address(req.Endpoints[0].Host, req.Endpoints[0].Port)
}

// dropClaimsOf forgets the claims that came from the address and the data directories of req, which now have the ID.
func (s *session) dropClaimsOf(req *event.RegisterBroker) {
	s.claims = slices.DeleteFunc(s.claims, func(x claim) bool {
		sameDisk := len(x.directories) > 0 && slices.Contains(req.Directories, x.directories[0])
		return sameDisk && x.address == addressOf(req)
	})
}

// duplicates lists the processes that were refused recently, and would take a broker's place if that stopped.
func (c *Controller) duplicates() (list []event.Duplicate) {
	if mutant.Enabled(mutant.DuplicateUnreported) {
		return nil
	}
	for i := range c.epoch.sessions {
		s := &c.epoch.sessions[i]
		for _, x := range s.claims {
			d := event.Duplicate{Node: s.node, Address: x.address}
			if x.confirmed && c.in.Now < x.last+claimLifetime && !slices.Contains(list, d) {
				list = append(list, d)
			}
		}
	}
	return list
}
