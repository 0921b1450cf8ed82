package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Plan is the configuration shared by all connections of a run.
type Plan struct {
	Shape
	Seeds      []string // HOST:PORT of brokers
	Topic      string
	Partitions int
	Replicas   int16 // replication factor; -1 for the broker default
	Acks       int16
	Idempotent bool
	InFlight   int           // maximum in-flight requests per connection
	Rate       float64       // total value bytes per second; 0 for unlimited
	MaxBytes   int64         // total value bytes after which to stop; 0 to run until the window ends
	Timeout    time.Duration // maximum wait for a response
	Producers  int           // number of raw connections or kgo clients

	// Keyed makes each kgo producer give its records distinct keys, which select among all partitions.
	Keyed bool
	// Linger is how long a kgo producer waits to fill a batch; 0 for franz-go's default.
	Linger time.Duration

	// Dial, if not nil, opens all connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// AdminDial, if not nil, replaces Dial for the connections that carry no load.
	AdminDial func(ctx context.Context, network, address string) (net.Conn, error)
	// SASL holds the mechanism, if any. Only franz-go clients reauthenticate.
	SASL []sasl.Mechanism

	Leaders map[int32]string // leader address by partition, set by Prepare
	Groups  []string         // names of consumer groups, set by JoinGroups
}

// adminClient returns a client whose requests fail once ctx is done.
func (p *Plan) adminClient(ctx context.Context) (*kgo.Client, error) {
	dial := p.Dial
	if p.AdminDial != nil {
		dial = p.AdminDial
	}
	return kgo.NewClient(kgo.SeedBrokers(p.Seeds...), kgo.ClientID(clientID), kgo.Dialer(dial), kgo.WithContext(ctx),
		kgo.SASL(p.SASL...), kgo.RetryTimeout(p.Timeout), kgo.MetadataMinAge(10*time.Millisecond))
}

// Prepare creates the topic if create is set, and discovers the partition leaders. Call it before creating a Run.
func (p *Plan) Prepare(ctx context.Context, create bool) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	cl, err := p.adminClient(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	if create {
		if err := p.create(ctx, admin); err != nil {
			return errors.Join(err, ctx.Err())
		}
	}
	return p.awaitLeaders(ctx, admin)
}

func (p *Plan) create(ctx context.Context, admin *kadm.Client) error {
	configs := map[string]*string{}
	// A single-record batch can exceed BatchSize, and compression can expand a batch.
	if limit := max(p.BatchSize, p.RecordSize+100); limit > 1<<20 || p.Compressed && limit > 1<<20-64<<10 {
		configs["max.message.bytes"] = kadm.StringPtr(fmt.Sprint(limit + limit/64))
	}
	resp, err := admin.CreateTopic(ctx, int32(p.Partitions), p.Replicas, configs, p.Topic)
	if err == nil {
		err = resp.Err
	}
	if err != nil {
		if resp.ErrMessage != "" {
			err = fmt.Errorf("%w (%s)", err, resp.ErrMessage)
		}
		return fmt.Errorf("create topic %s with %d partitions: %w", p.Topic, p.Partitions, err)
	}
	return nil
}

// awaitLeaders waits until every partition has a leader.
func (p *Plan) awaitLeaders(ctx context.Context, admin *kadm.Client) error {
	for {
		m, err := admin.Metadata(ctx, p.Topic)
		if err != nil {
			return errors.Join(err, ctx.Err())
		}
		brokers := map[int32]string{}
		for _, b := range m.Brokers {
			brokers[b.NodeID] = fmt.Sprintf("%s:%d", b.Host, b.Port)
		}
		topic := m.Topics[p.Topic]
		p.Leaders = map[int32]string{}
		for _, d := range topic.Partitions {
			if address, ok := brokers[d.Leader]; ok && d.Err == nil {
				p.Leaders[d.Partition] = address
			}
		}
		if topic.Err == nil && len(p.Leaders) > 0 && len(p.Leaders) == len(topic.Partitions) {
			// Metadata can name a leader before it has taken over. ListOffsets confirms that it is serving.
			listed, err := admin.ListEndOffsets(ctx, p.Topic)
			if err == nil {
				err = listed.Error()
			}
			if err == nil {
				p.Partitions = len(p.Leaders)
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("topic %s: %d of %d partitions have a leader",
				p.Topic, len(p.Leaders), len(topic.Partitions)),
				topic.Err, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// EndOffsets returns the end offset of each partition.
func (p *Plan) EndOffsets(ctx context.Context) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	cl, err := p.adminClient(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, p.Topic)
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("list end offsets of topic %s: %w", p.Topic, errors.Join(err, ctx.Err()))
	}
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends, nil
}

// Delete removes the consumer groups and the topic.
func (p *Plan) Delete(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	cl, err := p.adminClient(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	return errors.Join(p.deleteGroups(ctx, admin), p.deleteTopic(ctx, admin))
}

func (p *Plan) deleteGroups(ctx context.Context, admin *kadm.Client) error {
	if len(p.Groups) == 0 {
		return nil
	}
	deleted, err := admin.DeleteGroups(ctx, p.Groups...)
	for _, g := range deleted.Sorted() {
		if !errors.Is(g.Err, kerr.GroupIDNotFound) { // A broker may drop an empty group without offsets.
			err = firstError(err, g.Err)
		}
	}
	if err != nil {
		return fmt.Errorf("delete the consumer groups of topic %s: %w", p.Topic, errors.Join(err, ctx.Err()))
	}
	return nil
}

func (p *Plan) deleteTopic(ctx context.Context, admin *kadm.Client) error {
	resp, err := admin.DeleteTopic(ctx, p.Topic)
	if err == nil {
		err = resp.Err
	}
	if err != nil {
		return fmt.Errorf("delete topic %s: %w", p.Topic, errors.Join(err, ctx.Err()))
	}
	return nil
}

// assignPartitions returns the broker and partitions for connection i of n. Connections are spread over the leaders
// round-robin, then each leader's partitions over its connections. If a leader has fewer partitions than connections,
// several connections share a partition.
func (p *Plan) assignPartitions(i, n int) (address string, partitions []int32, err error) {
	byLeader := map[string][]int32{}
	var order []string
	for partition := range int32(p.Partitions) {
		a, ok := p.Leaders[partition]
		if !ok {
			return "", nil, fmt.Errorf("partition %d has no leader", partition)
		}
		if byLeader[a] == nil {
			order = append(order, a)
		}
		byLeader[a] = append(byLeader[a], partition)
	}
	if n < len(order) {
		return "", nil, fmt.Errorf("%d brokers lead partitions of %s: use at least that many connections",
			len(order), p.Topic)
	}
	address = order[i%len(order)]
	led := byLeader[address]
	slot, slots := i/len(order), (n-i%len(order)+len(order)-1)/len(order)
	if len(led) < slots {
		return address, []int32{led[slot%len(led)]}, nil
	}
	for j := slot; j < len(led); j += slots {
		partitions = append(partitions, led[j])
	}
	return address, partitions, nil
}
