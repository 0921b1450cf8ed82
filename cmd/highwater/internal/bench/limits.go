package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/load"
	"github.com/highwater-log/highwater/server/platform"
)

// limitMeter measures the hardware limits, as `bench disk` does, just before and after a benchmark and on the same
// file system. The reported limit is the mean of the two measurements.
type limitMeter struct {
	dir         string
	disk        diskBench
	duration    time.Duration
	reads       bool
	oneInFlight bool
	request     int
	progress    io.Writer
	samples     []load.Limits
}

// Values of load.Limits.When.
const (
	limitsBefore = "before"
	limitsAfter  = "after"
)

// limitFileSize is the size of the test file, in bytes.
const limitFileSize = 256 << 20

// newLimitMeter prepares a test file in dir. request is the round-trip message size in bytes.
func newLimitMeter(
	ctx context.Context, dir string, duration time.Duration, reads, oneInFlight bool, request int, out io.Writer,
) (*limitMeter, error) {
	m := &limitMeter{
		dir: dir, duration: duration, reads: reads, oneInFlight: oneInFlight, request: request, progress: out,
	}
	if duration == 0 {
		return m, nil
	}
	m.disk = diskBench{duration: duration, blocks: limitFileSize / largeWrite, progress: out, fd: -1}
	var err error
	m.disk.mode, err = files.Probe(dir)
	if err != nil {
		return m, fmt.Errorf("bench directory: %w", err)
	}
	m.disk.fd, err = files.OpenMode(filepath.Join(dir, "limits"), m.disk.mode)
	if err != nil {
		return m, fmt.Errorf("bench file: %w", err)
	}
	return m, m.disk.prepare(ctx)
}

// measure records one measurement of all limits.
func (m *limitMeter) measure(ctx context.Context, when string) error {
	if m.duration == 0 {
		return nil
	}
	w := load.Limits{When: when}
	for _, depth := range []int{1, 2, 4, 8} {
		rate, err := m.disk.measureLargeWrites(ctx, depth)
		if err != nil {
			return err
		}
		w.DiskWrite = max(w.DiskWrite, rate)
	}
	line := "durable 1 MiB writes " + formatRate(w.DiskWrite)
	if m.reads {
		best := 0.0
		for _, depth := range []int{1, 2, 4, 8} {
			rate, err := m.disk.measureLargeReads(ctx, depth)
			if err != nil {
				return err
			}
			best = max(best, rate)
		}
		w.DiskRead = &best
		line += ", 1 MiB reads " + formatRate(best)
	}
	var err error
	w.Loopback, err = measureLoopback(ctx, 4, m.duration)
	if err != nil {
		return fmt.Errorf("loopback: %w", err)
	}
	line += ", loopback TCP " + formatRate(w.Loopback)
	if m.oneInFlight {
		took, err := m.disk.measureSmallWrites(ctx)
		if err != nil {
			return err
		}
		slices.Sort(took)
		small := micros(quantile(took, 0.5))
		trip, err := measureRoundTrip(ctx, m.duration, m.request)
		if err != nil {
			return err
		}
		w.SmallWrite, w.LoopbackTrip = &small, &trip
		line += fmt.Sprintf(", durable 4 KiB write p50 %.0f us, loopback round trip p50 %.0f us", small, trip)
	}
	if when == limitsAfter && !m.reads { // removing its file is slow on some disks and would skew the run
		rate, err := m.measureNewBlocks(ctx, w.DiskWrite)
		if err != nil {
			return err
		}
		w.NewBlocks = &rate
		line += ", durable 1 MiB writes into new blocks " + formatRate(rate)
	}
	cli.Linef(m.progress, "limits %s: %s", when, line)
	m.samples = append(m.samples, w)
	return nil
}

// measureNewBlocks measures durable 1 MiB writes, 4 in flight, to newly allocated blocks, as a growing log does.
// written is the overwrite rate in bytes per second; it sizes the file so that the writes do not wrap around.
func (m *limitMeter) measureNewBlocks(ctx context.Context, written float64) (rate float64, err error) {
	size := (int64(1.5*written*m.duration.Seconds())/largeWrite + 64) * largeWrite
	b := diskBench{duration: m.duration, mode: m.disk.mode, blocks: size / largeWrite}
	name := filepath.Join(m.dir, "new-blocks")
	b.fd, err = files.OpenMode(name, b.mode)
	if err != nil {
		return 0, fmt.Errorf("bench file: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(b.fd), os.Remove(name)) }()
	if err := platform.Allocate(b.fd, 0, size); err != nil && !errors.Is(err, unix.EOPNOTSUPP) &&
		!errors.Is(err, unix.ENOSPC) {
		return 0, fmt.Errorf("reserve bench file: %w", err)
	}
	return b.measureLargeWrites(ctx, 4)
}

// mean averages one value over all measurements.
func (m *limitMeter) mean(pick func(w load.Limits) float64) float64 {
	sum := 0.0
	for _, w := range m.samples {
		sum += pick(w)
	}
	return sum / float64(len(m.samples))
}

func (m *limitMeter) close() error {
	if m.duration == 0 || m.disk.fd < 0 {
		return nil
	}
	return unix.Close(m.disk.fd)
}

// measureLargeReads returns the throughput of 1 MiB reads at a queue depth, in bytes per second. It bypasses the page
// cache if the file system allows.
func (b *diskBench) measureLargeReads(ctx context.Context, depth int) (float64, error) {
	return b.measureAtDepth(ctx, depth, func(data []byte, at int64) error {
		n, err := files.ReadBlocks(b.fd, data, at)
		if err != nil || n < len(data) {
			return errors.Join(fmt.Errorf("read: %d of %d bytes", n, len(data)), err)
		}
		return nil
	})
}
