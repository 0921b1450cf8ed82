package bench

import (
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

// NewCommand returns the `bench` command.
func NewCommand() *cobra.Command {
	return cli.Group("bench", "Benchmark a broker against this machine's disk and network limits",
		newBenchEveryday(), newBenchProduce(), newBenchConsume(), newBenchE2E(), newBenchDisk(), newBenchTable(),
		newBenchEcho())
}
