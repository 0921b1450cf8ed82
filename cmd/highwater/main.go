package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/acltool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/bench"
	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/configtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/devcluster"
	"github.com/highwater-log/highwater/cmd/highwater/internal/dlqtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/grouptool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/logtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/mirrortool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/quotatool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/records"
	"github.com/highwater-log/highwater/cmd/highwater/internal/schematool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/storagetool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/tiertool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/txntool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/usertool"
)

func main() { os.Exit(run(os.Args[1:])) }

// run runs one command line and returns its exit code.
func run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // restore default handling, so that a second signal kills the process
	root := newRoot()
	root.SetArgs(args)
	return cli.ReportError(root.ErrOrStderr(), root.ExecuteContext(ctx))
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "highwater",
		Short: "A replicated, partitioned log that speaks the Kafka protocol",
		Long: `Highwater is a partitioned, append-only log that speaks the Kafka protocol. It acknowledges records
only once they are on disk, and its storage and replication code is tested in a deterministic
simulator.`,
		Example: `  highwater serve                                    # run one broker on 127.0.0.1:9092
  echo hello | highwater produce greetings           # append a line
  highwater consume greetings                        # read the topic up to its end`,
		Version:       cli.ReadBuild().String(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	cli.OnlySubcommands(root)
	root.SetFlagErrorFunc(cli.FlagError)
	root.AddCommand(
		newServe(), newCluster(), newTopic(), configtool.New(), newVersion(),
		schematool.NewCommand(),
		records.NewProduceCommand(), records.NewConsumeCommand(), txntool.NewCommand(), grouptool.NewCommand(),
		storagetool.NewCommand(), mirrortool.NewCommand(), tiertool.NewCommand(),
		bench.NewCommand(), logtool.NewCommand(), devcluster.NewCommand(), dlqtool.NewCommand(),
		usertool.NewCommand(), acltool.NewCommand(), quotatool.NewCommand(),
		simtool.NewCommand(), simtool.NewCheckCommand(),
	)
	return root
}
