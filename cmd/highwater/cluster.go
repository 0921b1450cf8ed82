package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(func() *cobra.Command {
		return group("cluster", "See how a cluster is, change who belongs to it, and move its partitions",
			newClusterStatus(), newClusterDescribe(), newClusterQuorum(), newClusterAddVoter(), newClusterRemoveVoter(), newClusterUnregister(),
			newClusterReassign(), newClusterElect(), newClusterDrain())
	})
}

// clusterFacts are what one broker tells about all.
type clusterFacts struct {
	ID         string        `json:"cluster"`
	Brokers    []brokerFacts `json:"brokers"`
	Quorum     quorumFacts   `json:"quorum"`
	Topics     int           `json:"topics"`
	Partitions int           `json:"partitions"`
	Offline    []string      `json:"offline_partitions"` // without a leader
	Thin       []string      `json:"under_replicated_partitions"`
	Short      []string      `json:"under_min_isr_partitions"` // too few in sync to commit anything; among those above
	Recovering []string      `json:"recovering_partitions"`    // of which an operator gave records up
	Findings   []trouble     `json:"findings"`
}

// brokerFacts describe a broker that is registered. Fenced: the active controller hears nothing of it.
type brokerFacts struct {
	Node     int32  `json:"node"`
	Address  string `json:"address"`
	Rack     string `json:"rack,omitempty"`
	Fenced   bool   `json:"fenced"`
	Leads    int    `json:"leads"`    // partitions
	Replicas int    `json:"replicas"` // of partitions
}

// quorumFacts describe who leads the metadata. Leader is -1 where there is none that can be reached.
type quorumFacts struct {
	Leader        int32         `json:"leader"`
	Epoch         int32         `json:"epoch"`
	HighWatermark int64         `json:"high_watermark"`
	Members       []memberFacts `json:"members"`
	Error         string        `json:"error,omitempty"`
}

// memberFacts describe a voter or an observer. Times are in ms: since it fetched last, and since it last had everything; -1 for never.
type memberFacts struct {
	Node      int32  `json:"node"`
	Directory string `json:"directory"` // as Kafka's tools print it
	Address   string `json:"address,omitempty"`
	Votes     bool   `json:"votes"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"` // records; -1 if unknown
	Silent    int64  `json:"silent_ms"`
	Behind    int64  `json:"behind_ms"`
}

// voters are the members that vote.
func (q *quorumFacts) voters() []memberFacts {
	return slices.DeleteFunc(slices.Clone(q.Members), func(m memberFacts) bool { return !m.Votes })
}

// lookAround gathers everything that the status of a cluster is about.
func lookAround(ctx context.Context, cl *kgo.Client) (*clusterFacts, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	cluster, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(cluster.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("which brokers there are: %w", err)
	}
	f := &clusterFacts{ID: cluster.ClusterID, Offline: []string{}, Thin: []string{}, Short: []string{}, Recovering: []string{}, Findings: []trouble{}}
	for _, b := range cluster.Brokers {
		one := brokerFacts{Node: b.NodeID, Address: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), Fenced: b.IsFenced}
		if b.Rack != nil {
			one.Rack = *b.Rack
		}
		f.Brokers = append(f.Brokers, one)
	}
	topics, err := readTopics(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("which topics there are: %w", err)
	}
	f.Topics = len(topics)
	least, err := minISR(ctx, cl, topics)
	if err != nil {
		return nil, fmt.Errorf("how many replicas have to be in sync: %w", err)
	}
	for _, t := range topics {
		for i := range t.Partitions {
			f.count(t.Name, &t.Partitions[i], least[t.Name])
		}
	}
	f.Quorum, err = describeQuorum(ctx, cl)
	if err != nil {
		return nil, err
	}
	f.judge()
	return f, nil
}

// count takes in one partition, of which least replicas have to be in sync so that anything is committed.
func (f *clusterFacts) count(topic string, p *partitionFacts, least int) {
	f.Partitions++
	name := fmt.Sprintf("%s-%d", topic, p.Partition)
	switch {
	case p.Leader < 0:
		f.Offline = append(f.Offline, name)
	case len(p.ISR) < len(p.Replicas):
		f.Thin = append(f.Thin, name)
		if len(p.ISR) < min(least, len(p.Replicas)) {
			f.Short = append(f.Short, name)
		}
	}
	if p.Recovering {
		f.Recovering = append(f.Recovering, name)
	}
	for i := range f.Brokers {
		b := &f.Brokers[i]
		if b.Node == p.Leader {
			b.Leads++
		}
		if slices.Contains(p.Replicas, b.Node) {
			b.Replicas++
		}
	}
}

// minISR is min.insync.replicas of the topics that have a partition with a replica out of sync: the others need not be asked about.
func minISR(ctx context.Context, cl *kgo.Client, topics []topicFacts) (map[string]int, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, func(p partitionFacts) bool { return len(p.ISR) < len(p.Replicas) }) {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, t.Name, []string{"min.insync.replicas"}
			req.Resources = append(req.Resources, r)
		}
	}
	least := map[string]int{}
	if len(req.Resources) == 0 {
		return least, nil
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if len(r.Configs) == 1 && r.Configs[0].Value != nil { // not one that was deleted meanwhile
			if least[r.ResourceName], err = strconv.Atoi(*r.Configs[0].Value); err != nil {
				return nil, err
			}
		}
	}
	return least, nil
}

// describeQuorum asks for the quorum. That nobody leads it is a fact, and no error.
func describeQuorum(ctx context.Context, cl *kgo.Client) (quorumFacts, error) {
	req, t := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewDescribeQuorumRequestTopic()
	t.Topic, t.Partitions = "__cluster_metadata", append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	switch {
	case err != nil:
		return quorumFacts{}, fmt.Errorf("who leads the metadata: %w", err)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return quorumFacts{}, fmt.Errorf("who leads the metadata: %w", refusal(resp.ErrorCode, resp.ErrorMessage))
	}
	p := &resp.Topics[0].Partitions[0]
	q := quorumFacts{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark, Members: []memberFacts{}}
	if err := refusal(resp.ErrorCode, resp.ErrorMessage); err != nil {
		q.Leader, q.Error = -1, err.Error()
	}
	end, now := int64(-1), int64(-1) // the leader's: it has fetched just now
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
		m := memberFacts{
			Node: s.ReplicaID, Directory: base64.RawURLEncoding.EncodeToString(s.ReplicaDirectoryID[:]), Votes: i < len(p.CurrentVoters),
			End: s.LogEndOffset, Lag: -1, Silent: since(s.LastFetchTimestamp), Behind: since(s.LastCaughtUpTimestamp),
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

// refusal is the error that a broker answers with, in its own words where it has some.
func refusal(code int16, reason *string) error {
	err := kerr.ErrorForCode(code)
	var known *kerr.Error
	if err == nil || reason == nil || *reason == "" || !errors.As(err, &known) {
		return err
	}
	return fmt.Errorf("%s (%s)", *reason, known.Message)
}
