package node

import (
	"github.com/highwater-log/highwater/core/fair"
)

// PrincipalShare returns the part of a pool that one principal may hold.
func (s *Server) PrincipalShare() fair.Share {
	if image := s.Image(); image != nil {
		return s.poolPolicy.At(image)
	}
	return s.poolPolicy.Share
}

// principalName returns the principal that the connection's use of a pool counts against, or "" for a broker.
func (c *connection) principalName() string {
	if c.identity == nil {
		return ""
	}
	return c.identity.Principal
}
