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
func (s *Server) AuthenticateHTTP(r *http.Request) (principal string, expires time.Time, err error) {
	takesSASL := func(l *listener) bool { return l.sasl != nil }
	if r.Header.Get("Authorization") != "" && slices.ContainsFunc(s.listeners, takesSASL) {
		return s.verifyAuthorization(r)
	}
	anonymous := !s.config.AuthenticatesClients()
	for _, l := range s.listeners {
		if l.security.Protocol != config.SSL || !l.trustsCertificate(r) {
			continue
		}
		if name := l.security.PrincipalRules.Apply(certs.Subject(r.TLS.PeerCertificates[0])); name != "" {
			return event.UserPrefix + name, expires, nil
		}
		anonymous = false
	}
	if anonymous {
		return event.Anonymous, expires, nil
	}
	return "", expires, gateway.ErrUnauthenticated
}

// trustsCertificate reports whether r has a client certificate that l accepts. The HTTP handshake does not prove that,
// because its truststore may have other authorities, such as one for metrics collectors.
func (l *listener) trustsCertificate(r *http.Request) bool {
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 && l.tls != nil &&
		l.security.ClientAuth != tls.NoClientCert && l.tls.TrustsClient(r.TLS.PeerCertificates)
}

func (s *Server) verifyAuthorization(r *http.Request) (string, time.Time, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.config.FirstRequest)
	defer cancel()
	begun, failure := time.Now(), sasl.ErrScheme
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // Callers without an IP address count as one host.
	source := sourceOf(canonicalIP(net.TCPAddrFromAddrPort(from)))
	for _, l := range s.listeners {
		if l.sasl == nil || l.security.ClientAuth == tls.RequireAndVerifyClientCert && !l.trustsCertificate(r) {
			continue
		}
		user, expires, err := l.sasl.VerifyHTTP(ctx, source, s.loops[0].image.Load(), r)
		if err == nil {
			return event.UserPrefix + user, expires, nil
		}
		if !errors.Is(err, sasl.ErrScheme) {
			failure = err
		}
	}
	s.warnings.warn("http authentication", "HTTP authentication failed", "client", r.RemoteAddr, "reason", failure)
	if sasl.IsUnavailable(failure) {
		return "", time.Time{}, errors.New("cannot verify credentials now: retry")
	}
	time.Sleep(s.config.SecurityOf(config.HTTPName).FailureDelay - time.Since(begun))
	return "", time.Time{}, gateway.ErrUnauthenticated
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
