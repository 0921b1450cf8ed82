package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

// The names that the recipe uses.
const (
	topic            = "orders"
	sinkGroup        = "connect-orders"
	coordinatorGroup = "connect-orders-coord"
)

const (
	partitions = 3
	timeout    = 5 * time.Minute
)

// order is a record's value and a row. The first prices are whole numbers, and later ones are not.
type order struct {
	ID    int64   `json:"id"`
	Item  string  `json:"item"`
	Price float64 `json:"price"`
}

func newOrder(id int64) order { return order{id, fmt.Sprint("item ", id), float64(id/100) / 2} }

func (o order) record() *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: int32(o.ID % partitions), Value: target.Value(json.Marshal(o))}
}

type cluster struct {
	*target.Cluster
	t        *testing.T
	admin    *kadm.Client
	producer *kgo.Client
}

func newCluster(t *testing.T, nodes int) *cluster {
	c := target.Highwater(t, highwater, nodes, "num.shards=1")
	c.ClientOptions = []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	return &cluster{c, t, c.Admin(t), c.Client(t)}
}

// committed returns the sum of a group's offsets in a topic.
func (c *cluster) committed(group, topic string) (sum int64) {
	target.Eventually(c.t, timeout, func() error {
		offsets, err := c.admin.FetchOffsets(c.t.Context(), group)
		if err != nil { // franz-go would keep dialing a coordinator that has been killed.
			c.admin.Close()
			c.admin = c.Admin(c.t)
		}
		sum = 0
		for _, o := range offsets[topic] {
			sum += o.At
		}
		return err
	})
	return sum
}

// end returns the sum of a topic's end offsets.
func (c *cluster) end(topic string) (sum int64) {
	target.Eventually(c.t, timeout, func() error {
		offsets, err := c.admin.ListEndOffsets(c.t.Context(), topic)
		if err != nil {
			return err
		}
		sum = 0
		offsets.Each(func(o kadm.ListedOffset) { sum += o.Offset })
		return offsets.Error()
	})
	return sum
}

// writeAborted writes a transaction of n orders that must never reach the table.
func (c *cluster) writeAborted(topic string, partition int32, n int64) {
	client := c.Client(c.t, kgo.TransactionalID("aborts"))
	defer client.Close()
	target.Must(c.t, client.BeginTransaction())
	var records []*kgo.Record
	for id := range n {
		r := order{ID: id, Item: "aborted"}.record()
		r.Topic, r.Partition = topic, partition
		records = append(records, r)
	}
	target.Must(c.t, client.ProduceSync(c.t.Context(), records...).FirstErr())
	target.Must(c.t, client.EndTransaction(c.t.Context(), kgo.TryAbort))
}

// scenario follows one table through several clusters.
type scenario struct {
	*recipe
	written int64 // The table must have newOrder(id) for each id below this.
}

// write adds n orders. It does not record them, so a later call can use their IDs in another cluster.
func (s *scenario) write(c *cluster, n int64) error {
	var records []*kgo.Record
	for id := s.written; id < s.written+n; id++ {
		records = append(records, newOrder(id).record())
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	return c.producer.ProduceSync(ctx, records...).FirstErr()
}

// add writes n orders that the table must get.
func (s *scenario) add(c *cluster, n int64) error {
	err := s.write(c, n)
	s.written += n
	return err
}

// underLoad adds orders while do runs.
func (s *scenario) underLoad(c *cluster, do func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	var load errgroup.Group
	load.Go(func() (err error) {
		for err == nil && target.Sleep(ctx, 100*time.Millisecond) {
			err = s.add(c, 10)
		}
		return err
	})
	do()
	cancel()
	target.Must(s.t, load.Wait())
}

// awaitIdle waits until the sink has no lag, and its coordinator has dealt with every file that was announced. The last
// record of each partition must not be transactional, because the sink commits no offset beyond a marker.
func (s *scenario) awaitIdle(c *cluster) {
	s.t.Helper()
	target.Until(s.t, timeout, "the sink to have no lag", func() bool {
		return c.committed(sinkGroup, topic) == c.end(topic)
	})
	control := s.controlTopic()
	announced := c.end(control)
	target.Until(s.t, timeout, "the coordinator's next commit", func() bool {
		return c.committed(coordinatorGroup, control) >= announced
	})
}

// requireExact requires the table to have each order once, and nothing else.
func (s *scenario) requireExact(when string) {
	s.t.Helper()
	seen, repeated, wrong := map[int64]bool{}, 0, 0
	for _, row := range s.rows() {
		switch {
		case row != newOrder(row.ID) || row.ID >= s.written:
			wrong++
		case seen[row.ID]:
			repeated++
		default:
			seen[row.ID] = true
		}
	}
	if missing := s.written - int64(len(seen)); missing > 0 || repeated > 0 || wrong > 0 {
		s.t.Fatalf("%s: of %d orders, %d are missing and %d repeated; %d rows are wrong or aborted", when, s.written,
			missing, repeated, wrong)
	}
	s.t.Logf("%s: the table has each of %d orders once", when, s.written)
}

// killEverything kills the worker at three steps of its commit, and each broker once.
func (s *scenario) killEverything(c *cluster) {
	announced := func() {
		awaitChange(s.t, "the sink to announce files", func() int64 { return c.committed(sinkGroup, topic) })
	}
	committing := func() { awaitChange(s.t, "a commit to the table", s.metadataFiles) }
	committed := func() {
		committing()
		time.Sleep(20 * time.Millisecond) // The catalog is updated before the coordinator's offset.
	}
	for i, step := range []func(){announced, committing, committed} {
		step()
		s.kill()
		s.start(c)
		c.writeAborted(topic, int32(i), 30)
		committing()
		announced()
		c.Nodes[i].Kill(s.t)
		announced()
		c.Nodes[i].Start(s.t)
		target.Eventually(s.t, timeout, func() error {
			_, err := c.Try(s.t, 0, "cluster status")
			return err
		})
	}
}

// copier makes two equal clusters from source, as it is at the time of the call.
type copier func(t *testing.T, source *cluster) [2]*cluster

func restoreTwice(t *testing.T, source *cluster) (copies [2]*cluster) {
	location := "file://" + t.TempDir()
	source.Run(t, 0, "backup create --to "+location)
	for i := range copies {
		copies[i] = newCluster(t, 1)
		copies[i].Run(t, 0, "backup restore --from "+location)
	}
	return copies
}

func promoteTwice(t *testing.T, source *cluster) (copies [2]*cluster) {
	for i := range copies {
		c := newCluster(t, 1)
		c.Run(t, 0, "mirror create m --refresh 1s --topics orders|iceberg-.* --source "+source.Bootstrap())
		target.Until(t, timeout, "the mirror to copy the sink's offsets", func() bool {
			return c.committed(sinkGroup, topic) == source.committed(sinkGroup, topic)
		})
		target.Until(t, timeout, "the mirror to copy all orders", func() bool {
			return c.end(topic) == source.end(topic)
		})
		c.Run(t, 0, "mirror promote m --force")
		copies[i] = c
	}
	return copies
}

// failOver moves the sink to a copy of source that is behind the table, and returns that copy. A second copy shows what
// happens without prepare.py.
func (s *scenario) failOver(source *cluster, name string, makeCopies copier) *cluster {
	// The copies get orders that their group has not read. The table gets them afterwards, so they could be repeated.
	s.kill()
	target.Must(s.t, s.add(source, 300))
	copies := makeCopies(s.t, source)
	unprepared, prepared := copies[0], copies[1]

	// The table gets ahead of the copies. The aborted records stand for the control messages of a few hundred commits.
	source.writeAborted(s.controlTopic(), 0, 2000)
	target.Must(s.t, s.add(source, 600))
	s.start(source)
	s.awaitIdle(source)
	s.kill()
	for _, node := range source.Nodes {
		node.Kill(s.t)
	}

	// If a release of the sink corrects this loss, the guides no longer need their warning.
	target.Must(s.t, s.write(unprepared, 900))
	s.start(unprepared)
	s.awaitIdle(unprepared)
	s.kill()
	unprepared.Nodes[0].Kill(s.t)
	s.requireExact("after " + name + " without prepare.py, the sink has dropped 900 new orders without lag")

	s.prepare(prepared)
	target.Must(s.t, s.add(prepared, 900))
	s.start(prepared)
	s.awaitIdle(prepared)
	s.requireExact("after " + name + " with prepare.py")
	return prepared
}

func TestRecipe(t *testing.T) {
	s, c := &scenario{recipe: newRecipe(t)}, newCluster(t, 3)
	c.CreateTopic(t, topic, partitions)
	s.prepare(c)
	s.start(c)
	s.underLoad(c, func() { s.killEverything(c) })
	target.Must(t, s.add(c, partitions))
	s.awaitIdle(c)
	s.requireExact("after three kills of the worker and three of brokers")

	c = s.failOver(c, "a restore", restoreTwice)
	s.failOver(c, "a promotion", promoteTwice)
}
