package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/admincmd"
	"github.com/highwater-log/highwater/cmd/highwater/internal/bench"
	"github.com/highwater-log/highwater/cmd/highwater/internal/canary"
	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/configtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/debugtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/devcluster"
	"github.com/highwater-log/highwater/cmd/highwater/internal/logtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/profilecmd"
	"github.com/highwater-log/highwater/cmd/highwater/internal/records"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simtool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/storagetool"
	"github.com/highwater-log/highwater/cmd/highwater/internal/verifycmd"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/buildinfo"
)

// The kernel gives a signal to the main thread even if that is asleep on a hung file system, and the signal then waits
// with it. So the main thread runs nothing else.
func init() { runtime.LockOSThread() }

func main() {
	abortOnCrash()
	go func() { os.Exit(run(os.Args[1:])) }()
	select {}
}

// abortOnCrash makes a panic or a fatal error of the runtime end the process with SIGABRT. Go would otherwise exit with
// 2, which a script would take for cli.ExitUsage.
func abortOnCrash() {
	debug.SetTraceback("crash")
	// A core dump holds records and secrets, and delays the restart, so the operator has to ask for one.
	if os.Getenv("GOTRACEBACK") != "crash" {
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) // The inherited limit then applies.
	}
}

// run runs one command line and returns its exit code.
func run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // restore default handling, so that a second signal kills the process
	root := newRoot()
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	code := cli.ReportError(root.ErrOrStderr(), err)
	if stderr, ok := root.ErrOrStderr().(*blocking.Writer); ok {
		stderr.Flush(outputTimeout)
	}
	return code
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
		Version:       buildinfo.Read().String(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	cli.OnlySubcommands(root)
	root.SetFlagErrorFunc(cli.FlagError)
	root.AddCommand(admincmd.Commands()...)
	root.AddCommand(
		newServe(), newVersion(), profilecmd.NewCommand(), configtool.New(), storagetool.NewCommand(),
		records.NewProduceCommand(), records.NewConsumeCommand(),
		bench.NewCommand(), logtool.NewCommand(), devcluster.NewCommand(),
		canary.NewCommand(), debugtool.NewCommand(), debugtool.NewDoctorCommand(),
		simtool.NewCommand(), simtool.NewCheckCommand(), verifycmd.NewCommand(),
	)
	cli.AddProfiles(root)
	cli.ExplainFailures(root)
	return root
}
