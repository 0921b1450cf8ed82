package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/sasl"
)

// AuthenticateHTTP implements gateway.Broker. It accepts only credentials that a client listener accepts,
// and anonymous callers only if every client listener does.
func (s *Server) AuthenticateHTTP(r *http.Request) (gateway.Login, error) {
	takesSASL := func(l *listener) bool { return l.sasl != nil }
	if r.Header.Get("Authorization") != "" && slices.ContainsFunc(s.listeners, takesSASL) {
		return s.verifyAuthorization(r)
	}
	anonymous := !s.config.AuthenticatesClients()
	for _, l := range s.listeners {
		if l.security.Protocol != config.SSL || !l.trustsCertificate(r) {
			continue
		}
		certificate := r.TLS.PeerCertificates[0]
		if name := l.security.PrincipalRules.Apply(certs.Subject(certificate)); name != "" {
			return s.httpLogin(name, s.credentialOf(certificate), time.Time{})
		}
		anonymous = false
	}
	if anonymous {
		return gateway.Login{Principal: event.Anonymous}, nil
	}
	return gateway.Login{}, gateway.ErrUnauthenticated
}

func (s *Server) httpLogin(user string, c credential, expires time.Time) (gateway.Login, error) {
	if c.check(s.Image()) != nil {
		return gateway.Login{}, gateway.ErrUnauthenticated
	}
	watch := func(end func(error)) (stop func(), err error) { return s.revocations.watch(c, end) }
	return gateway.Login{Principal: event.UserPrefix + user, Expires: expires, Watch: watch}, nil
}

// trustsCertificate reports whether r has a client certificate that l accepts. The HTTP handshake does not prove that,
// because its truststore may have other authorities, such as one for metrics collectors.
func (l *listener) trustsCertificate(r *http.Request) bool {
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 && l.tls != nil &&
		l.security.ClientAuth != tls.NoClientCert && l.tls.TrustsClient(r.TLS.PeerCertificates)
}

func (s *Server) verifyAuthorization(r *http.Request) (gateway.Login, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.config.FirstRequest)
	defer cancel()
	begun, failure := time.Now(), sasl.ErrScheme
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // Callers without an IP address count as one host.
	source := sourceOf(canonicalIP(net.TCPAddrFromAddrPort(from)))
	for _, l := range s.listeners {
		if l.sasl == nil || l.security.ClientAuth == tls.RequireAndVerifyClientCert && !l.trustsCertificate(r) {
			continue
		}
		proof, err := l.sasl.VerifyHTTP(ctx, source, s.loops[0].image.Load(), r)
		if err == nil {
			return s.httpLogin(proof.User, credential{account: proof.Account}, proof.Expires)
		}
		if !errors.Is(err, sasl.ErrScheme) {
			failure = err
		}
	}
	s.warnings.warn("http authentication", "HTTP authentication failed", "client", r.RemoteAddr, "reason", failure)
	if sasl.IsUnavailable(failure) {
		return gateway.Login{}, errors.New("cannot verify credentials now: retry")
	}
	time.Sleep(s.config.SecurityOf(config.HTTPName).FailureDelay - time.Since(begun))
	return gateway.Login{}, gateway.ErrUnauthenticated
}

// Operations returns what the ACLs allow a client to do to a resource. The broker must be ready.
func (s *Server) Operations(principal, host string, kind event.ACLResource, name string) event.ACLOperations {
	if s.policy == nil {
		return ^event.ACLOperations(0)
	}
	return s.policy.Operations(s.loops[0].image.Load(), &event.Identity{Principal: principal, Host: host}, kind, name)
}

// ExplicitOperations implements gateway.Broker.
func (s *Server) ExplicitOperations(
	principal, host string, kind event.ACLResource, name string,
) (allowed, denied event.ACLOperations) {
	if s.policy == nil {
		return 0, 0
	}
	return s.policy.Explicit(s.loops[0].image.Load(), &event.Identity{Principal: principal, Host: host}, kind, name)
}

// QuotaVersion implements gateway.Broker.
func (s *Server) QuotaVersion(principal, clientID string) uint64 {
	return s.quotas.Version(s.loops[0].image.Load(), principal, clientID)
}

// MaxBatchBytes implements gateway.Broker.
func (s *Server) MaxBatchBytes(topic string) int {
	limits := s.converters.limitsOf(s.loops[0].image.Load(), &event.ProducePartition{Name: topic})
	if limits == nil {
		return 0
	}
	return int(min(int64(limits.MaxMessageBytes), limits.SegmentBytes))
}

// AdvertisedAddresses returns the client addresses of a registered broker. Internal clients see only its inter-broker
// address.
func (s *Server) AdvertisedAddresses(node int32) (addresses []string) {
	if b := s.loops[0].image.Load().Broker(event.NodeID(node)); b != nil {
		for _, e := range b.Endpoints {
			if e.Name != event.PeerListener {
				addresses = append(addresses, config.Address{Host: e.Host, Port: int32(e.Port)}.String())
			}
		}
	}
	return addresses
}
