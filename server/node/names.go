package node

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/netip"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/sasl"
)

// ShowsNames reports whether the metrics and health checks for r may name topics, groups, users and mirrors. It returns
// gateway.ErrUnauthenticated if r has a password or a token that is wrong.
func (s *Server) ShowsNames(r *http.Request) (bool, error) {
	if !s.hidesNames() || s.hasMetricsPassword(r) {
		return true, nil
	}
	if !s.isReady() { // The users and their ACLs are not known yet.
		return false, nil
	}
	hasHeader := r.Header.Get("Authorization") != ""
	login, err := s.AuthenticateHTTP(r)
	user, _, _ := r.BasicAuth()
	switch {
	case err == nil && login.Principal != event.Anonymous:
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // Without an address, no ACL for a host allows anything.
		host := from.Addr().Unmap().WithZone("").String()
		return s.Operations(login.Principal, host, event.ACLCluster, event.ACLClusterName).Has(event.ACLDescribe), nil
	case s.hasCollectorCertificate(r):
		return true, nil
	case hasHeader && errors.Is(err, gateway.ErrUnauthenticated):
		return false, err
	case err == nil && user == config.MetricsUser && s.config.MetricsPasswordFile != "":
		return false, gateway.ErrUnauthenticated
	}
	return false, nil
}

// hidesNames reports whether the cluster's clients authenticate, or the operator has given the metrics a password.
func (s *Server) hidesNames() bool {
	if s.config.AuthenticatesClients() || s.config.MetricsPasswordFile != "" {
		return true
	}
	if len(s.listeners) > 0 {
		return false
	}
	// A node that is only a controller knows the listeners from the registrations.
	im := s.Image()
	if im == nil {
		return true
	}
	isSecured := func(e event.Endpoint) bool { return e.Security != int16(config.Plaintext) }
	for b := range im.Brokers() {
		if slices.ContainsFunc(b.Endpoints, isSecured) {
			return true
		}
	}
	return false
}

// hasMetricsPassword reads the file for each request, so that replacing it needs no restart.
func (s *Server) hasMetricsPassword(r *http.Request) bool {
	user, offered, _ := r.BasicAuth()
	if user != config.MetricsUser || s.config.MetricsPasswordFile == "" {
		return false
	}
	password, err := sasl.ReadSecretFile(s.config.MetricsPasswordFile)
	if err != nil {
		s.warnings.warn("metrics password", "cannot read "+config.MetricsPassword, "error", err)
		return false
	}
	got, want := sha256.Sum256([]byte(offered)), sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// hasCollectorCertificate reports whether r has a certificate that the HTTP listener has verified, and that is neither
// a client's nor revoked.
func (s *Server) hasCollectorCertificate(r *http.Request) bool {
	isClient := func(l *listener) bool { return l.trustsCertificate(r) }
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 && !slices.ContainsFunc(s.listeners, isClient) &&
		s.credentialOf(r.TLS.PeerCertificates[0]).check(s.Image()) == nil
}
