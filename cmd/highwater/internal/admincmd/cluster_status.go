package admincmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// statusCheck holds the flags of `cluster status`.
type statusCheck struct {
	cli.Client
	out     cli.Output
	restart int32
	wait    time.Duration
}

func newClusterStatus() *cobra.Command {
	s := &statusCheck{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Check the health of a cluster",
		Long: `Report cluster health, and exit with code 10 if there is a problem. Findings have stable IDs for
scripts:

  no-controller                 a majority of metadata voters is unreachable, so metadata cannot change
  broker-fenced                 a registered broker has not sent a recent heartbeat
  broker-unreachable            a broker does not respond at its advertised address, or shares it with another
  broker-degraded               a running broker is far slower than its peers, keeps pausing, or makes no progress
  link-broken                   a running broker cannot reach another one's inter-broker listener
  disk-offline                  a running broker has replicas on a failed or missing disk
  partitions-unwritable         a leader rejects writes, for example because its disk is full or has failed
  partitions-offline            partitions have no leader and cannot be read or written
  partitions-under-min-isr      too few replicas are in sync: acks=all is rejected and consumers see no new records
  partitions-recovering         not all replicas have caught up since an unclean leader election
  partitions-under-replicated   partitions have replicas that are out of sync
  replicas-diverged             followers have stopped, because their leader lacks committed records
  replica-damaged               a replica has lost or corrupt records that are not repaired yet
  replica-mismatch              two intact replicas have different committed records
  coordinator-stopped           a coordinator cannot replay a record of its internal topic
  metadata-log-read-only        a broker cannot append to its metadata log
  transactions-ended            in the last 30s, a leader has ended transactions after a loss of records
  pool-full                     a client is refused, because a pool of memory, connections or groups is full
  dead-letters-blocked          a share group cannot write to its dead-letter topic, and will stall
  remote-storage-failing        tiered storage cannot upload, delete or read objects
  directory-unused              a directory of log.dirs has no shard
  shard-damaged                 a shard cannot be recovered, and waits to be rebuilt
  store-read-only               a write has failed, and the store reopens once its disk works
  store-failed                  a store keeps failing, and the broker reopens it less and less often
  file-inaccessible             permissions, a mount or a lack of resources keep a broker from a file
  disk-stalled                  a disk has not completed a read or write for 10s
  mirror-failing                a mirror has failed to copy a partition for 5s
  mirror-stopped                a mirror has stopped copying a partition
  failback-unfinished           a failback has made topics read-only, and has not truncated them
  log-output-blocked            a broker cannot write to its standard error
  certificate-reload-failing    a broker cannot read or use its TLS files, and keeps the previous ones
  signing-keys-failing          a broker cannot fetch the keys that sign OAuth tokens
  dns-failing                   a broker's name servers do not resolve the names of other brokers
  wrong-broker-at-address       another broker, or one of another cluster, responds at a broker's address
  connections-exhausted         a broker rejects connections, usually because its open file limit is too low
  voter-lagging                 a voter has not caught up with the metadata log for 5s
  voter-replaced                a voter has a new data directory and has not regained its vote yet
  quorum-without-spare          one more voter failure would leave the quorum without a majority
  voters-share-rack             the quorum depends on one rack, although three have nodes that could vote
  canary-failing                a canary's writes, reads or connections have failed for 30s
  canary-violation              a canary has found a record lost, duplicated, reordered or corrupted
  internal-topics-few-replicas  offsets, transactions or schemas have fewer replicas than the cluster should give them

The warning topics-few-replicas lists topics with one replica, or fewer than the default. It does not
change the exit code. Neither do the lines on self-healing, which say what the controller has done, and
what it is waiting for. Neither do canary-silent and canary-unprobed; see 'highwater canary'.
Other warnings are replicas-share-rack, for partitions that could be spread better, broker-drained,
shards-uneven, for a topic that loads some cores and disks far more than others,
and remote-storage-overwrites, for an object store that ignores create-only writes.

If there is no finding, but a request for one of these checks has failed or the user may not describe all
topics, the warning checks-incomplete says so and the exit code is 15. With a finding, the exit code is
10, and only hidden topics cause that warning.

With --restart, report instead whether stopping that broker would interrupt service:

  restart-loses-quorum            too few other voters are healthy
  restart-under-min-isr           partitions would be below min.insync.replicas until other replicas catch up
  restart-without-spare-replica   partitions have no more replicas than min.insync.replicas`,
		Example: `  highwater cluster status
  highwater cluster status --restart 2 --wait 10m && ssh b2 systemctl restart highwater
  highwater cluster status --output json | jq -r '.findings[] | [.id, .count] | @tsv'`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("restart") {
				return s.run(cmd, s.checkHealth)
			}
			return s.run(cmd, s.checkRestart)
		},
	}
	s.AddClientFlags(cmd)
	s.out.AddOutputFlag(cmd)
	cmd.Flags().Int32Var(&s.restart, "restart", 0, "check whether `BROKER` is safe to restart")
	cmd.Flags().DurationVar(&s.wait, "wait", 0, "how long to repeat the check until it passes")
	return cmd
}

// run repeats check until it passes or --wait has elapsed, and prints the last result.
func (s *statusCheck) run(cmd *cobra.Command, check func(context.Context, *kgo.Client, io.Writer) error) error {
	const pause = 500 * time.Millisecond
	var report bytes.Buffer
	deadline, announced := time.Now().Add(s.wait), false
	err := admin.Retry(cmd.Context(), admin.Every(pause), func() (bool, error) {
		report.Reset()
		err := s.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error { return check(ctx, cl, &report) })
		coded, _ := errors.AsType[*cli.CodedError](err)
		if err == nil || time.Until(deadline) < pause || coded != nil && coded.Code == cli.ExitUsage {
			return false, err
		}
		if !announced {
			cli.Linef(cmd.ErrOrStderr(), "waiting up to %s: %s", s.wait, admin.ErrorText(err))
			announced = true
		}
		return true, err
	})
	if err != nil && cmd.Context().Err() != nil {
		return cmd.Context().Err()
	}
	_, failed := report.WriteTo(cmd.OutOrStdout())
	return errors.Join(err, failed)
}

func (s *statusCheck) checkHealth(ctx context.Context, cl *kgo.Client, w io.Writer) error {
	f, err := admin.CheckHealth(ctx, cl)
	if err != nil {
		return err
	}
	if err := s.out.Print(w, f, func(w io.Writer) { printClusterStatus(w, f) }); err != nil {
		return err
	}
	return healthError(f)
}

// healthError returns the error that gives `cluster status` its exit code, or nil for a healthy cluster.
func healthError(f *admin.Cluster) error {
	switch {
	case len(f.Findings) > 0:
		return cli.WithCode(cli.ExitFinding, "cluster %s: %d finding(s)", f.ID, len(f.Findings))
	case f.IsIncomplete():
		return cli.WithCode(cli.ExitPartial, "cluster %s: no finding, but some checks are incomplete", f.ID)
	}
	return nil
}

func (s *statusCheck) checkRestart(ctx context.Context, cl *kgo.Client, w io.Writer) error {
	r, err := admin.CheckRestart(ctx, cl, s.restart)
	if err != nil {
		return err
	}
	err = s.out.Print(w, r, func(w io.Writer) {
		if r.Safe {
			cli.Linef(w, "broker %d is safe to restart", r.Node)
		} else {
			printFindings(w, r.Findings)
		}
	})
	if err != nil || r.Safe {
		return err
	}
	return cli.WithCode(cli.ExitFinding, "broker %d is not safe to restart", r.Node)
}

func printClusterStatus(w io.Writer, f *admin.Cluster) {
	up := 0
	for _, b := range f.Brokers {
		if !b.Fenced {
			up++
		}
	}
	brokers := fmt.Sprintf("%d of %d brokers up", up, len(f.Brokers))
	if f.Quorum.Leader < 0 {
		brokers = fmt.Sprintf("%d brokers (liveness unknown)", len(f.Brokers))
	}
	cli.Linef(w, "cluster %s: %s, %d voter(s), %d topic(s) with %d partition(s)",
		f.ID, brokers, len(f.Quorum.Voters()), f.Topics, f.Partitions)
	switch {
	case len(f.Findings) > 0:
		printFindings(w, f.Findings)
	case f.IsIncomplete():
		cli.Linef(w, "not fully checked: broker %d is the active controller", f.Quorum.Leader)
	default:
		cli.Linef(w, "healthy: broker %d is the active controller", f.Quorum.Leader)
	}
	printCanaries(w, f.Canaries)
	for _, warning := range f.Warnings {
		cli.Linef(w, "warning (%s): %s", warning.ID, warning.Reason)
	}
	printHealing(w, f.Healing)
}

func printFindings(w io.Writer, findings []admin.Finding) {
	cli.Table(w, func(row func(columns ...any)) {
		row("FINDING", "COUNT", "REASON")
		for _, one := range findings {
			row(one.ID, one.Count, one.Reason)
		}
	})
}

func newClusterDescribe() *cobra.Command {
	var c cli.Client
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "List a cluster's brokers with their roles and partition counts",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				f, err := admin.DescribeCluster(ctx, cl)
				if err != nil {
					return err
				}
				if err := out.Print(cmd.OutOrStdout(), f, func(w io.Writer) { printCluster(w, f) }); err != nil {
					return err
				}
				if err := admin.CheckSeesAllTopics(ctx, cl); err != nil {
					return cli.WithCode(cli.ExitPartial, "the counts may be too low: %w", err)
				}
				return nil
			})
		},
	}
	c.AddClientFlags(cmd)
	out.AddOutputFlag(cmd)
	return cmd
}

func printCluster(w io.Writer, f *admin.Cluster) {
	cli.Linef(w, "cluster %s, %d topic(s) with %d partition(s), of which %d are offline",
		f.ID, f.Topics, f.Partitions, len(f.Offline))
	cli.Table(w, func(row func(columns ...any)) {
		row("BROKER", "ADDRESS", "RACK", "STATE", "METADATA", "LEADERS", "REPLICAS")
		for _, b := range f.Brokers {
			state, role := "up", "observer"
			if b.Fenced {
				state = "fenced"
			}
			for _, v := range f.Quorum.Voters() {
				if v.Node == b.Node {
					role = "voter"
				}
			}
			if b.Node == f.Quorum.Leader {
				role = "leader"
			}
			row(b.Node, b.Address, b.Rack, state, role, b.Leads, b.Replicas)
		}
	})
}
