package bench

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// newReport returns a report with the benchmark parameters filled in.
func (r *runner) newReport(command string) *load.Report {
	return &load.Report{Label: r.label,
		Command: command, Client: r.clientKind, Partitions: r.plan.Partitions, RecordSize: r.plan.RecordSize,
		BatchSize: r.plan.BatchSize, PerBatch: r.plan.Records(), Producers: r.connections, InFlight: r.plan.InFlight,
		Codec: r.codec, Acks: r.acks, Idempotent: r.idempotent, Rate: uint64(r.plan.Rate),
	}
}

// addProcessStats adds the broker's memory usage and startup time to the report.
func addProcessStats(f *load.Report, l *runner) {
	if pids := l.pids(); len(pids) > 0 {
		if u, err := load.TotalUsage(pids); err == nil { // omitted on error
			f.RSS, f.PeakRSS = &u.Resident, &u.PeakResident
		}
	}
	if l.server != nil {
		s := l.server.Startup.Seconds()
		f.Startup, f.IdleRSS = &s, &l.idleRSS
	}
}

// addLimits adds the hardware limits to the report. Call it after the final limit measurement.
func addLimits(f *load.Report, m *limitMeter) {
	if len(m.samples) == 0 {
		return
	}
	f.Limits = m.samples
	disk := m.mean(func(w load.Limits) float64 {
		if m.reads {
			return *w.DiskRead
		}
		return w.DiskWrite
	})
	loop := m.mean(func(w load.Limits) float64 { return w.Loopback })
	f.Disk, f.Loopback, f.NewBlocks = &disk, &loop, m.samples[len(m.samples)-1].NewBlocks
	limit := loop
	f.LimitName = "loopback"
	if disk < loop {
		limit, f.LimitName = disk, "disk"
	}
	ratio := f.BytesPerS / limit
	f.Limit, f.Ratio = &limit, &ratio
	if m.oneInFlight && f.Latency != nil {
		small := m.mean(func(w load.Limits) float64 { return *w.SmallWrite })
		trip := m.mean(func(w load.Limits) float64 { return *w.LoopbackTrip })
		floor := small + trip
		share := f.Latency.P50 / floor
		f.SmallWrite, f.RoundTrip, f.Floor, f.FloorRatio = &small, &trip, &floor, &share
	}
}

func addVerification(f *load.Report, v *load.Verifier) {
	f.Verified = &load.Verification{
		Records: v.Records, Chains: v.Chains(), Lost: v.Lost, Duplicated: v.Duplicated, Reordered: v.Reordered,
		Altered: v.Altered, Unexpected: v.Unexpected, Findings: v.Findings,
	}
}

// printReport prints the report as text.
func printReport(w io.Writer, f *load.Report) {
	clients := fmt.Sprintf("%d connection(s)", max(f.Producers, f.Consumers))
	if f.Command == "everyday" {
		clients = fmt.Sprintf("%d producer(s), %d group(s)", f.Producers, f.Consumers)
	}
	cli.Table(w, func(row func(columns ...any)) {
		row(f.Command, fmt.Sprintf(
			"%s client, %d partition(s), %s, batches of %d x %d bytes, acks=%s, compression %s",
			f.Client, f.Partitions, clients, f.PerBatch, f.RecordSize, f.Acks, f.Codec))
		rate := fmt.Sprintf("%s, %s records/s", formatRate(f.BytesPerS), humanize.Comma(int64(f.RecordsPerS)))
		if f.Requests > 0 {
			rate += fmt.Sprintf(", %s requests/s", humanize.Comma(int64(f.Requests)))
		}
		row("rate", fmt.Sprintf("%s, over %.1f s", rate, f.Seconds))
		if f.Limit != nil {
			row("limit", fmt.Sprintf("%s (%s): disk %s, loopback %s",
				formatRate(*f.Limit), f.LimitName, formatRate(*f.Disk), formatRate(*f.Loopback)))
			row("ratio", fmt.Sprintf("%.3f of the limit", *f.Ratio))
		}
		latencyRow(row, "latency", f.Latency)
		latencyRow(row, "ack latency", f.Ack)
		if f.Floor != nil {
			row("floor", fmt.Sprintf(
				"%.0f us: durable 4 KiB write %.0f, loopback round trip %.0f; median latency is %.2f times the floor",
				*f.Floor, *f.SmallWrite, *f.RoundTrip, *f.FloorRatio))
		}
		row("client", fmt.Sprintf("%.2f CPU s/GB, %.2f cores", f.ClientCPU, f.ClientCores))
		if f.ServerCPU != nil {
			row("server", fmt.Sprintf(
				"%.2f CPU s/GB, %.2f cores, %.2f disk bytes written and %.2f read per payload byte",
				*f.ServerCPU, *f.ServerCores, *f.DiskWrites, *f.DiskReads))
		}
		if f.RSS != nil {
			memory := fmt.Sprintf("%s, peak %s", humanize.IBytes(uint64(*f.RSS)), humanize.IBytes(uint64(*f.PeakRSS)))
			if f.IdleRSS != nil {
				memory += fmt.Sprintf("; idle %s; startup %.3f s", humanize.IBytes(uint64(*f.IdleRSS)), *f.Startup)
			}
			row("server memory", memory)
		}
		if v := f.Verified; v != nil {
			row("verified", fmt.Sprintf(
				"%s records in %d chain(s): lost %d, duplicated %d, reordered %d, altered %d, unexpected %d",
				humanize.Comma(v.Records), v.Chains, v.Lost, v.Duplicated, v.Reordered, v.Altered, v.Unexpected))
		}
		if n := len(f.UnfinishedGroups); n > 0 {
			row("incomplete", fmt.Sprintf("%d group(s) did not reach the end of the topic", n))
		}
	})
}

func latencyRow(row func(columns ...any), name string, l *load.Quantiles) {
	if l != nil {
		row(name, fmt.Sprintf("p50 %.0f us, p90 %.0f, p99 %.0f, p99.9 %.0f, max %.0f",
			l.P50, l.P90, l.P99, l.P999, l.Max))
	}
}
