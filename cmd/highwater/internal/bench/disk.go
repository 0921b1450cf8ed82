package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/node/memory"
)

// diskReport holds the hardware limits against which broker results are compared. JSON keys include the unit.
type diskReport struct {
	Mode             string          `json:"mode"`
	DurableWrite     float64         `json:"durable_write_1mib_bytes_per_s"` // best of all queue depths
	DurableWriteAt   []depthLimit    `json:"durable_write_1mib_by_depth"`
	SmallWriteP50    float64         `json:"durable_write_4kib_p50_us"`
	SmallWriteP99    float64         `json:"durable_write_4kib_p99_us"`
	SmallWrites      float64         `json:"durable_write_4kib_per_s"`
	Loopback         float64         `json:"loopback_tcp_4_streams_bytes_per_s"`
	BestDurableBytes float64         `json:"limit_bytes_per_s"` // lower of disk and loopback
	Seconds          decimalDuration `json:"seconds"`
}

// depthLimit is the write throughput at one queue depth.
type depthLimit struct {
	Depth int     `json:"depth"`
	Rate  float64 `json:"bytes_per_s"`
}

// decimalDuration is a duration encoded in JSON as seconds.
type decimalDuration time.Duration

// MarshalJSON renders d as a decimal number of seconds.
func (d decimalDuration) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%.3f", time.Duration(d).Seconds()), nil
}

// diskBench is one run of `bench disk`.
type diskBench struct {
	cli.Output
	dir      string
	size     string
	duration time.Duration
	progress io.Writer

	fd     int
	mode   files.Mode
	blocks int64 // file size in units of largeWrite
}

const (
	largeWrite = 1 << 20
	smallWrite = 4 << 10
)

func newBenchDisk() *cobra.Command {
	b := &diskBench{}
	cmd := &cobra.Command{
		Use:   "disk",
		Short: "Measure this machine's disk and loopback limits",
		Long: `Write a temporary file, then overwrite it with durable writes as the journal does: 1 MiB writes with
1 to 8 in flight, and 4 KiB writes one at a time. Then measure loopback TCP throughput. The file is
removed afterwards.`,
		Example: `  highwater bench disk
  highwater bench disk --dir /var/lib/highwater --for 5s --output json`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b.progress = cmd.ErrOrStderr()
			found, err := b.run(cmd.Context())
			if err != nil {
				return err
			}
			return b.Print(cmd.OutOrStdout(), found, func(w io.Writer) { printLimits(w, found) })
		},
	}
	b.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&b.dir, "dir", ".", "a directory on the file system to measure")
	cmd.Flags().StringVar(&b.size, "size", "256MiB", "size of the temporary file")
	cmd.Flags().DurationVar(&b.duration, "for", time.Second, "duration of each measurement")
	return cmd
}

func (b *diskBench) run(ctx context.Context) (found diskReport, err error) {
	start := time.Now()
	size, err := humanize.ParseBytes(b.size)
	if err != nil || size < 16*largeWrite {
		return found, cli.Usagef("--size must be at least 16MiB, such as 256MiB: %q", b.size)
	}
	b.blocks = int64(size) / largeWrite
	temp, err := os.MkdirTemp(b.dir, "highwater-bench-")
	if err != nil {
		return found, fmt.Errorf("bench directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	b.mode, err = files.Probe(temp)
	if err != nil {
		return found, fmt.Errorf("bench directory: %w", err)
	}
	found.Mode = b.mode.String()
	b.fd, err = files.OpenMode(filepath.Join(temp, "file"), b.mode)
	if err != nil {
		return found, fmt.Errorf("bench file: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(b.fd)) }()
	err = b.measure(ctx, &found)
	found.Seconds = decimalDuration(time.Since(start))
	return found, err
}

func (b *diskBench) measure(ctx context.Context, found *diskReport) error {
	cli.Linef(b.progress, "preparing a %s file (%s)", humanize.IBytes(uint64(b.blocks*largeWrite)), b.mode)
	if err := b.prepare(ctx); err != nil {
		return err
	}
	for _, depth := range []int{1, 2, 4, 8} {
		rate, err := b.measureLargeWrites(ctx, depth)
		if err != nil {
			return err
		}
		cli.Linef(b.progress, "durable 1 MiB writes, %d in flight: %s", depth, formatRate(rate))
		found.DurableWriteAt = append(found.DurableWriteAt, depthLimit{Depth: depth, Rate: rate})
		found.DurableWrite = max(found.DurableWrite, rate)
	}
	took, err := b.measureSmallWrites(ctx)
	if err != nil {
		return err
	}
	slices.Sort(took)
	found.SmallWriteP50, found.SmallWriteP99 = micros(quantile(took, 0.5)), micros(quantile(took, 0.99))
	found.SmallWrites = float64(len(took)) / b.duration.Seconds()
	cli.Linef(b.progress, "durable 4 KiB writes, one in flight: p50 %.0f us, p99 %.0f us",
		found.SmallWriteP50, found.SmallWriteP99)
	found.Loopback, err = measureLoopback(ctx, 4, b.duration)
	if err != nil {
		return fmt.Errorf("loopback: %w", err)
	}
	cli.Linef(b.progress, "loopback TCP, 4 streams: %s", formatRate(found.Loopback))
	found.BestDurableBytes = min(found.DurableWrite, found.Loopback)
	return nil
}

// prepare writes the whole file once, so that no measured write hits an unwritten extent.
func (b *diskBench) prepare(ctx context.Context) error {
	data := randomBuffer(largeWrite)
	for i := range b.blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := files.WriteBlocks(b.fd, data, i*largeWrite, false, b.mode); err != nil {
			return fmt.Errorf("write bench file: %w", err)
		}
	}
	return files.Fsync(b.fd)
}

// measureLargeWrites returns the throughput of durable 1 MiB writes at a queue depth, in bytes per second.
func (b *diskBench) measureLargeWrites(ctx context.Context, depth int) (float64, error) {
	return b.measureAtDepth(ctx, depth, func(data []byte, at int64) error {
		if err := files.WriteBlocks(b.fd, data, at, true, b.mode); err != nil {
			return fmt.Errorf("durable write: %w", err)
		}
		return nil
	})
}

// measureAtDepth runs a 1 MiB operation in depth goroutines, at least once in each, and returns bytes per second.
func (b *diskBench) measureAtDepth(
	ctx context.Context, depth int, do func(data []byte, at int64) error,
) (float64, error) {
	var next, moved atomic.Int64
	var group sync.WaitGroup
	failed := make([]error, depth+1)
	start := time.Now()
	until := start.Add(b.duration)
	for i := range depth {
		group.Go(func() {
			buffer := diskBuffers().Alloc(largeWrite)
			defer diskBuffers().Release(buffer)
			data := fillRandom(buffer.Bytes[:largeWrite])
			for first := true; ctx.Err() == nil && (first || time.Now().Before(until)); first = false {
				failed[i] = do(data, next.Add(1)%b.blocks*largeWrite)
				if failed[i] != nil {
					return
				}
				moved.Add(largeWrite)
			}
		})
	}
	group.Wait()
	failed[depth] = ctx.Err()
	return float64(moved.Load()) / time.Since(start).Seconds(), errors.Join(failed...)
}

// measureSmallWrites returns the latencies of sequential durable 4 KiB writes. It writes at least once.
func (b *diskBench) measureSmallWrites(ctx context.Context) ([]time.Duration, error) {
	data := randomBuffer(smallWrite)
	var took []time.Duration
	until := time.Now().Add(b.duration)
	for at := int64(0); ctx.Err() == nil; at = (at + smallWrite) % (b.blocks * largeWrite) {
		start := time.Now()
		if len(took) > 0 && start.After(until) {
			return took, nil
		}
		if err := files.WriteBlocks(b.fd, data, at, true, b.mode); err != nil {
			return nil, fmt.Errorf("durable write: %w", err)
		}
		took = append(took, time.Since(start))
	}
	return nil, ctx.Err()
}

// diskBuffers supplies the same kind of memory as a broker uses, because the page size affects the disk's throughput.
var diskBuffers = sync.OnceValue(func() *memory.Pool { return memory.New(16 * largeWrite) })

// randomBuffer returns an aligned, incompressible buffer. Some devices write zeros faster than real data.
func randomBuffer(size int) []byte { return fillRandom(files.Alloc(size)) }

func fillRandom(p []byte) []byte {
	x := uint32(1)
	for i := range p {
		x = x*1664525 + 1013904223
		p[i] = byte(x >> 24)
	}
	return p
}

// quantile returns the q-quantile of sorted, or 0 if it is empty.
func quantile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(q*float64(len(sorted)-1))]
}

func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

func formatRate(rate float64) string { return humanize.Bytes(uint64(rate)) + "/s" }

func printLimits(w io.Writer, l diskReport) {
	cli.Table(w, func(row func(columns ...any)) {
		row("mode", l.Mode)
		for _, d := range l.DurableWriteAt {
			row(fmt.Sprintf("durable 1 MiB writes, %d in flight", d.Depth), formatRate(d.Rate))
		}
		row("durable 4 KiB write", fmt.Sprintf("p50 %.0f us, p99 %.0f us", l.SmallWriteP50, l.SmallWriteP99))
		row("loopback TCP, 4 streams", formatRate(l.Loopback))
		row("durable throughput limit", formatRate(l.BestDurableBytes))
	})
}
