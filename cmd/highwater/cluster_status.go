package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// trouble is something that is wrong with a cluster, and with how many things of a kind. Its id is a contract: scripts rely on it.
type trouble struct {
	ID     string `json:"id"`
	Count  int    `json:"count"`
	Reason string `json:"why"`
}

const (
	findNoController    = "no-controller"
	findBrokerFenced    = "broker-fenced"
	findOffline         = "partitions-offline"
	findRecovering      = "partitions-recovering"
	findUnderReplicated = "partitions-under-replicated"
	findUnderMinISR     = "partitions-under-min-isr"
	findVoterLagging    = "voter-lagging"
	findNoSpareVoter    = "quorum-without-spare"
)

// voterPatience is how long a voter may be behind before it counts as lagging, in ms: a few times what a fetch takes.
const voterPatience = 5000

// judge finds what is wrong: each kind of trouble once.
func (f *clusterFacts) judge() {
	find := func(id string, count int, format string, args ...any) {
		if count > 0 {
			f.Findings = append(f.Findings, trouble{id, count, fmt.Sprintf(format, args...)})
		}
	}
	q := &f.Quorum
	if q.Leader < 0 {
		find(findNoController, 1, "nothing can be created or changed, and no broker can join: %s", q.Error)
	}
	var silent []string
	for _, b := range f.Brokers {
		if b.Fenced {
			silent = append(silent, fmt.Sprintf("%d (%s)", b.Node, b.Address))
		}
	}
	find(findBrokerFenced, len(silent), "registered, and nothing is heard of: broker %s", some(silent))
	find(findOffline, len(f.Offline), "%d of %d partitions have no leader (cluster elect says what each needs): %s", len(f.Offline), f.Partitions, some(f.Offline))
	find(findUnderMinISR, len(f.Short), "to %d of %d partitions nothing can be committed, too few replicas are in sync: %s",
		len(f.Short), f.Partitions, some(f.Short))
	find(findRecovering, len(f.Recovering), "of %d of %d partitions an operator gave records up, and not all replicas have followed since: %s",
		len(f.Recovering), f.Partitions, some(f.Recovering))
	find(findUnderReplicated, len(f.Thin), "%d of %d partitions lack a copy: %s", len(f.Thin), f.Partitions, some(f.Thin))
	if q.Leader < 0 {
		return // nobody knows how the voters are
	}
	voters, behind := q.voters(), []string(nil)
	for _, v := range voters {
		switch {
		case v.Behind < 0:
			behind = append(behind, fmt.Sprintf("%d since broker %d leads", v.Node, q.Leader))
		case v.Behind >= voterPatience:
			behind = append(behind, fmt.Sprintf("%d for %s", v.Node, milliseconds(v.Behind)))
		}
	}
	find(findVoterLagging, len(behind), "has not had the whole metadata log: voter %s", some(behind))
	well, need := len(voters)-len(behind), len(voters)/2+1
	if len(f.Brokers) > 1 && well <= need {
		find(findNoSpareVoter, 1, "%d of %d voters are well, and %d are needed: without one more of them nothing can be changed", well, len(voters), need)
	}
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// before is how long ago something was, for people.
func before(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return milliseconds(ms).String() + " ago"
}

// some are the first few of many.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

func newClusterStatus() *cobra.Command {
	var c client
	var out output
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Say whether a cluster is well, and what is wrong",
		Long: `status asks one broker about all, and ends with exit code 10 if something is wrong. Each finding has an id that scripts can rely on:

  no-controller                 most voters of the metadata cannot be reached: nothing can be created or changed
  broker-fenced                 a broker is registered, and nothing is heard of it
  partitions-offline            partitions have no leader: nobody can write or read them
  partitions-under-min-isr      so few replicas are in sync that nothing is committed: acks=all is refused, readers see nothing new
  partitions-recovering         records were given up (cluster elect --unclean-leader), and not all replicas have followed since
  partitions-under-replicated   partitions have fewer copies than they should
  voter-lagging                 a voter has not had the whole metadata log for 5 s
  quorum-without-spare          the next voter that is lost takes the majority with it`,
		Example: `  highwater cluster status
  highwater cluster status --output json | jq -r '.findings[] | [.id, .count] | @tsv'`,
		Args: exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				f, err := lookAround(ctx, cl)
				if err != nil {
					return err
				}
				if err := out.print(cmd.OutOrStdout(), f, func(w io.Writer) { printStatus(w, f) }); err != nil || len(f.Findings) == 0 {
					return err
				}
				return withCode(exitFinding, "cluster %s: %d finding(s)", f.ID, len(f.Findings))
			})
		},
	}
	c.flags(cmd)
	out.flag(cmd)
	return cmd
}

func printStatus(w io.Writer, f *clusterFacts) {
	up := 0
	for _, b := range f.Brokers {
		if !b.Fenced {
			up++
		}
	}
	brokers := fmt.Sprintf("%d of %d brokers up", up, len(f.Brokers))
	if f.Quorum.Leader < 0 {
		brokers = fmt.Sprintf("%d brokers, and nobody knows which of them are up", len(f.Brokers))
	}
	say(w, "cluster %s: %s, %d voter(s), %d topic(s) with %d partition(s)", f.ID, brokers, len(f.Quorum.voters()), f.Topics, f.Partitions)
	if len(f.Findings) == 0 {
		say(w, "well: broker %d leads the metadata", f.Quorum.Leader)
		return
	}
	table(w, func(row func(workers ...any)) {
		row("FINDING", "COUNT", "WHAT")
		for _, one := range f.Findings {
			row(one.ID, one.Count, one.Reason)
		}
	})
}

func newClusterDescribe() *cobra.Command {
	var c client
	var out output
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Describe a cluster: its brokers, and what they have",
		Args:  exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				f, err := lookAround(ctx, cl)
				if err != nil {
					return err
				}
				return out.print(cmd.OutOrStdout(), f, func(w io.Writer) { printCluster(w, f) })
			})
		},
	}
	c.flags(cmd)
	out.flag(cmd)
	return cmd
}

func printCluster(w io.Writer, f *clusterFacts) {
	say(w, "cluster %s, %d topic(s) with %d partition(s), of which %d are offline", f.ID, f.Topics, f.Partitions, len(f.Offline))
	table(w, func(row func(workers ...any)) {
		row("BROKER", "ADDRESS", "RACK", "STATE", "METADATA", "LEADS", "REPLICAS")
		for _, b := range f.Brokers {
			state, role := "up", "observer"
			if b.Fenced {
				state = "fenced"
			}
			for _, v := range f.Quorum.voters() {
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
