package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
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

// confirmDuplicate reports whether the registered broker has stayed alive for a full session timeout since the sender
// of req first claimed its ID. The wait is needed because heartbeats from a killed process may still be in flight. Only
// the controller's clock is used.
func (c *Controller) confirmDuplicate(s *session, req *event.RegisterBroker) bool {
	next := claim{incarnation: req.Incarnation, directories: req.Directories, first: c.in.Now, last: c.in.Now}
	if len(req.Endpoints) > 0 {
		next.address = event.Address(req.Endpoints[0].Host, req.Endpoints[0].Port)
	}
	if i := slices.IndexFunc(s.claims, func(x claim) bool { return x.incarnation == req.Incarnation }); i >= 0 {
		next.first = s.claims[i].first
		s.claims = slices.Delete(s.claims, i, i+1)
	}
	if len(s.claims) == maxClaims {
		s.claims = slices.Delete(s.claims, 0, 1)
	}
	if s.node == c.node {
		s.lastSeen = c.in.Now
	}
	next.confirmed = s.lastSeen >= next.first+c.cfg.SessionTimeout
	s.claims = append(s.claims, next)
	return next.confirmed
}

// dropClaimsOf forgets the claims that came from the data directories of req, which now have the ID.
func (s *session) dropClaimsOf(req *event.RegisterBroker) {
	s.claims = slices.DeleteFunc(s.claims, func(x claim) bool { return slices.Equal(x.directories, req.Directories) })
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
