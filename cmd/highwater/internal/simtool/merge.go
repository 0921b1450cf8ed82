package simtool

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/sweep"
)

func newSimMerge() *cobra.Command {
	var flags resultFlags
	var score string
	cmd := &cobra.Command{
		Use:   "merge RESULTS...",
		Short: "Combine the results of a sharded sweep",
		Long: `Combine the JSON results of all shards of one sweep, and group their failures. The command fails if
a seed failed (exit code 11), if a shard is missing, was interrupted or ran fewer than its
--min-seeds (1), or if a file is damaged, repeated or from a different sweep (2). If a shard is
missing, the output has the results of the others and is marked as incomplete. An empty file, which
a killed sweep leaves, is a missing shard.`,
		Example: `  highwater sim merge results/*.json --junit sweep.xml --report sweep.md`,
		RunE:    func(cmd *cobra.Command, names []string) error { return mergeResults(cmd, &flags, names, score) },
	}
	flags.addFlags(cmd)
	cmd.Flags().StringVar(&score, "mutation", "", "include the mutation score in this `FILE`, from make mutation-score")
	return cmd
}

// mergeResults combines the named result files and the mutation score in the file score, which may be "".
func mergeResults(cmd *cobra.Command, flags *resultFlags, names []string, score string) error {
	if err := flags.files.check(); err != nil {
		return err
	}
	notInputs := flags.files.without(func(output os.FileInfo) bool {
		return slices.ContainsFunc(append([]string{score}, names...), func(name string) bool {
			input, err := os.Stat(name)
			return err == nil && os.SameFile(input, output)
		})
	})
	if err := notInputs.clear(); err != nil {
		return err
	}
	shards, err := readShards(names)
	if err != nil {
		return err
	}
	total, incomplete := sumShards(shards)
	if score != "" {
		total.Mutation, err = readScore(score, total.Commit)
		if err != nil {
			return err
		}
	}
	files := flags.files
	if incomplete != nil && files != notInputs {
		// The user needs the inputs again to repeat the merge.
		files = notInputs
		cli.Linef(cmd.ErrOrStderr(), "warning: the result is incomplete, so it does not replace an input file")
	}
	if total.Failed > 0 || incomplete == nil {
		err = total.verdict()
	}
	return errors.Join(err, incomplete, flags.print(cmd, total), files.write(total, shards...))
}

// sumShards returns the total of the shards, and an error that names each incomplete one.
func sumShards(shards []*sweepReport) (total *sweepReport, incomplete error) {
	total = newSweepReport(shards[0].Commit, shards[0].Profile, shards[0].SeedList, sweep.Shard{})
	total.Command, total.Strict = shards[0].Command, shards[0].Strict
	total.shards, total.Repeat = len(shards), repeatCommands(shards...)
	interrupted := false
	for _, s := range shards {
		total.MinSeeds += s.MinSeeds
		total.short = errors.Join(total.short, s.tooFewSeeds())
		interrupted = interrupted || s.incomplete() != nil && s.tooFewSeeds() == nil
		total.addTotals(s)
		total.Stopped = cmp.Or(total.Stopped, s.Stopped)
		incomplete = errors.Join(incomplete, s.incomplete())
		for _, f := range s.Failures {
			total.addFailure(f)
		}
	}
	if slices.ContainsFunc(shards, func(s *sweepReport) bool { return s.Stopped == stoppedMissing }) {
		total.Stopped = stoppedMissing
	} else if interrupted {
		total.Stopped = stoppedByInterrupt
	}
	total.Gaps = len(shards) > 1 && total.Stopped != ""
	return total, incomplete
}

// readScore reads a mutation score, which must be of the given commit.
func readScore(name, commit string) (*mutation.Score, error) {
	score := &mutation.Score{}
	if err := readJSON(name, score); err != nil {
		return nil, err
	}
	if score.Commit != commit {
		return nil, cli.Usagef("%s is the mutation score of commit %q, but the sweep is of %q: measure it again",
			name, score.Commit, commit)
	}
	return score, nil
}

// readShards reads one result for each shard of a sweep, and returns them in shard order. A shard without a file
// gets a result with no seeds that is marked stoppedMissing.
func readShards(names []string) ([]*sweepReport, error) {
	if len(names) == 0 {
		return nil, cli.Usagef("sim merge needs the files that `sim sweep --results` wrote")
	}
	// A sweep that is killed before its last seed leaves an empty file.
	var empty []string
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		info, err := os.Stat(name)
		if err != nil || !info.Mode().IsRegular() || info.Size() > 0 {
			return false
		}
		empty = append(empty, name)
		return true
	})
	if len(names) == 0 {
		return nil, fmt.Errorf("every results file is empty (%s): run the shards again", strings.Join(empty, ", "))
	}
	var first *sweepReport
	var shards []*sweepReport
	for _, name := range names {
		r, err := readShard(name)
		if err != nil {
			return nil, err
		}
		if first == nil {
			first, shards = r, make([]*sweepReport, r.Shard.Count)
		}
		if r.Commit != first.Commit || r.Profile != first.Profile || !slices.Equal(r.SeedList, first.SeedList) ||
			r.Shard.Count != first.Shard.Count {
			return nil, cli.Usagef("%s (%s) is not from the same sweep as %s (%s)",
				name, r.describe(), names[0], first.describe())
		}
		if r.Command != first.Command {
			return nil, cli.Usagef("%s (%s) was run with other flags than %s (%s)",
				name, r.Command, names[0], first.Command)
		}
		if shards[r.Shard.Index-1] != nil {
			return nil, cli.Usagef("%s repeats shard %s: pass one file per shard", name, r.Shard)
		}
		shards[r.Shard.Index-1] = r
	}
	if missing := len(shards) - len(names); len(empty) > missing {
		return nil, cli.Usagef("%d shards are missing, but %d files are empty (%s): pass one file per shard",
			missing, len(empty), strings.Join(empty, ", "))
	}
	for i := range shards {
		if shards[i] == nil {
			shards[i] = &sweepReport{
				Commit: first.Commit, Command: first.Command, Profile: first.Profile, SeedList: first.SeedList,
				Shard: sweep.Shard{Index: uint16(i + 1), Count: first.Shard.Count}, Stopped: stoppedMissing,
				Strict: first.Strict,
			}
		}
	}
	return shards, nil
}

func readShard(name string) (*sweepReport, error) {
	r := &sweepReport{}
	if err := readJSON(name, r); err != nil {
		return nil, err
	}
	switch planned := r.SeedList.Len(r.Shard); {
	case r.Shard.Count == 0 || r.SeedList == nil:
		return nil, cli.Usagef("%s is not the result of a sweep: it has no shard or seed_list", name)
	case r.Stopped == stoppedMissing:
		return nil, cli.Usagef("%s is the result of a merge with missing shards: pass the files of the shards", name)
	case r.Gaps:
		return nil, cli.Usagef("%s is the result of a merge of shards that stopped early: pass their files", name)
	case !slices.Contains([]string{"", stoppedByTime, stoppedByFailures, stoppedByInterrupt}, r.Stopped),
		r.Stopped == stoppedByFailures && r.Failed == 0:
		return nil, cli.Usagef("%s is damaged: a sweep with %d failures cannot have stopped=%q",
			name, r.Failed, r.Stopped)
	case r.Failed != len(r.Failures), uint64(r.Seeds) > planned, uint64(r.Seeds) < planned && r.Stopped == "":
		return nil, cli.Usagef("%s is damaged: it counts %d of %d seeds and %d failures, and lists %d failures",
			name, r.Seeds, planned, r.Failed, len(r.Failures))
	}
	return r, nil
}
