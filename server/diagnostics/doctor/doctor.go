package doctor

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
)

// Verdict is the outcome of a check. The values are stable, because scripts depend on them.
type Verdict string

// Verdicts.
const (
	OK      Verdict = "ok"
	Warning Verdict = "warning" // a broker works, but with less speed, capacity or certainty
	Failure Verdict = "failure" // a broker would not start, or could lose acknowledged records
	Skipped Verdict = "skipped" // an earlier check has failed
)

// Result is the outcome of one check.
type Result struct {
	Check   string  `json:"check"`             // a stable ID, such as "flush-latency"
	Subject string  `json:"subject,omitempty"` // the data directory, if the check concerns one
	Verdict Verdict `json:"verdict"`
	Detail  string  `json:"detail"`
	Remedy  string  `json:"remedy,omitempty"` // set for a warning and for a failure
}

func passed(format string, args ...any) Result {
	return Result{Verdict: OK, Detail: fmt.Sprintf(format, args...)}
}

func problem(verdict Verdict, remedy, format string, args ...any) Result {
	return Result{Verdict: verdict, Detail: fmt.Sprintf(format, args...), Remedy: remedy}
}

// check is a probe and the ID of its result.
type check struct {
	id    string
	probe func() Result
	// essential means that the following checks of the same subject cannot run after a failure of this one.
	essential bool
}

// Run checks the host for a broker with configuration c. Each probe has timeout to finish. One that hangs is reported
// as a failure and left running. Run returns early only if ctx ends.
func Run(ctx context.Context, c *config.Config, timeout time.Duration) (results []Result) {
	paths := dataDirs(c)
	for _, path := range paths {
		d := &directory{path: path, config: c}
		results = append(results, runChecks(ctx, path, d.checks(timeout), timeout)...)
	}
	checks := hostChecks(c, paths)
	for _, l := range c.Listen {
		if c.SecurityOf(l.Name).Protocol.TLS() && !c.AdvertisedFor(l).IsWildcard() {
			checks = append(checks, check{id: "certificate", probe: func() Result { return checkCertificate(c, l) }})
		}
	}
	if c.Value(metadata.RemoteURL) != "" {
		// The store's own deadline comes first, so that its error is reported.
		checks = append(checks, check{id: "object-store", probe: func() Result {
			return checkObjectStore(ctx, c, timeout*3/4)
		}})
	}
	for _, one := range checks {
		results = append(results, runChecks(ctx, "", []check{one}, timeout)...)
	}
	return results
}

// checkCertificate compares the certificate of a client listener with the host that it advertises.
func checkCertificate(c *config.Config, l config.Listener) Result {
	_, err := certs.Open(c.SecurityOf(l.Name), event.NoNode, slog.New(slog.DiscardHandler))
	if err != nil {
		return problem(Failure, "Correct the listener's TLS files.", "listener %s: %v", l.Name, err)
	}
	if err := certs.CheckAdvertised(c, l); err != nil {
		return problem(Warning, "Do that before the next start, unless no client verifies host names.", "%v", err)
	}
	return passed("the certificate of listener %s is valid for %s", l.Name, c.AdvertisedFor(l).Host)
}

// FileSystems runs only the check "file-system", for each data directory. It writes nothing.
func FileSystems(ctx context.Context, c *config.Config, timeout time.Duration) (results []Result) {
	for _, path := range dataDirs(c) {
		probe := func() Result {
			resolved, err := filepath.Abs(path)
			if err == nil {
				resolved, err = filepath.EvalSymlinks(resolved)
			}
			if err != nil {
				return problem(Warning, deviceRemedy, "the file system is unknown: %v", err)
			}
			return (&directory{existing: resolved}).checkFileSystem()
		}
		results = append(results, runChecks(ctx, path, []check{{id: "file-system", probe: probe}}, timeout)...)
	}
	return results
}

// runChecks runs the checks of one subject in order. After a timeout it skips the rest, which would hang too.
func runChecks(ctx context.Context, subject string, checks []check, timeout time.Duration) (results []Result) {
	blocker := ""
	for _, c := range checks {
		r := Result{Verdict: Skipped, Detail: "the check " + blocker + " has failed"}
		if blocker == "" {
			done := make(chan Result, 1)
			go func() { done <- c.probe() }()
			select {
			case r = <-done:
				if c.essential && r.Verdict == Failure {
					blocker = c.id
				}
			case <-time.After(timeout):
				blocker = c.id
				r = problem(Failure, "Look for a hung device or file system in the kernel log, or raise --timeout.",
					"no result within %s", timeout)
			case <-ctx.Done():
				return results
			}
		}
		r.Check, r.Subject = c.id, subject
		results = append(results, r)
	}
	return results
}

// dataDirs returns the data directories, and that of the metadata log if it is another.
func dataDirs(c *config.Config) []string {
	paths := c.DataDirs()
	if c.MetadataDir != "" && !slices.Contains(paths, c.MetadataDir) {
		paths = append(paths, c.MetadataDir)
	}
	return paths
}
