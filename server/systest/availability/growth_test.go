package availability

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func TestGrowth_InternalTopicsSurviveLossOfFirstBroker(t *testing.T) {
	t.Parallel()
	const wait = 2 * time.Minute
	user := memoryHTTPUser{URL: "http://" + process.FreeAddress(t)}
	c := target.Highwater(t, highwater, 1, "http.listener="+user.URL[len("http://"):], "num.shards=1",
		"offsets.topic.num.partitions=10", "transaction.state.log.num.partitions=3")
	c.CreateTopic(t, "orders", 1)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 7, -1)
	target.Must(t, c.Admin(t).CommitAllOffsets(target.Deadline(t, wait), "billing", offsets))
	initProducer := func() (int64, error) {
		id, _, err := c.Client(t, kgo.TransactionalID("biller")).ProducerID(target.Deadline(t, 10*time.Second))
		return id, err
	}
	var producer int64
	target.Eventually(t, wait, func() (err error) {
		producer, err = initProducer()
		if err == nil {
			_, err = user.post(t.Context(), "/subjects/s/versions", map[string]string{"schema": `"string"`})
		}
		return err
	})

	first := c.Brokers[0]
	quorum := fmt.Sprintf("1@%s,2@%s,3@%s", process.FreeAddress(t), process.FreeAddress(t), process.FreeAddress(t))
	first.Stop(t)
	for i, data := range process.DataDirs(t, 2) {
		b := process.New(t, highwater, data, "--node-id", fmt.Sprint(i+2), "--quorum", quorum, "--shards", "1")
		b.Launch(t)
		c.Brokers = append(c.Brokers, b)
		c.Nodes = append(c.Nodes, target.Node{Process: b, Address: b.Address, Data: data})
	}
	first.AddArgs("--quorum", quorum)
	first.Start(t)
	for i, b := range c.Brokers[1:] {
		target.Must(t, b.AwaitReady())
		c.Run(t, 0, fmt.Sprint("cluster add-voter ", i+2))
	}
	c.Run(t, 0, "cluster status --wait 50s", "topics-few-replicas", "1 topic(s)", "orders (1)")
	c.Run(t, 0, "cluster reassign orders=1,2,3 --wait 50s")
	c.Run(t, 0, "topic list --internal", "__consumer_offsets", "__transaction_state", "__schemas")
	c.Run(t, 0, "cluster status --restart 1 --wait 50s")

	first.Kill(t)
	target.Eventually(t, wait, func() error {
		committed, err := c.Admin(t).FetchOffsets(target.Deadline(t, 10*time.Second), "billing")
		if err != nil {
			return err
		}
		got, _ := committed.Lookup("orders", 0)
		return target.Expect(got.At == 7, "got offset %+v, want 7", got)
	})
	target.Eventually(t, wait, func() error {
		id, err := initProducer()
		return target.Expect(err == nil && id == producer, "got producer %d and %v, want %d", id, err, producer)
	})
}
