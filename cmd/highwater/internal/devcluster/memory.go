package devcluster

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/highwater-log/highwater/server/config"
)

// maxSharedMemory limits the memory budget that the brokers share, in bytes.
const maxSharedMemory = 3 << 29

// brokerEnv returns the environment of a broker: env, and its part of the shared memory budget unless the user has
// set a budget. The brokers share a quarter of the available memory, but each gets enough to start.
func (c *cluster) brokerEnv(env []string, available int64) []string {
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	file, shards := flags.String("config", "", ""), flags.Int("shards", 1, "")
	_ = flags.Parse(c.extraArgs) // the brokers report invalid flags
	if setsBudget(*file, env) {
		return env
	}
	share := min(available/4, maxSharedMemory) / int64(c.nodes)
	budget := max(share, config.MinMemory(*shards+1)) // the extra shard's worth is for the cache
	return append(slices.Clone(env), fmt.Sprintf("%s=%d", config.EnvName(config.MemoryMax), budget))
}

// setsBudget reports whether the environment or a configuration file sets the memory budget.
func setsBudget(file string, env []string) bool {
	settings, _ := config.ReadProperties(file) // the brokers report a file that is unreadable or invalid
	prefix := config.EnvName(config.MemoryMax) + "="
	return config.Lookup(settings, config.MemoryMax).Key != "" ||
		slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, prefix) })
}
