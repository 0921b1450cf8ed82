package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/diagnostics/selfcheck"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/mirror"
)

// The pauses between the checks of a few local files, of other servers, and of all files of the data directories.
const (
	localCheckInterval  = 10 * time.Second
	remoteCheckInterval = time.Minute
	accessCheckInterval = time.Hour
)

// How long /syncz and `cluster status` wait for the checks, and how long `cluster status --restart` does.
const (
	healthCheckWait  = 500 * time.Millisecond
	restartCheckWait = 6 * time.Second
)

// dataDirectories is the subject of the problems that checkStoresInPlace finds.
const dataDirectories = "data directories"

// newSelfChecks returns the checks of what the broker needs for its next connection and its next start.
// loadConfig may be nil. core/log/tier checks the object store.
func (s *Server) newSelfChecks(loadConfig func() (config.Config, error)) *selfcheck.Runner {
	checks := []selfcheck.Check{
		{Kind: finding.CertificateExpired, Subject: "certificates", Run: s.checkCertificates},
		{Kind: finding.MirrorCredentialsExpired, Subject: "mirrors", Run: s.checkMirrorCredentials},
		{Kind: finding.NextStartFailing, Subject: dataDirectories, Run: s.checkStoresInPlace},
	}
	if loadConfig != nil {
		checks = append(checks, failsWith(finding.NextStartFailing, "configuration", func() error {
			return s.checkNextConfig(loadConfig)
		}))
	}
	for i := range checks {
		checks[i].Interval = localCheckInterval
	}
	addCostly := func(c selfcheck.Check, interval time.Duration) {
		c.Costly, c.Interval = true, interval
		checks = append(checks, c)
	}
	access := failsWith(finding.NextStartFailing, "file permissions", func() error {
		return errors.Unwrap(s.dirs.CheckAccess()) // The outer error has the advice for a broker that has stopped.
	})
	access.Passed = true
	addCostly(access, accessCheckInterval)
	if s.peerListener != nil && s.peerListener.tls != nil {
		addCostly(selfcheck.Check{
			Kind: finding.CertificateRejected, Subject: "other brokers", Run: s.checkPeerHandshakes,
		}, remoteCheckInterval)
	}
	for _, l := range s.listeners {
		if l.sasl != nil && slices.Contains(l.security.Mechanisms, config.OAuthBearer) {
			addCostly(s.signingKeysCheck(l), min(l.security.JWKSRefresh, remoteCheckInterval))
		}
	}
	for i, c := range checks {
		checks[i].Run = func() []selfcheck.Problem {
			defer s.recoverFatal()
			return c.Run()
		}
	}
	return selfcheck.NewRunner(s.conditions, checks)
}

// failsWith returns a check whose only problem is the error of run.
func failsWith(kind *finding.Kind, subject string, run func() error) selfcheck.Check {
	return selfcheck.Check{Kind: kind, Subject: subject, Run: func() []selfcheck.Problem {
		if err := run(); err != nil {
			return []selfcheck.Problem{{Kind: kind, Subject: subject, Detail: strings.TrimSuffix(err.Error(), ".")}}
		}
		return nil
	}}
}

// signingKeysCheck fetches a listener's keys. It returns no problem, because a client can cause a fetch too, and
// watchDependencies therefore owns the condition.
func (s *Server) signingKeysCheck(l *listener) selfcheck.Check {
	subject := "listener " + l.name
	return selfcheck.Check{Kind: finding.SigningKeysFailing, Subject: subject, Run: func() []selfcheck.Problem {
		l.sasl.FetchKeys(s.ctx)
		s.setCondition(finding.SigningKeysFailing, subject, l.sasl.Problem())
		return nil
	}}
}

// checkCertificates checks the certificates that the next handshake of each listener would use.
func (s *Server) checkCertificates() (problems []selfcheck.Problem) {
	for name, store := range s.certificates() {
		subject := "listener " + name
		store.Refresh()
		s.setCondition(finding.CertificateReloadFailing, subject, store.Problem())
		found := validityProblems(store.Validity(time.Now()), finding.CertificateExpired, subject)
		problems = append(problems, found...)
	}
	return problems
}

// checkMirrorCredentials checks the certificates and tokens of mirrors. Every broker has the same ones, so only the
// active controller reports them.
func (s *Server) checkMirrorCredentials() (problems []selfcheck.Problem) {
	for name, v := range s.mirrorValidities() {
		problems = append(problems, validityProblems(v, finding.MirrorCredentialsExpired, "mirror "+name)...)
	}
	return problems
}

func (s *Server) mirrorValidities() map[string]certs.Validity {
	validities := map[string]certs.Validity{}
	if meta := s.counters.Workers[0].Read(); meta.IsController && meta.Image != nil {
		for m := range meta.Image.Mirrors() {
			if m.State != metadata.MirrorPromoted {
				validities[m.Name] = mirror.CheckCredentials(&m.Source, time.Now())
			}
		}
	}
	return validities
}

func validityProblems(v certs.Validity, expired *finding.Kind, subject string) []selfcheck.Problem {
	switch {
	case v.Invalid != "":
		return []selfcheck.Problem{{Kind: expired, Subject: subject, Detail: v.Invalid}}
	case v.Expiring != "":
		return []selfcheck.Problem{{Kind: finding.CredentialsExpiring, Subject: subject, Detail: v.Expiring}}
	}
	return nil
}

// checkPeerHandshakes opens a new connection to each running node. Only that shows whether both sides still accept
// each other, because their truststores may differ. Other findings cover the other reasons for a failure.
func (s *Server) checkPeerHandshakes() (problems []selfcheck.Problem) {
	im := s.Image()
	if im == nil {
		return nil
	}
	// A handshake may use files that were read a moment ago, but a restart would use the present ones.
	_ = s.peerListener.tls.Reload() // watchDependencies reports a failure.
	ctx, cancel := context.WithTimeout(s.ctx, restartCheckWait/2)
	defer cancel()
	var mu sync.Mutex
	var dials sync.WaitGroup
	for b := range im.Brokers() {
		if b.Fenced || b.Node == event.NodeID(s.config.NodeID) {
			continue
		}
		dials.Go(func() {
			if err := s.tryConnect(ctx, int32(b.Node)); certs.IsRejection(err) {
				mu.Lock()
				defer mu.Unlock()
				problems = append(problems, selfcheck.Problem{
					Kind: finding.CertificateRejected, Subject: fmt.Sprint("to broker ", b.Node), Detail: err.Error(),
				})
			}
		})
	}
	dials.Wait()
	return problems
}

// checkNextConfig returns why a start with the configuration as it is now would fail, or would omit a directory.
func (s *Server) checkNextConfig(load func() (config.Config, error)) error {
	next, err := load()
	if err != nil {
		return err
	}
	if errs := CheckConfig(&next); len(errs) > 0 {
		return errs[0]
	}
	if err := s.checkChangedListeners(&next); err != nil {
		return err
	}
	listed := append(next.DataDirs(), next.MetadataDir)
	for _, store := range s.workingStores() {
		used, err := os.Stat(store.root) // checkStoresInPlace reports an error.
		isListed := slices.ContainsFunc(listed, func(path string) bool {
			info, err := os.Stat(path)
			return err == nil && os.SameFile(info, used)
		})
		if err == nil && !isListed {
			return fmt.Errorf("log.dirs no longer lists %s, which holds %s", store.root, storeDir(store.machine))
		}
	}
	return nil
}

// checkChangedListeners returns why next could not bind its listeners, or would be rejected by clients or other
// brokers. It skips what is unchanged: that works now, although the tests may fail with a slow resolver, another
// truststore, or clients that do not verify host names.
func (s *Server) checkChangedListeners(next *config.Config) error {
	if !slices.Equal(next.AllListeners(), s.config.AllListeners()) {
		if errs := CheckHost(s.ctx, next); len(errs) > 0 {
			return errs[0]
		}
	}
	for _, l := range next.Listen {
		isUnchanged := slices.ContainsFunc(s.config.Listen, func(used config.Listener) bool {
			return used.Name == l.Name && s.config.AdvertisedFor(used).Host == next.AdvertisedFor(l).Host &&
				s.config.SecurityOf(l.Name).Protocol.TLS() &&
				s.config.SecurityOf(l.Name).Keystore == next.SecurityOf(l.Name).Keystore
		})
		if isUnchanged {
			continue
		}
		if err := certs.CheckAdvertised(next, l); err != nil {
			return err
		}
	}
	if len(s.config.Quorum) == 0 || len(next.Quorum) == 0 {
		return CheckPeerCertificate(next)
	}
	_, advertised := s.config.PeerAddresses()
	_, nextAdvertised := next.PeerAddresses()
	used, planned := s.config.SecurityOf(event.PeerListener), next.SecurityOf(event.PeerListener)
	if advertised == nextAdvertised && used.Keystore == planned.Keystore && used.Truststore == planned.Truststore {
		return nil
	}
	return CheckPeerCertificate(next)
}

// workingStore is a store that accepts writes, in the data directory root.
type workingStore struct {
	root    string
	machine event.Machine
}

// workingStores returns nothing until the broker is ready. Other findings cover the stores that have failed.
func (s *Server) workingStores() (stores []workingStore) {
	if !s.isReady() {
		return nil
	}
	if !s.counters.Workers[0].Read().Metadata.ReadOnly {
		stores = append(stores, workingStore{s.dirs.Home().Root(), event.MetadataManager})
	}
	for i, w := range s.counters.Workers {
		if shard, dir := w.Read().Shard, s.dirOf(i); !shard.Store.ReadOnly && shard.Unrecoverable == "" &&
			dir.Offline == "" {
			stores = append(stores, workingStore{dir.Path, event.Machine{Role: event.RoleShard, Index: uint8(i)}})
		}
	}
	return stores
}

// checkStoresInPlace returns a problem if a path no longer leads to the store that the broker uses. Open files keep
// working after their directory has been moved, unmounted or covered by another mount.
func (s *Server) checkStoresInPlace() []selfcheck.Problem {
	for _, store := range s.workingStores() {
		registered := registeredIn(s.Image(), event.NodeID(s.config.NodeID), store.machine)
		ids, err := files.ReadStoreIDs(store.root, store.machine)
		switch {
		case errors.Is(err, fs.ErrPermission):
			return []selfcheck.Problem{{Kind: finding.NextStartFailing, Subject: dataDirectories, Detail: err.Error()}}
		case err == nil && !registered.IsZero() && !slices.Contains(ids, registered):
			detail := filepath.Join(store.root, storeDir(store.machine)) +
				" no longer holds the store that this broker is using"
			return []selfcheck.Problem{{Kind: finding.StoreMissing, Subject: dataDirectories, Detail: detail}}
		}
	}
	return nil
}

// checkDependencies returns a failed check for each condition that holds up a rollout.
func (s *Server) checkDependencies() (checks []health.Check) {
	for _, c := range s.describeHealth(s.ctx, false, true).Conditions {
		if finding.Lookup(c.Kind).Blocks >= finding.BlocksRollout {
			check := health.Failed(c.Kind, c.Subject+": "+c.Detail)
			if c.Kind == finding.NextStartFailing.ID { // It quotes the configuration, and the paths of partitions.
				check.Public = "'highwater cluster status' gives the reason"
			}
			checks = append(checks, check)
		}
	}
	if len(checks) == 0 {
		return []health.Check{health.Passed("dependencies")}
	}
	return checks
}

// answerHealth implements diagnostics.Sources.Health.
func (s *Server) answerHealth(ctx context.Context, subject diagnostics.Subject) diagnostics.Health {
	beforeRestart := subject == diagnostics.SubjectRestart
	return s.describeHealth(ctx, beforeRestart, beforeRestart)
}

// describeHealth repeats the checks and returns the conditions. With needsResults, a check that has not finished
// counts as a condition too.
func (s *Server) describeHealth(ctx context.Context, beforeRestart, needsResults bool) diagnostics.Health {
	wait := healthCheckWait
	if beforeRestart {
		wait = restartCheckWait
	}
	unfinished := s.selfChecks.Refresh(ctx, beforeRestart, wait)
	h := diagnostics.Health{Now: time.Now(), Conditions: api.DescribeConditions(s.conditions)}
	if !needsResults {
		return h
	}
	for _, p := range unfinished {
		h.Conditions = append(h.Conditions, event.Condition{
			Kind: p.Kind.ID, Remedy: "Repeat the check.", Subject: p.Subject, Detail: p.Detail,
			SinceMs: h.Now.UnixMilli(),
		})
	}
	return h
}
