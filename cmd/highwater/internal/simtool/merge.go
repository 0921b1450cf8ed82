package simtool

import (
	"cmp"
	"errors"
	"fmt"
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
a seed failed (exit code 11), if a shard is missing or was interrupted (1), or if a file is damaged,
repeated or from a different sweep (2).`,
		Example: `  highwater sim merge results/*.json --junit sweep.xml --report sweep.md`,
		RunE: func(cmd *cobra.Command, names []string) error {
			shards, err := readShards(names)
			if err != nil {
				return err
			}
			total := newSweepReport(shards[0].Commit, shards[0].Profile, shards[0].SeedList, sweep.Shard{})
			total.Command = shards[0].Command
			if score != "" {
				total.Mutation, err = readScore(score, total.Commit)
				if err != nil {
					return err
				}
			}
			var incomplete error
			for _, s := range shards {
				total.addTotals(s)
				total.Stopped = cmp.Or(total.Stopped, s.Stopped)
				incomplete = errors.Join(incomplete, s.incomplete())
				for _, f := range s.Failures {
					total.addFailure(f)
				}
			}
			if incomplete != nil {
				total.Stopped = stoppedBySignal
			}
			if total.Failed > 0 {
				err = total.verdict()
			}
			return errors.Join(err, incomplete, flags.emit(cmd, total, shards...))
		},
	}
	flags.addFlags(cmd)
	cmd.Flags().StringVar(&score, "mutation", "", "include the mutation score in this `FILE`, from make mutation-score")
	return cmd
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

// readShards reads one result for each shard of a sweep, and returns them in shard order.
func readShards(names []string) ([]*sweepReport, error) {
	if len(names) == 0 {
		return nil, cli.Usagef("sim merge needs the files that `sim sweep --results` wrote")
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
	var missing []string
	for i, r := range shards {
		if r == nil {
			missing = append(missing, fmt.Sprintf("%d/%d", i+1, len(shards)))
		}
	}
	if missing != nil {
		return nil, fmt.Errorf("missing results of shard %s: run each one and pass its file",
			strings.Join(missing, ", "))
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
	case !slices.Contains([]string{"", stoppedByTime, stoppedByFailures, stoppedBySignal}, r.Stopped),
		r.Stopped == stoppedByFailures && r.Failed == 0:
		return nil, cli.Usagef("%s is damaged: a sweep with %d failures cannot have stopped=%q",
			name, r.Failed, r.Stopped)
	case r.Failed != len(r.Failures), uint64(r.Seeds) > planned, uint64(r.Seeds) < planned && r.Stopped == "":
		return nil, cli.Usagef("%s is damaged: it counts %d of %d seeds and %d failures, and lists %d failures",
			name, r.Seeds, planned, r.Failed, len(r.Failures))
	}
	return r, nil
}
