package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/config"
)

func newClusterQuorum() *cobra.Command {
	var c client
	var out output
	cmd := &cobra.Command{
		Use:   "quorum",
		Short: "Describe who votes on the metadata, and how much of it each has",
		Args:  exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				q, err := describeQuorum(ctx, cl)
				if err != nil {
					return err
				}
				if err := out.print(cmd.OutOrStdout(), q, func(w io.Writer) { printQuorum(w, &q) }); err != nil || q.Leader >= 0 {
					return err
				}
				return withCode(exitFinding, "no broker leads the metadata: %s", q.Error)
			})
		},
	}
	c.flags(cmd)
	out.flag(cmd)
	return cmd
}

func printQuorum(w io.Writer, q *quorumFacts) {
	if q.Leader >= 0 {
		say(w, "broker %d leads epoch %d, committed up to offset %d", q.Leader, q.Epoch, q.HighWatermark)
	}
	table(w, func(row func(workers ...any)) {
		row("NODE", "ROLE", "ADDRESS", "DIRECTORY", "END", "LAG", "FETCHED", "HAD ALL")
		for _, m := range q.Members {
			role := "observer"
			if m.Votes {
				role = "voter"
			}
			if m.Node == q.Leader && m.Votes {
				role = "leader"
			}
			row(m.Node, role, m.Address, m.Directory, m.End, m.Lag, before(m.Silent), before(m.Behind))
		}
	})
}

// chosen is a member that an operator names by its node, and by its directory where the node has had two.
type chosen struct {
	node      int32
	directory string
}

func (m *chosen) flag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&m.directory, "directory", "", "`ID` of its data directory, as 'cluster quorum' prints it; needed only where the node has two")
}

func nodeOf(arg string) (int32, error) {
	id, err := strconv.ParseInt(arg, 10, 32)
	if err != nil || id < 0 {
		return 0, usage("%q is no node id", arg)
	}
	return int32(id), nil
}

// find is the directory of the member among those that vote, or do not.
func (m *chosen) find(ctx context.Context, cl *kgo.Client, votes bool) (id [16]byte, err error) {
	text := m.directory
	if text == "" {
		q, err := describeQuorum(ctx, cl)
		if err != nil {
			return id, err
		}
		found := slices.DeleteFunc(q.Members, func(f memberFacts) bool { return f.Node != m.node || f.Votes != votes })
		role := map[bool]string{true: "voter", false: "observer"}[votes]
		switch {
		case q.Leader < 0:
			return id, withCode(exitFinding, "no broker leads the metadata: %s", q.Error)
		case len(found) == 0:
			return id, fmt.Errorf("node %d is no %s of the metadata quorum\nSee who is: highwater cluster quorum", m.node, role)
		case len(found) > 1:
			return id, fmt.Errorf("node %d is an observer with %d directories\nName one with --directory: highwater cluster quorum", m.node, len(found))
		}
		text = found[0].Directory
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return id, usage("--directory %q is no id of a directory", text)
	}
	return [16]byte(raw), nil
}

func newClusterAddVoter() *cobra.Command {
	var c client
	var m chosen
	var at string
	cmd := &cobra.Command{
		Use:   "add-voter NODE",
		Short: "Give an observer a vote on the metadata",
		Long: `The node must run, and have fetched the whole metadata log. One that has lost its data directory gets its vote back by itself: add-voter is for
nodes that had none, and for those that were removed.`,
		Example: `  highwater cluster add-voter 4 --address 10.0.0.4:9192`,
		Args:    exactly(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if m.node, err = nodeOf(args[0]); err != nil {
				return err
			}
			req := kmsg.NewPtrAddRaftVoterRequest()
			if at != "" {
				if _, err := config.ParseAddress(at); err != nil {
					return usage("--address: %w", err)
				}
				host, port, _ := net.SplitHostPort(at) // it was parsed
				n, _ := strconv.ParseUint(port, 10, 16)
				l := kmsg.NewAddRaftVoterRequestListener()
				l.Name, l.Host, l.Port = "CONTROLLER", host, uint16(n)
				req.Listeners = append(req.Listeners, l)
			}
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if req.VoterDirectoryID, err = m.find(ctx, cl, false); err != nil {
					return err
				}
				req.VoterID, req.TimeoutMillis = m.node, int32(c.timeout.Milliseconds())
				resp, err := req.RequestWith(ctx, cl)
				if err == nil {
					err = refusal(resp.ErrorCode, resp.ErrorMessage)
				}
				if err == nil {
					say(cmd.OutOrStdout(), "node %d votes on the metadata", m.node)
				}
				return err
			})
		},
	}
	c.flags(cmd)
	m.flag(cmd)
	cmd.Flags().StringVar(&at, "address", "", "`HOST:PORT` where it listens for other brokers; needed only for a node that never voted")
	return cmd
}

func newClusterRemoveVoter() *cobra.Command {
	var c client
	var m chosen
	cmd := &cobra.Command{
		Use:   "remove-voter NODE",
		Short: "Take a node's vote on the metadata away",
		Long: `The node goes on as an observer, and with everything else that it does. Refused where too few of the other voters are heard of: nothing could
be changed any more.`,
		Example: `  highwater cluster remove-voter 3 && highwater cluster unregister-broker 3`,
		Args:    exactly(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if m.node, err = nodeOf(args[0]); err != nil {
				return err
			}
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				req := kmsg.NewPtrRemoveRaftVoterRequest()
				if req.VoterDirectoryID, err = m.find(ctx, cl, true); err != nil {
					return err
				}
				req.VoterID = m.node
				resp, err := req.RequestWith(ctx, cl)
				if err == nil {
					err = refusal(resp.ErrorCode, resp.ErrorMessage)
				}
				if err == nil {
					say(cmd.OutOrStdout(), "node %d has no vote on the metadata any more", m.node)
				}
				return err
			})
		},
	}
	c.flags(cmd)
	m.flag(cmd)
	return cmd
}

func newClusterUnregister() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "unregister-broker NODE",
		Short: "Forget a broker that will not come back",
		Long: `Refused while the broker is up, and while it has partitions that nobody else has. If it is started again later, it registers like a new one. Its vote
on the metadata is a thing of its own: see remove-voter.`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := nodeOf(args[0])
			if err != nil {
				return err
			}
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				req := kmsg.NewPtrUnregisterBrokerRequest()
				req.BrokerID = node
				resp, err := req.RequestWith(ctx, cl)
				if err == nil {
					err = refusal(resp.ErrorCode, resp.ErrorMessage)
				}
				if err == nil {
					say(cmd.OutOrStdout(), "broker %d is forgotten", node)
				}
				return err
			})
		},
	}
	c.flags(cmd)
	return cmd
}
