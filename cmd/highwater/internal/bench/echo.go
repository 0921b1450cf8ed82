package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// echoReply is the approximate size of a Produce response, in bytes.
const echoReply = 64

// newBenchEcho returns the hidden command that measureRoundTrip runs as its peer process.
func newBenchEcho() *cobra.Command {
	return &cobra.Command{
		Use:     "echo BYTES",
		Short:   "Reply to each message of BYTES bytes, for round-trip measurements",
		Example: `  highwater bench echo 1024`,
		Hidden:  true,
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			size, err := strconv.Atoi(args[0])
			if err != nil || size < 1 {
				return cli.Usagef("%q is not a positive number of bytes", args[0])
			}
			return echo(cmd.Context(), cmd.OutOrStdout(), size)
		},
	}
}

func echo(ctx context.Context, w io.Writer, size int) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() }) // unblocks Accept
	defer stop()
	cli.Linef(w, "listening on %s, for one connection", listener.Addr())
	c, err := listener.Accept()
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	stopConn := context.AfterFunc(ctx, func() { _ = c.Close() }) // unblocks Read
	defer stopConn()
	p := make([]byte, size)
	for {
		if _, err := io.ReadFull(c, p); err != nil {
			return nil // the client has finished measuring
		}
		if _, err := c.Write(p[:min(size, echoReply)]); err != nil {
			return nil
		}
	}
}

// measureRoundTrip returns the median time, in microseconds, to send size bytes to another process and receive its
// reply.
func measureRoundTrip(ctx context.Context, duration time.Duration, size int) (p50 float64, err error) {
	binary, err := os.Executable()
	if err != nil {
		return 0, err
	}
	other, err := load.StartServer(ctx, 10*time.Second, binary, "bench", "echo", strconv.Itoa(size))
	if err != nil {
		return 0, fmt.Errorf("round trip: %w", err)
	}
	defer func() {
		// The peer may already have exited because the connection closed.
		if stopped := other.Stop(5 * time.Second); err == nil && other.ExitErr() == nil {
			err = stopped
		}
	}()
	c, err := net.Dial("tcp", other.Address)
	if err != nil {
		return 0, fmt.Errorf("round trip: %w", err)
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	p := make([]byte, size)
	var took []time.Duration
	for until := time.Now().Add(duration); ctx.Err() == nil && (len(took) == 0 || time.Now().Before(until)); {
		start := time.Now()
		if _, err := c.Write(p); err != nil {
			return 0, fmt.Errorf("round trip: %w", err)
		}
		if _, err := io.ReadFull(c, p[:min(size, echoReply)]); err != nil {
			return 0, fmt.Errorf("round trip: %w", err)
		}
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	return micros(quantile(took, 0.5)), ctx.Err()
}
