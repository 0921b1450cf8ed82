package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Connect returns a client that tolerates killed brokers and slow machines. A default client gives up if dialing
// takes ten seconds, or if a connection closes before the first response.
func Connect(addresses string, more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(more, kgo.SeedBrokers(strings.Split(addresses, ",")...), kgo.DialTimeout(time.Minute),
		kgo.AlwaysRetryEOF())...)
}

// Config describes the produce workload.
type Config struct {
	Address    string // comma-separated bootstrap addresses
	Topic      string
	Partitions int
	Clients    int
	Window     int // maximum unacknowledged records per client
	Filler     int // maximum padding per record, in bytes
	Size       int // if positive, a fixed record size in bytes; overrides Filler
	// A client sleeps for Pause after every Burst records. If Pause is 0, only Window limits the rate.
	Burst int
	Pause time.Duration
	Tries int // attempts per record; 0 for unlimited
	// Settings is the topic configuration for CreateTopic.
	Settings map[string]*string
	// Connection holds options for the producers and for the consumers that check them, such as TLS and SASL.
	Connection []kgo.Opt
	// Client holds producer options that override this package's defaults.
	Client []kgo.Opt
}

// Ledger is a set of producers and their acknowledged offsets.
type Ledger struct {
	Config
	clients []*client
	checker *checker // state of the last check, or nil
}

// New connects the clients. They send nothing yet.
func New(c Config) (*Ledger, error) {
	l := &Ledger{Config: c}
	for number := range c.Clients {
		cl, err := newClient(&l.Config, number)
		if err != nil {
			l.Close()
			return nil, err
		}
		l.clients = append(l.clients, cl)
	}
	return l, nil
}

// Close closes the clients and abandons unacknowledged records.
func (l *Ledger) Close() {
	for _, c := range l.clients {
		c.kafka.Close()
	}
}

// CreateTopic creates the topic with the default replication factor.
func (l *Ledger) CreateTopic(ctx context.Context) error {
	created, err := kadm.NewClient(l.clients[0].kafka).CreateTopic(ctx, int32(l.Partitions), -1, l.Settings, l.Topic)
	err = cmp.Or(err, created.Err)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", l.Topic, err)
	}
	return nil
}

// Run produces from every client until ctx is done. It does not wait for outstanding acknowledgements.
func (l *Ledger) Run(ctx context.Context) {
	var group sync.WaitGroup
	for _, c := range l.clients {
		group.Go(func() { c.run(ctx) })
	}
	group.Wait()
}

// Send synchronously produces n records from every client to each partition, one record per batch.
func (l *Ledger) Send(ctx context.Context, n int, partitions ...int) error {
	for range n {
		for _, partition := range partitions {
			if err := l.Append(ctx, partition); err != nil {
				return err
			}
		}
	}
	return nil
}

// Append synchronously produces one record from every client to partition.
func (l *Ledger) Append(ctx context.Context, partition int) error {
	for _, c := range l.clients {
		done := make(chan error, 1)
		c.send(partition, func(err error) { done <- err })
		select {
		case err := <-done:
			if err != nil {
				return fmt.Errorf("client %d, partition %d: %w", c.number, partition, err)
			}
		case <-ctx.Done():
			return fmt.Errorf("client %d, waiting for partition %d: %w", c.number, partition, ctx.Err())
		}
	}
	return nil
}

// Fork returns a copy of the ledger with new clients for the broker at address, which must have a copy of the log.
// They attempt each record at most tries times.
func (l *Ledger) Fork(address string, tries int) (*Ledger, error) {
	config := l.Config
	config.Address, config.Tries = address, tries
	fork, err := New(config)
	if err != nil {
		return nil, err
	}
	for i, c := range fork.clients {
		c.offsets = l.clients[i].ackedOffsets()
		for _, offsets := range c.offsets {
			for _, offset := range offsets {
				if offset >= 0 {
					c.count++
				}
			}
		}
	}
	return fork, nil
}

// Flush waits until everything that was sent is acknowledged.
func (l *Ledger) Flush(ctx context.Context) error {
	for _, c := range l.clients {
		if err := c.kafka.Flush(ctx); err != nil {
			return fmt.Errorf("client %d: flush: %w", c.number, err)
		}
	}
	return l.Err()
}

// Acked returns the number of records acknowledged so far.
func (l *Ledger) Acked() int {
	n := 0
	for _, c := range l.clients {
		c.mu.Lock()
		n += c.count
		c.mu.Unlock()
	}
	return n
}

// Err returns the first produce error of any client. With unlimited retries there should be none.
func (l *Ledger) Err() error {
	for _, c := range l.clients {
		c.mu.Lock()
		err := c.err
		c.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// AwaitAck waits until n more records are acknowledged.
func (l *Ledger) AwaitAck(ctx context.Context, n int) error {
	for want := l.Acked() + n; l.Acked() < want; time.Sleep(time.Millisecond) {
		if err := errors.Join(l.Err(), ctx.Err()); err != nil {
			return fmt.Errorf("%d of %d records are acknowledged: %w", l.Acked(), want, err)
		}
	}
	return nil
}

// client is one producer. It sends 0, 1, 2, ... to each partition.
type client struct {
	*Config
	number int
	kafka  *kgo.Client

	mu      sync.Mutex
	offsets [][]int64 // acknowledged offsets by partition and record number; -1 if pending
	count   int       // acknowledged records
	err     error
	gap     ackGap
}

func newClient(c *Config, number int) (*client, error) {
	tries := cmp.Or(c.Tries, 1<<30)
	cl, err := Connect(c.Address, append([]kgo.Opt{
		kgo.DefaultProduceTopic(c.Topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.MaxBufferedRecords(c.Window),
		kgo.ProducerLinger(time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // the padding would compress away
		kgo.RecordRetries(tries),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.MetadataMinAge(20 * time.Millisecond), // the default delays recovery from a dead broker by seconds
		kgo.UnknownTopicRetries(-1),
		kgo.StopProducerOnDataLossDetected(), // surface sequence errors instead of recovering from them
	}, slices.Concat(c.Connection, c.Client)...)...)
	if err != nil {
		return nil, fmt.Errorf("client %d: %w", number, err)
	}
	return &client{
		Config: c, number: number, kafka: cl, offsets: make([][]int64, c.Partitions), gap: ackGap{since: time.Now()},
	}, nil
}

func (c *client) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		c.send(i%c.Partitions, func(error) {})
		if c.Pause > 0 && (i+1)%c.Burst == 0 {
			time.Sleep(c.Pause)
		}
	}
}

// send produces the next record to partition, records the result and then calls done.
func (c *client) send(partition int, done func(error)) {
	c.mu.Lock()
	n := len(c.offsets[partition])
	c.offsets[partition] = append(c.offsets[partition], -1)
	c.mu.Unlock()
	r := &kgo.Record{Partition: int32(partition), Value: c.value(c.number, partition, n)}
	c.kafka.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		c.done(r, n, err)
		done(err)
	})
}

// value returns the payload of a client's n-th record in partition: an identifier and deterministic padding.
func (c *Config) value(client, partition, n int) []byte {
	v := fmt.Appendf(nil, "%d/%d/%d ", client, partition, n)
	filler := n * 7919 % (c.Filler + 1)
	if c.Size > 0 {
		filler = c.Size - len(v)
	}
	for range filler {
		v = append(v, byte('a'+n%26))
	}
	return v
}

func (c *client) done(r *kgo.Record, n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if c.err == nil {
			c.err = fmt.Errorf("client %d, record %d of partition %d was rejected: %w", c.number, n, r.Partition, err)
		}
		return
	}
	c.offsets[r.Partition][n] = r.Offset
	c.count++
	c.gap.end(time.Now())
}

// ackedOffsets returns a copy of c.offsets.
func (c *client) ackedOffsets() [][]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([][]int64, len(c.offsets))
	for p, offsets := range c.offsets {
		out[p] = append([]int64(nil), offsets...)
	}
	return out
}
