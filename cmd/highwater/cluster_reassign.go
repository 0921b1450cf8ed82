package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// movePlan says where partitions shall lie, in the form that Kafka's kafka-reassign-partitions has.
type movePlan struct {
	Version    int    `json:"version"`
	Partitions []spot `json:"partitions"`
}

func readMovePlan(file string) ([]spot, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, usage("--plan: %w", err)
	}
	var p movePlan
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, usage("--plan %s: %w", file, err)
	}
	if p.Version != 1 || len(p.Partitions) == 0 {
		return nil, usage("--plan %s: it has no partitions, or is of a version other than 1", file)
	}
	return p.Partitions, nil
}

// parseMove reads TOPIC=1,2,3 or TOPIC:PARTITION=1,2,3.
func parseMove(arg string) (w wanted, nodes []int32, err error) {
	name, list, ok := strings.Cut(arg, "=")
	if !ok {
		return w, nil, usage("%q is not TOPIC=NODE,NODE... or TOPIC:PARTITION=NODE,NODE...", arg)
	}
	if w, err = parseWanted(name); err != nil {
		return w, nil, err
	}
	for text := range strings.SplitSeq(list, ",") {
		n, err := nodeOf(strings.TrimSpace(text))
		if err != nil {
			return w, nil, err
		}
		nodes = append(nodes, n)
	}
	return w, nodes, nil
}

// send says where the partitions that w names shall lie. Those of a whole topic are led in turn.
func (w wanted) send(all []spot, nodes []int32) ([]spot, error) {
	chosen, err := choose(all, []wanted{w})
	for i := range chosen {
		first := 0
		if w.partition < 0 {
			first = int(chosen[i].Partition) % len(nodes)
		}
		chosen[i].Replicas = slices.Concat(nodes[first:], nodes[:first])
	}
	return chosen, err
}

// reassigning is what cluster reassign is asked for.
type reassigning struct {
	client
	out          output
	plan         string
	list, cancel bool
	wait         time.Duration
	begun        []spot // what was asked for
}

func newClusterReassign() *cobra.Command {
	r := &reassigning{}
	cmd := &cobra.Command{
		Use:   "reassign [TOPIC[:PARTITION]=NODE,...]...",
		Short: "Move partitions to other brokers, while they are used",
		Long: `Each partition gets the replicas that are named, the one first that shall lead it; the partitions of a whole topic are led in turn. A broker
that has a partition keeps it until all that shall have it are in sync: then it leaves, and deletes its files. The command ends when the moves have begun;
--wait waits for their end.

--plan FILE has the form of Kafka's kafka-reassign-partitions, and of 'cluster drain --plan --output json':
  {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}`,
		Example: `  highwater cluster reassign orders=1,2,4
  highwater cluster reassign orders:0=4,2,1 orders:1=2,4,1 --wait 1h
  highwater cluster reassign --plan moves.json
  highwater cluster reassign --list
  highwater cluster reassign --cancel orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.run(cmd, args); err != nil {
				return err
			}
			return r.arrived(cmd)
		},
	}
	r.flags(cmd)
	r.out.flag(cmd)
	cmd.Flags().StringVar(&r.plan, "plan", "", "a `FILE` that says where partitions shall lie")
	cmd.Flags().BoolVar(&r.list, "list", false, "only list the partitions that are on their way")
	cmd.Flags().BoolVar(&r.cancel, "cancel", false, "send partitions that are on their way back: those of the topics named, or all")
	waitFlag(cmd, &r.wait)
	return cmd
}

func waitFlag(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().DurationVar(wait, "wait", 0, "wait for so long until all is where it shall be, or end with exit code 3")
}

func (r *reassigning) run(cmd *cobra.Command, args []string) error {
	named := len(args) > 0
	switch {
	case r.list && (r.cancel || r.plan != "" || named), r.plan != "" && (r.cancel || named):
		return usage("cluster reassign: give partitions, --plan, --list or --cancel: one of them")
	case r.list:
		return r.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
			list, err := listMoving(ctx, cl)
			if err != nil {
				return err
			}
			return r.out.print(cmd.OutOrStdout(), list, func(w io.Writer) { printMoving(w, list) })
		})
	case r.cancel:
		return r.sendBack(cmd, args)
	case r.plan == "" && !named:
		return usage("cluster reassign: nothing to move: %s", cmd.UseLine())
	}
	var moves []spot
	var err error
	if r.plan != "" {
		if moves, err = readMovePlan(r.plan); err != nil {
			return err
		}
	}
	for _, arg := range args {
		if _, _, err := parseMove(arg); err != nil {
			return err
		}
	}
	return r.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		if named {
			all, _, err := whereabouts(ctx, cl)
			if err != nil {
				return err
			}
			for _, arg := range args {
				w, nodes, _ := parseMove(arg) // it was parsed
				sent, err := w.send(all, nodes)
				if err != nil {
					return err
				}
				moves = append(moves, sent...)
			}
		}
		return r.move(cmd, ctx, cl, moves)
	})
}

// sendBack gives moves up.
func (r *reassigning) sendBack(cmd *cobra.Command, args []string) error {
	list, err := parseAllWanted(args)
	if err != nil {
		return err
	}
	return r.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		moving, err := listMoving(ctx, cl)
		if err != nil {
			return err
		}
		var back []spot
		for i := range moving {
			s := &moving[i].spot
			if len(list) == 0 || slices.ContainsFunc(list, func(w wanted) bool { return w.names(s) }) {
				back = append(back, spot{Topic: s.Topic, Partition: s.Partition}) // to where it was
			}
		}
		return r.move(cmd, ctx, cl, back)
	})
}

// move asks for moves, and tells what became of each.
func (r *reassigning) move(cmd *cobra.Command, ctx context.Context, cl *kgo.Client, moves []spot) error {
	verdicts, err := reassign(ctx, cl, r.timeout, moves)
	if err != nil {
		return err
	}
	err = r.out.print(cmd.OutOrStdout(), verdicts, func(w io.Writer) {
		refused := 0
		for _, v := range verdicts {
			if v.Error != "" {
				refused++
			}
		}
		say(w, "%d partition(s) are on their way, or there\nSee which are: highwater cluster reassign --list", len(verdicts)-refused)
	})
	if err == nil {
		err = failed(verdicts, "cannot be moved so")
	}
	r.begun = moves
	return err
}

// reassign asks for moves. Without replicas it is one back.
func reassign(ctx context.Context, cl *kgo.Client, patience time.Duration, moves []spot) ([]verdict, error) {
	verdicts := []verdict{}
	if len(moves) == 0 {
		return verdicts, nil
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = int32(patience.Milliseconds())
	for _, m := range moves {
		n := len(req.Topics) - 1
		if n < 0 || req.Topics[n].Topic != m.Topic {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = m.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		part := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		part.Partition, part.Replicas = m.Partition, m.Replicas
		req.Topics[n].Partitions = append(req.Topics[n].Partitions, part)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = refusal(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("to move partitions: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			v := verdict{Topic: t.Topic, Partition: p.Partition}
			v.take(p.ErrorCode, p.ErrorMessage)
			verdicts = append(verdicts, v)
		}
	}
	return verdicts, nil
}

// arrived waits until nothing that was asked for is on its way any more, if that is wanted.
func (r *reassigning) arrived(cmd *cobra.Command) error {
	if r.wait == 0 || len(r.begun) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), r.wait)
	defer cancel()
	p, left := newProgress(cmd.ErrOrStderr(), uint64(len(r.begun))), len(r.begun)
	defer p.clear()
	for {
		on := 0
		err := r.talk(ctx, func(ctx context.Context, cl *kgo.Client) error {
			moving, err := listMoving(ctx, cl)
			for i := range moving {
				if slices.ContainsFunc(r.begun, func(m spot) bool { return m.String() == moving[i].String() }) {
					on++
				}
			}
			return err
		})
		switch {
		case cmd.Context().Err() != nil:
			return cmd.Context().Err()
		case ctx.Err() != nil:
			return withCode(exitTimeout, "%d partition(s) are still on their way behind %s; they go on", left, r.wait)
		case err != nil:
			return err
		}
		for ; left > on; left-- {
			p.step()
		}
		if on == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func printMoving(w io.Writer, list []movingFacts) {
	if len(list) == 0 {
		say(w, "no partition is on its way")
		return
	}
	table(w, func(row func(workers ...any)) {
		row("PARTITION", "REPLICAS", "ADDING", "REMOVING")
		for i := range list {
			row(list[i].String(), list[i].Replicas, list[i].Adding, list[i].Removing)
		}
	})
}
