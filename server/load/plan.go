package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"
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

// administer calls attempt until it succeeds, as retry does. Each call gets a new client, which has no stale metadata.
func (p *Plan) administer(ctx context.Context, attempt func(context.Context, *kadm.Client) error) error {
	return p.retry(ctx, func(ctx context.Context) error {
		cl, err := p.adminClient(ctx)
		if err != nil {
			return err
		}
		defer cl.Close()
		err = attempt(ctx, kadm.NewClient(cl))
		if errors.Is(err, syscall.ECONNREFUSED) && cl.Ping(ctx) != nil {
			return fmt.Errorf("%w: %w", errNoBroker, err)
		}
		return err
	})
}

// Prepare creates the topic if create is set, and discovers the partition leaders. Call it before creating a Run.
func (p *Plan) Prepare(ctx context.Context, create bool) error {
	if create {
		if err := p.create(ctx); err != nil {
			return err
		}
	}
	err := p.administer(ctx, func(ctx context.Context, admin *kadm.Client) (err error) {
		p.Leaders, err = p.findLeaders(ctx, admin)
		return err
	})
	if err != nil {
		return fmt.Errorf("find the leaders of topic %s: %w", p.Topic, err)
	}
	p.Partitions = len(p.Leaders)
	return nil
}

func (p *Plan) create(ctx context.Context) error {
	configs := map[string]*string{}
	// A single-record batch can exceed BatchSize, and compression can expand a batch.
	if limit := max(p.BatchSize, p.RecordSize+100); limit > 1<<20 || p.Compressed && limit > 1<<20-64<<10 {
		configs["max.message.bytes"] = kadm.StringPtr(fmt.Sprint(limit + limit/64))
	}
	attempts := 0
	err := p.administer(ctx, func(ctx context.Context, admin *kadm.Client) error {
		attempts++
		resp, err := admin.CreateTopic(ctx, int32(p.Partitions), p.Replicas, configs, p.Topic)
		err = cmp.Or(err, resp.Err)
		if attempts > 1 && errors.Is(err, kerr.TopicAlreadyExists) { // It is not provably the benchmark's to delete.
			return errors.New("it exists, possibly from an attempt that timed out: delete it, and repeat the run")
		}
		if err != nil && resp.ErrMessage != "" {
			return fmt.Errorf("%w (%s)", err, resp.ErrMessage)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create topic %s with %d partitions: %w", p.Topic, p.Partitions, err)
	}
	return nil
}

// findLeaders returns the address of each partition's leader. It fails unless all of them serve their partitions, and
// then still returns those that it has found.
func (p *Plan) findLeaders(ctx context.Context, admin *kadm.Client) (map[int32]string, error) {
	m, err := admin.Metadata(ctx, p.Topic)
	if err != nil {
		return p.Leaders, err
	}
	brokers := map[int32]string{}
	for _, b := range m.Brokers {
		brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	topic, leaders := m.Topics[p.Topic], map[int32]string{}
	for _, d := range topic.Partitions {
		if address, ok := brokers[d.Leader]; ok && d.Err == nil {
			leaders[d.Partition] = address
		}
	}
	if topic.Err != nil || len(leaders) == 0 || len(leaders) < len(topic.Partitions) {
		return leaders, fmt.Errorf("%d of %d partitions have a leader: %w", len(leaders), len(topic.Partitions),
			cmp.Or[error](topic.Err, kerr.LeaderNotAvailable))
	}
	// Metadata can name a leader before it has taken over. ListOffsets confirms that it is serving.
	listed, err := admin.ListEndOffsets(ctx, p.Topic)
	return leaders, cmp.Or(err, listed.Error())
}

// EndOffsets returns the end offset of each partition.
func (p *Plan) EndOffsets(ctx context.Context) (map[int32]int64, error) {
	var listed kadm.ListedOffsets
	err := p.administer(ctx, func(ctx context.Context, admin *kadm.Client) (err error) {
		listed, err = admin.ListEndOffsets(ctx, p.Topic)
		return cmp.Or(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("list end offsets of topic %s: %w", p.Topic, err)
	}
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends, nil
}

// Delete removes the consumer groups and the topic.
func (p *Plan) Delete(ctx context.Context) error {
	return errors.Join(p.deleteGroups(ctx), p.deleteTopic(ctx))
}

func (p *Plan) deleteGroups(ctx context.Context) error {
	if len(p.Groups) == 0 {
		return nil
	}
	err := p.administer(ctx, func(ctx context.Context, admin *kadm.Client) error {
		deleted, err := admin.DeleteGroups(ctx, p.Groups...)
		for _, g := range deleted.Sorted() {
			if !errors.Is(g.Err, kerr.GroupIDNotFound) { // A broker may drop an empty group without offsets.
				err = cmp.Or(err, g.Err)
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("delete the consumer groups of topic %s: %w", p.Topic, err)
	}
	return nil
}

func (p *Plan) deleteTopic(ctx context.Context) error {
	err := p.administer(ctx, func(ctx context.Context, admin *kadm.Client) error {
		resp, err := admin.DeleteTopic(ctx, p.Topic)
		err = cmp.Or(err, resp.Err)
		if errors.Is(err, kerr.UnknownTopicOrPartition) { // An attempt that timed out may have deleted it.
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("delete topic %s: %w", p.Topic, err)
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
