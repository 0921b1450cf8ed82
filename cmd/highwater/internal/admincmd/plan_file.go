package admincmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/disks"
	"github.com/highwater-log/highwater/server/admin/rebalance"
	"github.com/highwater-log/highwater/server/textfile"
)

// maxPlanBytes limits the file of --plan.
const maxPlanBytes = 64 << 20

// planFile is the format of kafka-reassign-partitions, with the fields that `cluster rebalance` adds.
type planFile struct {
	rebalance.Plan
	Version int `json:"version" required:"true"`
	Entries []struct {
		rebalance.Move
		LogDirs []string `json:"log_dirs"` // one for each replica
	} `json:"partitions" required:"true"`
}

// readPlan reads the file of --plan. It contacts the cluster only if the plan names directories.
func readPlan(ctx context.Context, c *cli.Client, name string) (*rebalance.Plan, error) {
	text, err := textfile.Read(name, maxPlanBytes)
	if err != nil {
		return nil, cli.Usagef("--plan: %w", err)
	}
	plan, dirs, err := parsePlan(text)
	if err != nil {
		return nil, cli.Usagef("--plan %s: %w", name, err)
	}
	if len(dirs) > 0 {
		err = c.Do(ctx, func(ctx context.Context, cl *kgo.Client) error { return checkLogDirs(ctx, cl, dirs) })
	}
	return plan, err
}

// namedDir is the directory that a plan names for a broker's replica of a partition.
type namedDir struct{ partition, path string }

func parsePlan(text []byte) (*rebalance.Plan, map[int32][]namedDir, error) {
	var file planFile
	if err := textfile.UnmarshalJSON(text, &file); err != nil {
		return nil, nil, err
	}
	if file.Version != 1 {
		return nil, nil, fmt.Errorf("the plan has version %d, not 1", file.Version)
	}
	plan, dirs, seen := &file.Plan, map[int32][]namedDir{}, map[string]bool{}
	plan.Version, plan.Moves = 1, []rebalance.Move{}
	for _, e := range file.Entries {
		name := e.String()
		if len(e.Replicas) == 0 || seen[name] {
			return nil, nil, fmt.Errorf("partition %s must appear once, with at least one replica", name)
		}
		if e.LogDirs != nil && len(e.LogDirs) != len(e.Replicas) {
			return nil, nil, fmt.Errorf("partition %s must have as many log_dirs as replicas", name)
		}
		seen[name], plan.Moves = true, append(plan.Moves, e.Move)
		for i, dir := range e.LogDirs {
			if dir != "any" {
				dirs[e.Replicas[i]] = append(dirs[e.Replicas[i]], namedDir{name, filepath.Clean(dir)})
			}
		}
	}
	return plan, dirs, nil
}

// checkLogDirs fails unless each replica is in its directory already, because a reassignment cannot choose one.
func checkLogDirs(ctx context.Context, cl *kgo.Client, dirs map[int32][]namedDir) error {
	for broker, wanted := range dirs {
		shards, err := disks.Read(ctx, cl, broker)
		if err != nil {
			return fmt.Errorf("check the plan's log_dirs on broker %d: %w", broker, err)
		}
		present := map[string]string{}
		for _, s := range shards {
			for _, r := range s.Replicas {
				present[r.String()] = s.Path
			}
		}
		for _, d := range wanted {
			if shard := present[d.partition]; shard == "" || d.path != shard && d.path != filepath.Dir(shard) {
				return cli.Usagef("--plan: log_dirs puts %s in %q of broker %d, but a reassignment cannot choose the "+
					"directory: write \"any\" there, and see highwater cluster log-dirs", d.partition, d.path, broker)
			}
		}
	}
	return nil
}
