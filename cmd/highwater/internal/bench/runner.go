package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/load"
	"github.com/highwater-log/highwater/server/platform"
	"github.com/highwater-log/highwater/server/retry"
)

// runner holds the flags and state shared by the commands that load a broker.
type runner struct {
	cli.Output
	bootstrap   []string
	clientFile  cli.Target
	label       string
	serverPIDs  []int
	serverFile  string
	serverPath  string
	data        string
	topic       string
	keep        bool
	clientKind  string // raw or kgo
	partitions  int
	replicas    int16
	recordSize  string
	batchSize   string
	connections int
	inFlight    int
	acks        string
	codec       string
	idempotent  bool
	rate        string
	duration    time.Duration
	warmup      time.Duration
	timeout     time.Duration
	limitsFor   time.Duration
	verify      bool

	progress io.Writer
	plan     load.Plan
	remote   bool   // the broker's data is not known to be on the file system of data
	dir      string // temporary, on the file system to measure; empty if nothing is written there
	server   *load.Server
	idleRSS  int64 // resident bytes of the broker just after startup
	limits   *limitMeter
}

// addFlags adds the common flags, and those of a command that offers both clients.
func (r *runner) addFlags(cmd *cobra.Command) {
	r.addCommonFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&r.clientKind, "client", "raw", "client to use: raw (pre-encoded batches) or kgo (franz-go)")
	f.BoolVar(&r.verify, "verify", false, "read all records back and compare them with those acknowledged")
}

func (r *runner) addCommonFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	cli.AddConfigFlag(cmd, &r.clientFile)
	cli.LoadsCluster(cmd, "server-config", "server-binary")
	f.StringSliceVarP(&r.bootstrap, "bootstrap-server", "b", nil,
		"`HOST:PORT`,... of a running cluster (default: the profile's, or else a temporary broker)")
	f.IntSliceVar(&r.serverPIDs, "server-pid", nil,
		"with -b: process `ID`,... of local brokers, to report the sum of their resource usage")
	f.StringVar(&r.serverFile, "server-config", "", "configuration `FILE` for the temporary broker")
	f.StringVar(&r.serverPath, "server-binary", "",
		"executable `FILE` of the temporary broker, to measure another build (default: this one)")
	f.StringVar(&r.data, "data", ".",
		"directory `DIR` on the broker's file system, in which a temporary subdirectory is created; with -b, no "+
			"directory is used and no limits are measured unless this flag or --limits-for is given")
	f.StringVar(&r.topic, "topic", "", "name of the topic to create (default: a random name)")
	f.BoolVar(&r.keep, "keep", false, "keep the topic (with -b) or the temporary broker's data directory")
	f.IntVar(&r.partitions, "partitions", 1, "number of partitions")
	f.Int16VarP(&r.replicas, "replication-factor", "r", 1, "replicas per partition; -1 uses the broker default")
	f.StringVar(&r.recordSize, "record-size", "1KiB", fmt.Sprintf("size of each record value in bytes, at least %d",
		load.MinRecord))
	f.StringVar(&r.batchSize, "batch-size", "1MiB", "maximum batch size in bytes; a batch holds at least one record")
	f.IntVar(&r.connections, "connections", 4, "number of producer connections (raw) or clients (kgo)")
	f.IntVar(&r.inFlight, "in-flight", 0,
		"maximum in-flight requests per connection (default: 4 MiB worth, from 4 to 64; kgo uses its own)")
	f.StringVar(&r.acks, "acks", "all", "required acknowledgements: all, 1 or 0")
	f.StringVarP(&r.codec, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	f.BoolVar(&r.idempotent, "idempotent", false, "use idempotent producers (default true for kgo with --acks all)")
	f.StringVar(&r.rate, "rate", "",
		"bytes of record values per second, such as 200MB, sent on a fixed schedule (default: unlimited)")
	f.DurationVar(&r.duration, "duration", 10*time.Second, "how long to measure")
	f.DurationVar(&r.warmup, "warmup", 2*time.Second, "how long to run before measuring")
	f.DurationVar(&r.timeout, "timeout", 30*time.Second, "how long to wait for a response")
	f.DurationVar(&r.limitsFor, "limits-for", 500*time.Millisecond,
		"duration of each hardware limit measurement before and after the run; 0 skips them")
	f.StringVar(&r.label, "label", "", "name for this run in the output of 'bench table'")
	r.AddOutputFlag(cmd)
}

// pacedRateUsage describes --rate where it has a default.
const pacedRateUsage = "bytes of record values per second, such as 200MB, sent on a fixed schedule"

// setDefaults replaces the defaults of common flags. It panics if a value is invalid.
func setDefaults(flags *pflag.FlagSet, defaults map[string]string) {
	for name, value := range defaults {
		f := flags.Lookup(name)
		if err := f.Value.Set(value); err != nil {
			panic(err)
		}
		f.DefValue = value
	}
}

// parseFlags validates the flags and builds the load plan.
func (r *runner) parseFlags(flags *pflag.FlagSet) error {
	for _, b := range r.bootstrap {
		if _, err := config.ParseAddress(b); err != nil {
			return cli.Usagef("--bootstrap-server: %w", err)
		}
	}
	if r.clientKind != "raw" && r.clientKind != "kgo" {
		return cli.Usagef("--client must be raw or kgo, not %q%s",
			r.clientKind, config.DidYouMean(r.clientKind, []string{"raw", "kgo"}))
	}
	acks, ok := map[string]int16{"all": -1, "-1": -1, "1": 1, "0": 0}[r.acks]
	if !ok {
		return cli.Usagef("--acks must be all, 1 or 0, not %q", r.acks)
	}
	if !flags.Changed("idempotent") {
		r.idempotent = r.clientKind == "kgo" && acks == -1
	}
	if r.idempotent && acks != -1 {
		return cli.Usagef("--idempotent needs --acks all")
	}
	if r.clientKind == "kgo" && r.idempotent && r.inFlight > 0 {
		return cli.Usagef(
			"--in-flight requires --client raw or --idempotent=false: franz-go fixes it for idempotent producers")
	}
	for name, d := range map[string]time.Duration{"duration": r.duration, "timeout": r.timeout} {
		if d <= 0 {
			return cli.Usagef("--%s must be positive, not %s", name, d)
		}
	}
	if r.warmup < 0 || r.limitsFor < 0 {
		return cli.Usagef("--warmup and --limits-for cannot be negative")
	}
	if len(r.serverPIDs) > 0 && len(r.bootstrap) == 0 {
		return cli.Usagef("--server-pid requires -b")
	}
	if _, err := load.TotalUsage(r.serverPIDs); err != nil {
		return cli.Usagef("--server-pid: %w", err)
	}
	if r.serverFile != "" && len(r.bootstrap) > 0 {
		return cli.Usagef("--server-config cannot be used with -b: no broker is started")
	}
	if r.serverPath != "" && len(r.bootstrap) > 0 {
		return cli.Usagef("--server-binary cannot be used with -b: no broker is started")
	}
	r.remote = len(r.bootstrap) > 0 && !flags.Changed("data")
	if r.remote && !flags.Changed("limits-for") {
		r.limitsFor = 0 // This host's disk does not limit the cluster.
	}
	r.topic = cmp.Or(r.topic, fmt.Sprintf("bench-%08x", rand.Uint32()))
	r.plan = load.Plan{
		Seeds: r.bootstrap, Topic: r.topic, Partitions: r.partitions, Replicas: r.replicas, Acks: acks,
		Idempotent: r.idempotent, Timeout: r.timeout, Producers: r.connections,
	}
	return r.parseSizes()
}

// parseSizes validates the numeric and compression flags and adds them to the plan.
func (r *runner) parseSizes() error {
	for _, n := range []struct {
		name   string
		value  int
		lo, hi int
	}{
		{"partitions", r.partitions, 1, 10_000},
		{"connections", r.connections, 1, 1000},
		{"in-flight", r.inFlight, 0, 100_000},
	} {
		if n.value < n.lo || n.value > n.hi {
			return cli.Usagef("--%s must be between %d and %d, not %d", n.name, n.lo, n.hi, n.value)
		}
	}
	record, err := cli.ParseSize("record-size", r.recordSize, load.MinRecord, 64<<20)
	if err != nil {
		return err
	}
	batch, err := cli.ParseSize("batch-size", r.batchSize, 1, 64<<20)
	if err != nil {
		return err
	}
	r.plan.RecordSize, r.plan.BatchSize = int(record), int(batch)
	if r.rate != "" {
		rate, err := cli.ParseSize("rate", r.rate, 1, 1<<40)
		if err != nil {
			return err
		}
		r.plan.Rate = float64(rate)
	}
	codec, ok := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[r.codec]
	if !ok {
		return cli.Usagef("--compression must be none, gzip, snappy, lz4 or zstd, not %q", r.codec)
	}
	r.plan.Codec, r.plan.Compressed = codec, r.codec != "none"
	r.plan.InFlight = r.inFlight
	if r.inFlight == 0 && r.clientKind == "raw" {
		r.plan.InFlight = min(max(4<<20/max(r.plan.BatchSize, r.plan.RecordSize), 4), 64)
	}
	return nil
}

// open creates the temporary directory, measures the limits and starts a broker if needed. close cleans up.
func (r *runner) open(ctx context.Context, reads bool) (err error) {
	if err := r.ping(ctx); err != nil {
		return err
	}
	if !r.remote || r.limitsFor > 0 {
		r.dir, err = os.MkdirTemp(r.data, "highwater-bench-")
		if err != nil {
			return fmt.Errorf("bench directory: %w", err)
		}
	}
	oneInFlight := r.plan.InFlight == 1 && r.connections == 1 && !reads
	r.limits, err = newLimitMeter(ctx, r.dir, r.limitsFor, reads, oneInFlight, r.plan.BatchSize, r.progress)
	if err != nil {
		return err
	}
	if err := r.limits.measure(ctx, limitsBefore); err != nil {
		return err
	}
	return r.startServer(ctx)
}

// ping checks that the cluster given with -b, if any, is reachable.
func (r *runner) ping(ctx context.Context) error {
	if len(r.bootstrap) == 0 {
		return nil
	}
	c := cli.Client{Bootstrap: r.bootstrap, Timeout: r.timeout, Config: r.clientFile}
	seeds, d, err := c.Reach(ctx)
	if err != nil {
		return err
	}
	r.plan.Seeds, r.plan.Dial, r.plan.AdminDial, r.plan.SASL = seeds, d.Dial, d.DialWatched, d.SASL()
	return nil
}

// startServer starts a temporary broker unless -b was given.
func (r *runner) startServer(ctx context.Context) (err error) {
	if len(r.bootstrap) > 0 {
		return nil
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the highwater executable: %w", err)
	}
	args := []string{"serve", "--data", filepath.Join(r.dir, "data"), "--listen", "127.0.0.1:0", "--http", "off"}
	if r.serverFile != "" {
		args = append(args, "--config", r.serverFile)
	}
	r.server, err = load.StartServer(ctx, r.timeout, cmp.Or(r.serverPath, binary), args...)
	if err != nil {
		return err
	}
	r.plan.Seeds = []string{r.server.Address}
	u, err := load.UsageOf(r.server.PID())
	if err != nil {
		return err
	}
	r.idleRSS = u.Resident
	cli.Linef(r.progress, "server: process %d at %s, started in %.3f s",
		r.server.PID(), r.server.Address, r.server.Startup.Seconds())
	return nil
}

// stopServer stops the temporary broker, if any.
func (r *runner) stopServer() error {
	if r.server == nil {
		return nil
	}
	s := r.server
	r.server = nil
	return s.Stop(max(r.timeout, 10*time.Second))
}

// finish stops the broker and measures the limits again. It runs before the data is removed, because removal keeps
// some disks busy for a long time.
func (r *runner) finish(ctx context.Context) error {
	if err := r.stopServer(); err != nil {
		return err
	}
	return r.limits.measure(ctx, limitsAfter)
}

// close removes the topic, its groups and the temporary files, subject to --keep. It returns err joined with any
// cleanup errors.
func (r *runner) close(err error) error {
	if r.server != nil {
		if died := r.server.ExitErr(); died != nil {
			err = errors.Join(err, died)
			r.server = nil
		}
	}
	switch temporary := len(r.bootstrap) == 0; {
	case temporary && r.keep && len(r.plan.Seeds) > 0:
		cli.Linef(r.progress, "kept: %s", filepath.Join(r.dir, "data"))
		return errors.Join(err, r.stopServer(), r.limits.close())
	case temporary || len(r.plan.Leaders) == 0:
	case r.keep:
		cli.Linef(r.progress, "kept: topic %s", r.topic)
	default:
		err = errors.Join(err, r.plan.Delete(context.Background()))
	}
	err = errors.Join(err, r.stopServer())
	if r.limits != nil {
		err = errors.Join(err, r.limits.close())
	}
	if r.dir != "" {
		err = errors.Join(err, os.RemoveAll(r.dir))
	}
	return err
}

func (r *runner) createTopic(ctx context.Context) error {
	return r.explain(r.plan.Prepare(ctx, true))
}

// explain adds a remedy or an exit code to err. It returns nil if err is nil.
func (r *runner) explain(err error) error {
	c := cli.Client{Bootstrap: r.plan.Seeds, Timeout: r.timeout}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return cli.WithCode(cli.ExitTimeout, "%w", err)
	}
	// The connections that carry the load are not watched for denials, because that would slow them.
	partition, inPartition := errors.AsType[*load.PartitionError](err)
	group, inGroup := errors.AsType[*load.GroupError](err)
	switch topicDenied := errors.Is(err, kerr.TopicAuthorizationFailed); {
	case inGroup && errors.Is(err, kerr.GroupAuthorizationFailed):
		return cli.Denied(err, event.ACLRead, event.ACLGroup, group.Group)
	case topicDenied && (inGroup || inPartition && partition.Reading):
		return cli.Denied(err, event.ACLRead, event.ACLTopic, r.plan.Topic)
	case inPartition && (topicDenied || errors.Is(err, kerr.ClusterAuthorizationFailed)):
		// An idempotent producer that may write to no topic is already denied its producer ID.
		return cli.Denied(err, event.ACLWrite, event.ACLTopic, r.plan.Topic)
	}
	return c.Explain(err)
}

// newProducers creates producers of the kind selected by --client.
func (r *runner) newProducers(ctx context.Context) (*load.Run, error) {
	if r.clientKind == "kgo" {
		return load.NewKgoProducers(&r.plan)
	}
	return load.NewProducers(ctx, &r.plan)
}

// newConsumers creates consumers of the kind selected by --client.
func (r *runner) newConsumers(ctx context.Context, opts *load.ConsumeOptions) (*load.Run, error) {
	if r.clientKind == "kgo" {
		return load.NewKgoConsumers(&r.plan, opts)
	}
	return load.NewConsumers(ctx, &r.plan, opts)
}

// window returns the measurement window for a warm-up that starts now.
func (r *runner) window() load.Window {
	begin := load.Now() + int64(r.warmup)
	return load.Window{Begin: begin, End: begin + int64(r.duration)}
}

// readDuring runs the readers while it calls write, and waits for both. A failure of either cancels the other.
func (r *runner) readDuring(
	ctx context.Context, readers *load.Run, window load.Window, write func(context.Context) error,
) (read *load.Result, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var readErr error
	var reading sync.WaitGroup
	reading.Go(func() {
		read, readErr = readers.Do(ctx, window)
		if readErr != nil {
			cancel(readErr)
		}
	})
	err = write(ctx)
	if err != nil {
		cancel(err)
	}
	reading.Wait()
	if err == nil && readErr != nil {
		err = r.explain(readErr)
	}
	return read, err
}

// pids returns the process IDs of the brokers, as far as they are known.
func (r *runner) pids() []int {
	if r.server != nil {
		return []int{r.server.PID()}
	}
	return r.serverPIDs
}

// monitor stores the resource usage during w in c, prints progress, and cancels the run if the disk is nearly full.
func (r *runner) monitor(
	ctx context.Context, cancel context.CancelCauseFunc, run *load.Run, what string, w load.Window, c *load.Cost,
) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	progress, stop := context.WithCancel(ctx)
	defer stop()
	reporting.Go(func() {
		if err := load.ReportProgress(progress, r.progress, what, w.Begin, run.Progress, r.checkFreeSpace); err != nil {
			cancel(err)
		}
	})
	if retry.Sleep(ctx, time.Duration(w.Begin-load.Now())) != nil {
		return
	}
	client, server, err := r.usage()
	_ = retry.Sleep(ctx, time.Duration(w.End-load.Now())) // returns early if the run finishes first
	clientAfter, serverAfter, errAfter := r.usage()
	c.Client = clientAfter - client
	c.Known = err == nil && errAfter == nil && len(r.pids()) > 0
	if c.Known {
		c.Server = load.Usage{
			CPU: serverAfter.CPU - server.CPU, DiskWritten: serverAfter.DiskWritten - server.DiskWritten,
			DiskRead: serverAfter.DiskRead - server.DiskRead,
		}
	}
}

func (r *runner) usage() (client time.Duration, server load.Usage, err error) {
	server, err = load.TotalUsage(r.pids())
	return load.OwnCPU(), server, err
}

// minFreeBytes is the free space below which a benchmark aborts.
const minFreeBytes = 1 << 30

func (r *runner) checkFreeSpace() error {
	if r.remote {
		return nil
	}
	var s unix.Statfs_t
	if err := unix.Statfs(r.dir, &s); err != nil {
		return fmt.Errorf("check free space in %s: %w", r.dir, err)
	}
	if free, _ := platform.Space(&s); free < minFreeBytes {
		return fmt.Errorf("only %s free in %s: use a shorter --duration or set --rate",
			humanize.IBytes(uint64(free)), r.data)
	}
	return nil
}

// runLoad runs the load and measures its resource usage.
func (r *runner) runLoad(
	ctx context.Context, run *load.Run, what string, w load.Window,
) (*load.Result, load.Cost, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var c load.Cost
	var monitoring sync.WaitGroup
	watching, stop := context.WithCancel(ctx)
	defer stop()
	monitoring.Go(func() { r.monitor(watching, cancel, run, what, w, &c) })
	result, err := run.Do(ctx, w)
	if err != nil || w.End == math.MaxInt64 {
		stop()
	}
	monitoring.Wait()
	if err != nil {
		return nil, c, r.explain(err)
	}
	return result, c, nil
}

// readBack reads the whole topic and compares it with the acknowledged chains.
func (r *runner) readBack(ctx context.Context, wrote []load.Chain) (*load.Verifier, error) {
	ends, err := r.plan.EndOffsets(ctx)
	if err != nil {
		return nil, r.explain(err)
	}
	opts := &load.ConsumeOptions{Consumers: min(r.connections, r.plan.Partitions), Verify: true, Ends: ends}
	run, err := load.NewConsumers(ctx, &r.plan, opts)
	if err != nil {
		return nil, r.explain(err)
	}
	result, _, err := r.runLoad(ctx, run, "read back", load.Window{Begin: load.Now(), End: math.MaxInt64})
	if err = errors.Join(err, run.Close()); err != nil {
		return nil, err
	}
	return mergeVerifiers(result.Verifiers, wrote), nil
}

// mergeVerifiers finishes and combines verifiers of different partitions. wrote is nil if the acknowledged chains are
// unknown.
func mergeVerifiers(all []*load.Verifier, wrote []load.Chain) *load.Verifier {
	sum := load.NewVerifier()
	for _, v := range all {
		var own []load.Chain
		if wrote != nil {
			own = []load.Chain{}
		}
		for _, c := range wrote {
			if v.HasPartition(c.Partition) {
				own = append(own, c)
			}
		}
		v.Finish(own)
		sum.Add(v)
	}
	// A verifier that has seen nothing counts the chains of the unread partitions as lost.
	unread := load.NewVerifier()
	unread.Finish(slices.DeleteFunc(slices.Clone(wrote), func(c load.Chain) bool {
		return slices.ContainsFunc(all, func(v *load.Verifier) bool { return v.HasPartition(c.Partition) })
	}))
	sum.Add(unread)
	return sum
}

// execute runs a benchmark, cleans up and prints the report. It fails if the Verifier has found a problem.
func (r *runner) execute(cmd *cobra.Command, run func(context.Context) (*load.Report, *load.Verifier, error)) error {
	r.progress = cmd.ErrOrStderr()
	report, v, err := run(cmd.Context())
	if err = r.close(err); err != nil {
		return err
	}
	err = r.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printReport(w, report) })
	return errors.Join(verificationError(v), err)
}

// verificationError returns an error if v found a discrepancy. v may be nil.
func verificationError(v *load.Verifier) error {
	if v == nil || v.OK() {
		return nil
	}
	return cli.WithCode(cli.ExitIncorrect, "records read differ from those acknowledged: lost %d, duplicated %d, "+
		"reordered %d, altered %d, unexpected %d\n  %s",
		v.Lost, v.Duplicated, v.Reordered, v.Altered, v.Unexpected, strings.Join(v.Findings, "\n  "))
}
