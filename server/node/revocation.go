package node

import (
	"crypto/x509"
	"fmt"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/metrics"
)

// credential is a proof of identity that the cluster can revoke: a user's password, or the certificate of a node. The
// zero value stands for any other.
type credential struct {
	account metadata.Account
	isNode  bool
	node    event.NodeID
}

func nodeCredential(node event.NodeID) credential {
	return credential{isNode: node != event.NoNode, node: max(node, 0)}
}

// credentialOf returns the credential that a verified client certificate is.
func (s *Server) credentialOf(certificate *x509.Certificate) credential {
	if s.peerListener == nil || s.peerListener.tls == nil {
		return credential{}
	}
	node, _ := s.peerListener.tls.NodeOf(certificate) // Most clients are no brokers.
	return nodeCredential(node)
}

// check returns an error if im, which may be nil, has revoked c.
func (c credential) check(im *metadata.Image) error {
	switch user := c.account.User; {
	case im == nil:
	case user != "" && im.Account(user) != c.account:
		return &closeError{metrics.AuthenticationFailed, fmt.Sprintf("user %.100q was deleted", user)}
	case c.isNode && im.IsRemoved(c.node):
		return &closeError{metrics.AuthenticationFailed, fmt.Sprintf("broker %d was unregistered, so its certificate "+
			"is refused. To admit it again, run: highwater cluster config unset %s --broker %[1]d", c.node,
			metadata.CordonedDirs)}
	}
	return nil
}

// revoke closes c. A user who is deleting itself first gets that response, but can send no further request.
func (c *connection) revoke(err error) {
	c.mu.Lock()
	c.revoked = true
	awaitsResult := c.frames.InFlight() == 1 && c.pending.altersCredentials()
	c.mu.Unlock()
	if awaitsResult {
		time.AfterFunc(rejectionLinger, func() { c.fail(err) })
	} else {
		c.fail(err)
	}
}

// revocations ends the connections and HTTP requests whose credential is revoked. It is safe for concurrent use.
type revocations struct {
	mu    sync.Mutex
	image *metadata.Image
	// The limits on connections bound these. Nodes are apart because they are few, and checked for every image.
	users, nodes holders
}

// holders has the function that ends each use of a credential.
type holders map[credential]map[*func(error)]bool

// watch arranges for end to be called, on an event loop, when c is revoked. It fails if that has happened already.
func (r *revocations) watch(c credential, end func(error)) (stop func(), err error) {
	if c == (credential{}) {
		return func() {}, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := c.check(r.image); err != nil {
		return nil, err
	}
	if r.users == nil {
		r.users, r.nodes = holders{}, holders{}
	}
	h := r.users
	if c.isNode {
		h = r.nodes
	}
	if h[c] == nil {
		h[c] = map[*func(error)]bool{}
	}
	h[c][&end] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(h[c], &end)
		if len(h[c]) == 0 {
			delete(h, c)
		}
	}, nil
}

// apply ends the uses of the credentials that im has revoked. It must precede any login with im.
func (r *revocations) apply(im *metadata.Image) {
	r.mu.Lock()
	ends := r.nodes.takeRevoked(im)
	if r.image == nil || !im.SharesAccounts(r.image) {
		ends = append(ends, r.users.takeRevoked(im)...)
	}
	r.image = im
	r.mu.Unlock()
	for _, end := range ends {
		end()
	}
}

func (h holders) takeRevoked(im *metadata.Image) (ends []func()) {
	for c, uses := range h {
		if err := c.check(im); err != nil {
			for end := range uses {
				ends = append(ends, func() { (*end)(err) })
			}
			delete(h, c)
		}
	}
	return ends
}
