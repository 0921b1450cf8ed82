package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newClusterDrain() *cobra.Command {
	r := &reassigning{}
	var only bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move everything that a broker has to the others, before it goes for good",
		Long: `Each partition of the broker gets another one in its place: one that is up and does not have it, in another rack than the other replicas where there
is one, and with the least to do. The broker goes on meanwhile. With --plan nothing is moved: it prints what would be, and with --output json in the form
that 'cluster reassign --plan' reads.`,
		Example: `  highwater cluster drain 3 --plan
  highwater cluster drain 3 --wait 2h && highwater cluster remove-voter 3`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := nodeOf(args[0])
			if err != nil {
				return err
			}
			err = r.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				f, err := lookAround(ctx, cl)
				if err != nil {
					return err
				}
				if !slices.ContainsFunc(f.Brokers, func(b brokerFacts) bool { return b.Node == node }) {
					return fmt.Errorf("no broker %d is registered\nSee which are: highwater cluster describe", node)
				}
				all, _, err := whereabouts(ctx, cl)
				if err != nil {
					return err
				}
				moves, stuck := drain(node, f.Brokers, all)
				if len(stuck) > 0 {
					return fmt.Errorf("%d partition(s) have a replica on every other broker that is up: %s\nStart another broker, or give them fewer "+
						"replicas: highwater cluster reassign --help", len(stuck), some(stuck))
				}
				if only {
					return r.out.print(cmd.OutOrStdout(), movePlan{1, moves}, func(w io.Writer) { printMoves(w, node, all, moves) })
				}
				return r.move(cmd, ctx, cl, moves)
			})
			if err != nil {
				return err
			}
			return r.arrived(cmd)
		},
	}
	r.flags(cmd)
	r.out.flag(cmd)
	cmd.Flags().BoolVar(&only, "plan", false, "only print what would be moved")
	waitFlag(cmd, &r.wait)
	return cmd
}

func printMoves(w io.Writer, node int32, all, moves []spot) {
	if len(moves) == 0 {
		say(w, "broker %d has no partition", node)
		return
	}
	table(w, func(row func(workers ...any)) {
		row("PARTITION", "REPLICAS", "WOULD BE")
		for i := range moves {
			at := slices.IndexFunc(all, func(s spot) bool { return s.String() == moves[i].String() })
			row(moves[i].String(), all[at].Replicas, moves[i].Replicas)
		}
	})
}

// drain finds another broker for each partition that node has, and names those for which there is none.
func drain(node int32, brokers []brokerFacts, all []spot) (moves []spot, stuck []string) {
	moves = []spot{}
	has, leads := map[int32]int{}, map[int32]int{} // looked up only
	count := func(s *spot, by int) {
		for _, n := range s.Replicas {
			has[n] += by
		}
		leads[s.Replicas[0]] += by
	}
	for i := range all {
		count(&all[i], 1)
	}
	racks := map[int32]string{}
	for _, b := range brokers {
		racks[b.Node] = b.Rack
	}
	for i := range all {
		s := &all[i]
		at := slices.Index(s.Replicas, node)
		if at < 0 {
			continue
		}
		others := slices.Delete(slices.Clone(s.Replicas), at, at+1)
		free := slices.DeleteFunc(slices.Clone(brokers), func(b brokerFacts) bool { return b.Fenced || slices.Contains(s.Replicas, b.Node) })
		if len(free) == 0 {
			stuck = append(stuck, s.String())
			continue
		}
		crowd := func(b brokerFacts) (n int) { // replicas in its rack already
			for _, o := range others {
				if racks[o] == b.Rack {
					n++
				}
			}
			return n
		}
		best := slices.MinFunc(free, func(a, b brokerFacts) int {
			lead := 0
			if at == 0 {
				lead = cmp.Compare(leads[a.Node], leads[b.Node])
			}
			return cmp.Or(cmp.Compare(crowd(a), crowd(b)), lead, cmp.Compare(has[a.Node], has[b.Node]), cmp.Compare(a.Node, b.Node))
		})
		next := spot{s.Topic, s.Partition, slices.Insert(others, at, best.Node)}
		count(s, -1)
		count(&next, 1)
		moves = append(moves, next)
	}
	return moves, stuck
}
