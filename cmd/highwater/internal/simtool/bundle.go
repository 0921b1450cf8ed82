package simtool

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	quoting "github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/shrink"
	"github.com/highwater-log/highwater/sim/timeline"
	"github.com/highwater-log/highwater/sim/world"
)

// The files of a bundle. The history and the timelines are those of the shrunk plan.
const (
	manifestFile = "failure.json"
	replayFile   = "replay.txt"
	originalPlan = "original.plan"
	shrunkPlan   = "shrunk.plan"
	historyFile  = "history.ndjson"
	timelineText = "timeline.txt"
	timelinePage = "timeline.html"
	stacksFile   = "stacks.txt" // only if the run ended its process
)

var bundleFiles = []string{replayFile, originalPlan, shrunkPlan, historyFile, timelineText, timelinePage}

// manifest describes a bundle. It is written last, so a bundle that has one is complete.
type manifest struct {
	failure
	Commit      string            `json:"commit"`
	Shrink      shrink.Stats      `json:"shrink"`
	ShrinkError string            `json:"shrink_error,omitempty"` // if set, the shrunk plan is the original
	Files       map[string]string `json:"sha256"`

	// The limits under which the shrunk plan failed. A limit of 0 stands for the default.
	CPULimit    time.Duration `json:"cpu_limit_ns"`
	MemoryLimit uint64        `json:"memory_limit_bytes"`
}

// writeBundle shrinks p, which gave failure f, and writes everything needed to debug it to dir.
func writeBundle(ctx context.Context, via *runner, dir string, f *failure, p *fault.Plan, budget shrinkBudget) error {
	in := func(name string) string { return filepath.Join(dir, name) }
	p.Verdict = &fault.Verdict{
		Verdict: world.VerdictFail, Checker: f.Checker, Text: f.Text, Event: f.Event, Digest: f.Digest,
	}
	// The directory may hold an earlier bundle of this seed.
	if err := errors.Join(os.RemoveAll(in(manifestFile)), os.RemoveAll(in(stacksFile))); err != nil {
		return err
	}
	if err := writePlan(in(originalPlan), p); err != nil {
		return err
	}
	shrinker := via.forShrinking(p)
	small, stats, err := shrinker.shrink(ctx, p, budget)
	if err == nil { // Otherwise the bundle keeps the original plan, and so its limits.
		via = shrinker
	}
	m := manifest{
		failure: *f, Commit: p.Header.Commit, Shrink: stats, Files: map[string]string{},
		CPULimit: via.limits.CPU, MemoryLimit: via.limits.Memory,
	}
	if err != nil {
		small, m.ShrinkError = p, err.Error()
	}
	r, err := via.run(job{Plan: small, History: true, Timeline: true})
	if err != nil {
		return err
	}
	t := r.Timeline
	if t == nil {
		t = timeline.Empty(timelineRun(small, r.Result))
	}
	if r.stacks != "" {
		if err := os.WriteFile(in(stacksFile), []byte(r.stacks), 0o644); err != nil {
			return err
		}
	}
	world.SortHistory(r.History)
	replay := fmt.Sprintf("# The original run, with a build of %s:\n%s\n# The shrunk run:\nhighwater sim replay %s%s\n",
		m.Commit, f.Replay, shrunkPlan, via.arguments())
	if stats.Unfinished {
		replay += unfinishedNote(stats, shrunkPlan+via.arguments()) + "\n"
		f.Continue = "highwater sim shrink --for 10m " + quoting.Shell(in(shrunkPlan)) + via.arguments()
	}
	err = errors.Join(
		os.WriteFile(in(replayFile), []byte(replay), 0o644),
		writePlan(in(shrunkPlan), small),
		writeFile(in(historyFile), func(f *os.File) error { return history.Write(f, r.History) }),
		os.WriteFile(in(timelineText), []byte(t.Summary(timelineLines)), 0o644),
		writeFile(in(timelinePage), func(f *os.File) error { return t.WriteHTML(f) }),
	)
	if err != nil {
		return err
	}
	for _, name := range bundleFiles {
		m.Files[name], err = checksum(in(name), sha256.New())
		if err != nil {
			return err
		}
	}
	return writeJSON(in(manifestFile), m)
}

// verifyBundle returns the manifest of a bundle, or a usage error if a file is missing or has changed.
func verifyBundle(dir string) (*manifest, error) {
	m := &manifest{}
	if err := readJSON(filepath.Join(dir, manifestFile), m); err != nil {
		return nil, cli.Usagef("%s is not a complete bundle: %w", dir, err)
	}
	if err := m.verify(dir); err != nil {
		return nil, cli.Usagef("bundle %s is damaged: %w; download it again, or pass one of its plan files", dir, err)
	}
	return m, nil
}

func (m *manifest) verify(dir string) error {
	if m.CPULimit < 0 {
		return fmt.Errorf("%s has the negative CPU limit %s", manifestFile, m.CPULimit)
	}
	for _, name := range bundleFiles {
		sum, err := checksum(filepath.Join(dir, name), sha256.New())
		if err != nil {
			return err
		}
		if sum != m.Files[name] {
			return fmt.Errorf("%s has SHA-256 %.12s, but %s lists %.12q", name, sum, manifestFile, m.Files[name])
		}
	}
	return nil
}

func checksum(name string, h hash.Hash) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), errors.Join(err, f.Close())
}
