package admin

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
)

// Quorum describes the metadata quorum. If no leader is reachable, Leader is -1 and Error gives the reason.
type Quorum struct {
	Leader        int32          `json:"leader"`
	Epoch         int32          `json:"epoch"`
	HighWatermark int64          `json:"high_watermark"`
	Members       []QuorumMember `json:"members"`
	Error         string         `json:"error,omitempty"`

	brokenLinks []event.Link // between unfenced brokers
	healing     *Healing
	duplicates  []event.Duplicate
	timedOut    bool // the broker that was asked got no response from the leader
}

// QuorumMember describes a voter or observer. SinceFetchMs and SinceCaughtUpMs are the milliseconds since it last
// fetched and since it last reached the leader's log end, or -1 if it never has.
type QuorumMember struct {
	Node            int32  `json:"node"`
	Directory       string `json:"directory"` // directory ID in base64, as in Kafka's tools
	Address         string `json:"address,omitempty"`
	Voter           bool   `json:"voter"`
	End             int64  `json:"end"`
	Lag             int64  `json:"lag"` // records; -1 if unknown
	SinceFetchMs    int64  `json:"since_fetch_ms"`
	SinceCaughtUpMs int64  `json:"since_caught_up_ms"`
}

// Voters returns the voting members.
func (q *Quorum) Voters() []QuorumMember {
	return slices.DeleteFunc(slices.Clone(q.Members), func(m QuorumMember) bool { return !m.Voter })
}

// NoLeaderError returns ErrNoController with the reason in Error, which may begin with the same words.
func (q *Quorum) NoLeaderError() error {
	return fmt.Errorf("%w: %s", ErrNoController, strings.TrimPrefix(q.Error, ErrNoController.Error()+": "))
}

// replaced reports whether a voter also runs as an observer, which means that it has a new data directory.
func (q *Quorum) replaced(voter int32) bool {
	return slices.ContainsFunc(q.Members, func(m QuorumMember) bool { return !m.Voter && m.Node == voter })
}

// DescribeQuorum returns the state of the metadata quorum (KIP-595). A missing leader is not an error: see Quorum.
func DescribeQuorum(ctx context.Context, cl kmsg.Requestor) (Quorum, error) {
	req, t := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewDescribeQuorumRequestTopic()
	t.Topic, t.Partitions = "__cluster_metadata", append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	switch {
	case err != nil:
		return Quorum{}, fmt.Errorf("describe metadata quorum: %w", err)
	case resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code,
		len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return Quorum{}, fmt.Errorf("describe metadata quorum: %w", ResponseError(resp.ErrorCode, resp.ErrorMessage))
	}
	p := &resp.Topics[0].Partitions[0]
	q := Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark, Members: []QuorumMember{}}
	details := api.QuorumDetails(resp)
	q.brokenLinks, q.healing, q.duplicates = details.BrokenLinks, newHealing(details.Healing), details.Duplicates
	q.timedOut = resp.ErrorCode == kerr.RequestTimedOut.Code
	if err := ResponseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		q.Leader, q.Error = -1, ErrorText(err)
	}
	end, now := int64(-1), int64(-1) // the leader's log end and clock; its own last fetch time is always now
	for _, s := range p.CurrentVoters {
		if s.ReplicaID == q.Leader {
			end, now = s.LogEndOffset, s.LastFetchTimestamp
		}
	}
	since := func(at int64) int64 {
		if at < 0 || now < 0 {
			return -1
		}
		return max(0, now-at)
	}
	for i, s := range slices.Concat(p.CurrentVoters, p.Observers) {
		m := QuorumMember{
			Node: s.ReplicaID, Directory: base64.RawURLEncoding.EncodeToString(s.ReplicaDirectoryID[:]),
			Voter: i < len(p.CurrentVoters),
			End:   s.LogEndOffset, Lag: -1, SinceFetchMs: since(s.LastFetchTimestamp),
			SinceCaughtUpMs: since(s.LastCaughtUpTimestamp),
		}
		if end >= 0 && m.End >= 0 {
			m.Lag = max(0, end-m.End)
		}
		for _, n := range resp.Nodes {
			if n.NodeID == m.Node && len(n.Listeners) > 0 {
				m.Address = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
			}
		}
		q.Members = append(q.Members, m)
	}
	return q, nil
}

// MemberID identifies a quorum member. Directory has the format of QuorumMember.Directory; it may be empty unless the
// node is known with several data directories.
type MemberID struct {
	Node      int32
	Directory string
}

// resolveDirectory returns the member's directory ID. If unspecified, it is looked up among the voters or observers.
func (m *MemberID) resolveDirectory(ctx context.Context, cl Client, voter bool) (id [16]byte, err error) {
	text := m.Directory
	if text == "" {
		q, err := DescribeQuorum(ctx, cl)
		if err != nil {
			return id, err
		}
		isVoter := slices.ContainsFunc(q.Voters(), func(f QuorumMember) bool { return f.Node == m.Node })
		found := slices.DeleteFunc(q.Members, func(f QuorumMember) bool { return f.Node != m.Node || f.Voter != voter })
		role := map[bool]string{true: "voter", false: "observer"}[voter]
		switch {
		case q.Leader < 0:
			return id, q.NoLeaderError()
		case len(found) == 0 && isVoter:
			return id, ErrAlreadyVoter
		case len(found) == 0:
			return id,
				fmt.Errorf(
					"node %d is not among the %ss of the metadata quorum\nList them with: highwater cluster quorum",
					m.Node, role)
		case len(found) > 1:
			return id, fmt.Errorf("node %d is an observer with %d directories\nChoose one with --directory; list "+
				"them with: highwater cluster quorum", m.Node, len(found))
		}
		text = found[0].Directory
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return id, fmt.Errorf("%w: %q is not a directory ID", ErrInvalidArgument, text)
	}
	return [16]byte(raw), nil
}

// ErrAlreadyVoter reports that AddVoter had nothing to do.
var ErrAlreadyVoter = errors.New("the node is already a voter")

// AddVoter promotes a caught-up observer to a voter (KIP-853). listener is its inter-broker address, and may be nil
// if the node has registered one.
func AddVoter(ctx context.Context, cl Client, timeout time.Duration, m MemberID, listener *config.Address) error {
	directory, err := m.resolveDirectory(ctx, cl, false)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = m.Node, directory, int32(timeout.Milliseconds())
	if listener != nil {
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name, l.Host, l.Port = "CONTROLLER", listener.Host, uint16(listener.Port)
		req.Listeners = append(req.Listeners, l)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

// RemoveVoter demotes a voter to an observer (KIP-853).
func RemoveVoter(ctx context.Context, cl Client, m MemberID) error {
	directory, err := m.resolveDirectory(ctx, cl, true)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = m.Node, directory
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
