package scrape

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The reports are https://github.com/redpanda-data/redpanda/issues/643 and 18622.
func TestTopics_MatchTheClientsAndEndWithTheTopic(t *testing.T) {
	t.Parallel()
	var brokers []*harness
	http := strings.Replace(process.FreeAddress(t), "127.0.0.1", "127.0.0.{id}", 1)
	for i, b := range process.Cluster(t, highwater, process.DataDirs(t, 3), process.Direct,
		"--shards", "2", "--http", http) {
		brokers = append(brokers, &harness{b, strings.Replace(http, "{id}", fmt.Sprint(i+1), 1)})
	}
	await := func(series string, holds func(total float64) bool) (total float64) {
		t.Helper()
		target.Eventually(t, timeout, func() error {
			total = 0
			for _, b := range brokers {
				total += b.scrape(t)["highwater_topic_"+series]
			}
			return target.Expect(holds(total), "highwater_topic_%s adds up to %g", series, total)
		})
		return total
	}
	is := func(want float64) func(float64) bool { return func(got float64) bool { return got == want } }

	const records = 600
	ctx := t.Context()
	cl := target.Value(kgo.NewClient(kgo.SeedBrokers(brokers[0].Address), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer cl.Close()
	adm := kadm.NewClient(cl)
	target.Value(adm.CreateTopic(ctx, 6, 3, map[string]*string{"max.message.bytes": new("100000")}, "t"))
	var all []*kgo.Record
	for range records {
		all = append(all, &kgo.Record{Value: make([]byte, 100)})
	}
	target.Must(t, cl.ProduceSync(ctx, all...).FirstErr())
	cl.AddConsumeTopics("t")
	for seen := 0; seen < records; {
		seen += cl.PollFetches(ctx).NumRecords()
	}
	await(`produced_records_total{topic="t"}`, is(records))
	bytes := await(`produced_bytes_total{topic="t"}`, func(n float64) bool { return n > records*100 })
	await(`fetched_bytes_total{topic="t"}`, is(bytes))
	await(`size_bytes{topic="t"}`, is(3*bytes))
	const errors = `errors_total{api="Produce",topic="t"}`
	before := await(errors, func(float64) bool { return true }) // A new leader may have refused a batch.
	if cl.ProduceSync(ctx, &kgo.Record{Value: make([]byte, 200_000)}).FirstErr() == nil {
		t.Fatal("a record above max.message.bytes was accepted")
	}
	await(errors, func(n float64) bool { return n > before })

	brokers[2].Kill(t)
	brokers[2].Start(t)
	await(`size_bytes{topic="t"}`, is(3*bytes))
	target.Value(adm.DeleteTopic(ctx, "t"))
	for _, b := range brokers {
		target.Eventually(t, timeout, func() error {
			_, text := b.get(t, "/metrics")
			return target.Expect(!strings.Contains(text, `topic="t`), "the deleted topic still has series")
		})
	}
}
