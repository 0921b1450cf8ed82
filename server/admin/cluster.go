package admin

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/diagnostics"
)

// Cluster is the state of a cluster as reported by its brokers. Partitions are listed as "topic-partition".
type Cluster struct {
	ID              string    `json:"cluster"`
	Brokers         []Broker  `json:"brokers"`
	Quorum          Quorum    `json:"quorum"`
	Topics          int       `json:"topics"`
	Partitions      int       `json:"partitions"`
	Offline         []string  `json:"offline_partitions"` // without a leader
	UnderReplicated []string  `json:"under_replicated_partitions"`
	UnderMinISR     []string  `json:"under_min_isr_partitions"` // a subset of UnderReplicated
	Recovering      []string  `json:"recovering_partitions"`    // after an unclean leader election
	Unwritable      []string  `json:"unwritable_partitions"`    // each followed by the leader's error
	Findings        []Finding `json:"findings"`
	// Warnings are risks that may be deliberate. They do not make the cluster unhealthy.
	Warnings []Finding `json:"warnings"`
	// Controllers has the running voters that are no brokers. Only CheckHealth sets it.
	Controllers []NodeReport `json:"controllers,omitempty"`
	// Canaries has the newest report of each canary.
	Canaries []diagnostics.ReceivedReport `json:"canaries,omitempty"`
	// Healing is nil for a standalone broker, without an active controller, and for a second after an election.
	Healing *Healing `json:"healing"`

	unchecked []string // the checks that a failed request has cut short, each with the error
}

// Broker describes a registered broker. It is fenced if the active controller has no recent heartbeat from it.
type Broker struct {
	Node     int32  `json:"node"`
	Address  string `json:"address"`
	Rack     string `json:"rack,omitempty"`
	Fenced   bool   `json:"fenced"`
	Leads    int    `json:"leads"`            // number of partitions it leads
	Replicas int    `json:"replicas"`         // number of replicas it hosts
	Offline  int    `json:"offline_replicas"` // all if it is fenced, and otherwise those on an offline disk
	Error    string `json:"error,omitempty"`  // why a request to Address failed

	Conditions []Condition `json:"conditions,omitempty"`

	mayDescribe bool // the broker allows the caller DESCRIBE on the cluster
}

// DescribeCluster collects the state of the brokers, partitions and metadata quorum, and runs the health checks. An
// unhealthy cluster is reported in Findings, not as an error.
func DescribeCluster(ctx context.Context, cl Client) (*Cluster, error) {
	c, _, err := describeCluster(ctx, cl, false)
	if err != nil {
		return nil, err
	}
	c.addUnchecked()
	return c, nil
}

// CheckHealth is DescribeCluster for a caller that takes the absence of findings as proof of health. It also
// compares the clocks, and has each node check its files now. The report is also incomplete, with or without findings,
// if the user may not describe all topics.
func CheckHealth(ctx context.Context, cl Client) (*Cluster, error) {
	c, _, err := describeCluster(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	c.noteFailure("the findings of hidden topics", CheckSeesAllTopics(ctx, cl))
	c.addUnchecked()
	return c, nil
}

// CheckHealthThrough is CheckHealth with a new client, which starts at the address seed and connects with dial.
func CheckHealthThrough(
	ctx context.Context, seed string, dial func(ctx context.Context, network, address string) (net.Conn, error),
) (*Cluster, error) {
	cl, err := NewClient(ctx, "highwater-health", kgo.SeedBrokers(seed), kgo.Dialer(dial))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return CheckHealth(ctx, cl)
}

// describeCluster runs the checks. With asksNodes, each node first repeats its own, and the clocks are compared.
func describeCluster(ctx context.Context, cl Client, asksNodes bool) (*Cluster, []Topic, error) {
	view, err := readView(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	cluster, topics := view.cluster, view.topics
	c := &Cluster{
		ID: cluster.ClusterID, Offline: []string{}, UnderReplicated: []string{}, UnderMinISR: []string{},
		Recovering: []string{}, Unwritable: []string{}, Findings: []Finding{}, Warnings: []Finding{},
	}
	for _, b := range cluster.Brokers {
		address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		c.Brokers = append(c.Brokers,
			Broker{Node: b.NodeID, Address: address, Rack: message(b.Rack), Fenced: b.IsFenced})
	}
	c.Topics = len(topics)
	minISR, err := readMinISR(ctx, view.source, topics, func(p Partition) bool { return len(p.ISR) < len(p.Replicas) })
	if err != nil {
		return nil, nil, err
	}
	for _, t := range topics {
		for i := range t.Partitions {
			c.addPartition(t.Name, &t.Partitions[i], minISR[t.Name])
		}
	}
	c.Quorum, c.Healing = view.quorum, view.quorum.healing
	c.probeBrokers(ctx, cl, topics)
	if asksNodes {
		c.checkNodes(ctx, cl)
	}
	c.checkDegraded()
	c.Findings = append(c.Findings, describeDuplicates(c.Quorum.duplicates)...)
	c.checkLinks(ctx, cl)
	c.checkDiverged(ctx, cl, topics)
	c.checkHealth()
	c.checkConditions()
	c.readCanaries(ctx, cl)
	c.checkCanaries()
	c.checkFailbacks(ctx, view.source)
	c.checkDeadLetters(ctx, cl)
	c.checkTiering(ctx, cl, topics)
	c.checkRedundancy(ctx, cl, topics)
	c.checkRacks(topics)
	c.checkDrained(ctx, cl)
	c.checkTrash(ctx, view.source)
	c.checkShards(ctx, cl, topics)
	if len(c.Findings) > 0 {
		c.unchecked = nil // With a finding, failed requests are expected, and would only distract from it.
	}
	return c, topics, nil
}

// addPartition adds one partition to the totals.
func (c *Cluster) addPartition(topic string, p *Partition, minISR int) {
	c.Partitions++
	name := fmt.Sprintf("%s-%d", topic, p.Partition)
	switch {
	case p.Leader < 0:
		c.Offline = append(c.Offline, name)
	case len(p.ISR) < len(p.Replicas):
		c.UnderReplicated = append(c.UnderReplicated, name)
		if len(p.ISR) < min(minISR, len(p.Replicas)) {
			c.UnderMinISR = append(c.UnderMinISR, name)
		}
	}
	if p.Recovering {
		c.Recovering = append(c.Recovering, name)
	}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if b.Node == p.Leader {
			b.Leads++
		}
		if slices.Contains(p.Replicas, b.Node) {
			b.Replicas++
		}
		if slices.Contains(p.Offline, b.Node) {
			b.Offline++
		}
	}
}

// readMinISR returns min.insync.replicas by topic. It queries only topics with a partition that matches.
func readMinISR(
	ctx context.Context, cl kmsg.Requestor, topics []Topic, match func(Partition) bool,
) (map[string]int, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, match) {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, t.Name,
				[]string{"min.insync.replicas"}
			req.Resources = append(req.Resources, r)
		}
	}
	minISR := map[string]int{}
	if len(req.Resources) == 0 {
		return minISR, nil
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("read min.insync.replicas: %w", err)
	}
	for _, r := range resp.Resources {
		if len(r.Configs) == 1 && r.Configs[0].Value != nil { // skip topics deleted in the meantime
			minISR[r.ResourceName], err = strconv.Atoi(*r.Configs[0].Value)
			if err != nil {
				return nil, err
			}
		}
	}
	return minISR, nil
}

// UnregisterBroker removes the registration of a stopped broker. It does not change the metadata quorum.
func UnregisterBroker(ctx context.Context, cl Client, node int32) error {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = node
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
