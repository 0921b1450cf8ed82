package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/sim/mutation"
)

// options holds the flags.
type options struct {
	files, seeds, key, results string
	sample, jobs               int
	budget                     time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.files, "files", "^core/", "regular expression for the files of core/ to mutate")
	flag.IntVar(&o.sample, "sample", 100, "number of mutants to test")
	flag.StringVar(&o.key, "key", "1", "text that determines the sample")
	flag.StringVar(&o.seeds, "seeds", "1-400", "seeds of the default profile to run against each mutant")
	flag.IntVar(&o.jobs, "jobs", 0, "number of simulations to run in parallel (default: one per core)")
	flag.DurationVar(&o.budget, "for", 0, "start no mutant after this long (default: no limit)")
	flag.StringVar(&o.results, "results", "out/mutation.json", "file for the results, which a later run continues")
	flag.Parse()
	if flag.NArg() > 0 || o.sample < 1 || o.jobs < 0 || o.budget < 0 {
		progressf("mutate takes no arguments, and -sample, -jobs and -for must be positive")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.run(ctx)
	stop()
	if err != nil {
		progressf("mutate: %v", err)
		os.Exit(1)
	}
}

// progressf writes a line to standard error.
func progressf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func (o *options) run(ctx context.Context) error {
	began := time.Now()
	edits, err := listEdits(ctx, o.files)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "highwater-mutate-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // best effort
	progressf("%d possible mutants; sweeping seeds %s without one", len(edits), o.seeds)
	t, err := newTester(ctx, dir, o.seeds, o.jobs)
	if err != nil {
		return err
	}
	score := &mutation.Score{
		Commit: t.baseline.Commit, Seeds: t.baseline.SeedList, Candidates: len(edits),
		Command: fmt.Sprintf("go run ./cmd/mutate -files '%s' -sample %d -key '%s' -seeds %s",
			o.files, o.sample, o.key, t.baseline.SeedList),
	}
	done, err := readTrials(o.results, score)
	if err != nil {
		return err
	}
	for i, edit := range sample(edits, o.key, o.sample) {
		trial, ok := done[edit]
		if !ok && o.budget > 0 && time.Since(began) > o.budget {
			progressf("stopped after %s: run the command again to continue", o.budget)
			break
		}
		if !ok {
			trial, err = t.test(ctx, edit)
			if err != nil {
				return fmt.Errorf("%s: %w", edit, err)
			}
		}
		score.Trials = append(score.Trials, trial)
		progressf("%d/%d %s after %d seeds: %s", i+1, o.sample,
			strings.TrimSpace(string(trial.Status)+" "+trial.Checker), trial.Seeds, edit)
		if !ok {
			if err := writeScore(o.results, score); err != nil {
				return err
			}
		}
	}
	progressf("%s", score)
	return writeScore(o.results, score)
}

// notMutated matches the packages of core/ that serve only to test or to check the others.
var notMutated = regexp.MustCompile(`^core/(coretest|invariant|mutant)/`)

// listEdits returns the mutants of the files of core/ that are in the binary and match a regular expression.
func listEdits(ctx context.Context, pattern string) (edits []mutation.Edit, err error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-files: %w", err)
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	list := exec.CommandContext(ctx, "go", "list", "-deps", "-f", `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`,
		binaryPackage)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the source files, which works only in the root of the repository: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		file := strings.TrimPrefix(strings.TrimSpace(line), root+"/")
		if !strings.HasPrefix(file, "core/") || notMutated.MatchString(file) || !wanted.MatchString(file) {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		more, err := mutation.Edits(file, source)
		if err != nil {
			return nil, err
		}
		edits = append(edits, more...)
	}
	if len(edits) == 0 {
		return nil, fmt.Errorf("-files %q matches nothing to mutate: use a path such as ^core/shard/", pattern)
	}
	return edits, nil
}

// sample returns up to n edits, chosen uniformly by key. A larger sample starts with the smaller one.
func sample(edits []mutation.Edit, key string, n int) []mutation.Edit {
	hashes := map[mutation.Edit][sha256.Size]byte{}
	for _, e := range edits {
		hashes[e] = sha256.Sum256(fmt.Appendf(nil, "%q %#v", key, e))
	}
	return slices.SortedFunc(slices.Values(edits), func(a, b mutation.Edit) int {
		x, y := hashes[a], hashes[b]
		return bytes.Compare(x[:], y[:])
	})[:min(n, len(edits))]
}

// readTrials returns the trials in a results file, if it exists and has the build and the seeds of current.
func readTrials(name string, current *mutation.Score) (map[mutation.Edit]mutation.Trial, error) {
	trials := map[mutation.Edit]mutation.Trial{}
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return trials, nil
	}
	var old mutation.Score
	if err == nil {
		err = json.Unmarshal(data, &old)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; remove it or choose another -results", name, err)
	}
	if old.Commit != current.Commit || old.Seeds != current.Seeds {
		progressf("starting again: %s is of commit %s and seeds %s", name, old.Commit, old.Seeds)
		return trials, nil
	}
	for _, t := range old.Trials {
		trials[t.Edit] = t
	}
	return trials, nil
}

// writeScore replaces the results file atomically.
func writeScore(name string, score *mutation.Score) error {
	data, err := json.MarshalIndent(score, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(name+".new", append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}
