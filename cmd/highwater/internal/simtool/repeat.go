package simtool

import (
	"strings"

	"github.com/highwater-log/highwater/sim/sweep"
)

// maxListedSeeds limits the seeds that a command lists one by one.
const maxListedSeeds = 200

// repeatCommands returns the commands that run exactly the seeds that have run, in one shard or in all shards of a
// sweep. Each shard has run its first ones. If they have got about equally far, one command is enough.
func repeatCommands(shards ...*sweepReport) []string {
	first, commands := shards[0], []string{}
	command := func(seeds sweep.List, flags string) string {
		if first.noCold {
			flags += " --no-cold"
		}
		return strings.Replace(first.Command, "--seeds "+first.SeedList.String(), "--seeds "+seeds.String(), 1) + flags
	}
	fewest, most := first.Seeds, 0
	for _, s := range shards {
		fewest, most = min(fewest, s.Seeds), max(most, s.Seeds)
	}
	if fewest > 0 && len(shards) >= int(first.Shard.Count) && (most-fewest)*len(shards) <= maxListedSeeds {
		last, _ := first.SeedList.At(sweep.Shard{}, uint64(fewest*len(shards)-1))
		seeds := first.SeedList.Through(last)
		for index := fewest; index < most; index++ {
			for _, s := range shards {
				if seed, _ := s.SeedList.At(s.Shard, uint64(index)); index < s.Seeds {
					seeds = append(seeds, sweep.Range{From: seed, To: seed})
				}
			}
		}
		return []string{command(seeds, "")}
	}
	for _, s := range shards {
		if s.Seeds > 0 {
			last, _ := s.SeedList.At(s.Shard, uint64(s.Seeds-1))
			commands = append(commands, command(s.SeedList.Through(last), " --shard "+s.Shard.String()))
		}
	}
	return commands
}
