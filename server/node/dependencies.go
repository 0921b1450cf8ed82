package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// logBlockedAfter is how long a write to the log may take before it is reported.
const logBlockedAfter = 5 * time.Second

// watchDependencies reports each dependency that hangs or fails as a condition, until the broker has stopped.
func (s *Server) watchDependencies(logOutput *blocking.Writer) {
	defer s.recoverFatal()
	stalled := make([]bool, len(s.disks))
	for sleep(s.done, pollInterval) {
		for i, d := range s.disks {
			problem := d.problem()
			s.setCondition(finding.DiskStalled, d.path, problem)
			if problem != "" && !stalled[i] {
				s.log.Error("disk does not respond: check the device", "data", d.path, "reason", problem)
			} else if problem == "" && stalled[i] {
				s.log.Info("disk responds again", "data", d.path)
			}
			stalled[i] = problem != ""
		}
		s.selfChecks.Poll()
		s.reportDirs()
		s.updatePeerLimits()
		for name, store := range s.certificates() {
			s.setCondition(finding.CertificateReloadFailing, "listener "+name, store.Problem())
		}
		for _, l := range s.listeners {
			if l.sasl != nil {
				s.setCondition(finding.SigningKeysFailing, "listener "+l.name, l.sasl.Problem())
			}
		}
		if logOutput != nil {
			problem := ""
			if blocked, dropped := logOutput.Blocked(); blocked >= logBlockedAfter {
				problem = fmt.Sprintf("blocked for %s, %d lines dropped", blocked.Round(time.Second), dropped)
			}
			s.setCondition(finding.LogBlocked, "standard error", problem)
		}
		s.setCondition(finding.DNSFailing, "inter-broker addresses", s.peers.DNSProblem())
		s.setCondition(finding.WrongBroker, "inter-broker addresses", s.peers.AddressProblem())
	}
}

// setCondition reports a problem, or clears the condition if problem is "".
func (s *Server) setCondition(kind *finding.Kind, subject, problem string) {
	if problem == "" {
		s.conditions.Clear(kind, subject)
	} else {
		s.conditions.Report(kind, subject, problem)
	}
}

// certificates returns the TLS files of each listener that has some, by the listener's name.
func (s *Server) certificates() map[string]*certs.Store {
	stores := map[string]*certs.Store{}
	for _, l := range s.listeners {
		if l.tls != nil {
			stores[l.name] = l.tls
		}
	}
	if s.peerListener != nil && s.peerListener.tls != nil {
		stores[event.PeerListener] = s.peerListener.tls
	}
	if s.httpTLS != nil {
		stores[config.HTTPName] = s.httpTLS
	}
	return stores
}

// ReloadCertificates reads the TLS files of every listener, and logs the outcome. A listener whose files are unusable
// keeps the previous ones, and the error names it.
func (s *Server) ReloadCertificates() error {
	stores := s.certificates()
	var errs []error
	for name, store := range stores {
		if err := store.Reload(); err != nil {
			errs = append(errs, fmt.Errorf("listener %s keeps its previous TLS files: %w", name, err))
			s.log.Warn("listener keeps its previous TLS files", "listener", name, "error", err)
		}
	}
	s.log.Info("reloaded TLS files", "listeners", len(stores)-len(errs), "failed", len(errs))
	return errors.Join(errs...)
}
