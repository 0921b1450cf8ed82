package metrics

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
)

func topicID(n int) event.UUID { return event.UUID{1, byte(n >> 16), byte(n >> 8), byte(n)} }

// publishTopics gives b the topics t0, t1 and so on, each with a replica of as many bytes as its number.
func publishTopics(t testing.TB, b *Broker, count int) *metadata.Image {
	edit, n := metadata.New(event.UUID{1}).Edit(), Snapshot{}
	for i := range count {
		nodes := []event.NodeID{1}
		for _, r := range []metadata.Record{
			&metadata.TopicRecord{Name: fmt.Sprint("t", i), ID: topicID(i)},
			&metadata.PartitionRecord{Topic: topicID(i), Replicas: nodes, ISR: nodes, Leader: 1},
		} {
			if err := edit.ApplySnapshotRecord(r); err != nil {
				t.Fatal(err)
			}
		}
		n.Shard.Sizes = append(n.Shard.Sizes, shard.ReplicaBytes{Topic: topicID(i), Bytes: int64(i)})
	}
	n.Image = edit.Image()
	b.Workers[0].Publish(&n)
	return n.Image
}

func newTopicBroker(t testing.TB, limit, topics int) (*Broker, *metadata.Image) {
	b := New(1)
	b.Topics.Limit = limit
	return b, publishTopics(t, b, topics)
}

func countFetch(b *Broker, im *metadata.Image, topic, bytes int) {
	c := b.Topics.Counter(im)
	c.Count(&event.Fetch{Partitions: []event.FetchPartition{{ID: topicID(topic)}}},
		&event.FetchReply{Partitions: []event.FetchPartitionReply{{Records: [][]byte{make([]byte, bytes)}}}})
	c.Flush()
}

func twoRecords() record.Batch {
	w := record.NewBuilder()
	w.Add(0, nil, []byte("a"))
	w.Add(0, nil, []byte("b"))
	return w.Build()
}

func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(text, "\nhighwater_topic_"+line+"\n") {
			t.Errorf("the scrape lacks highwater_topic_%s", line)
		}
	}
}

func TestTopics_CountEachKindOfResponse(t *testing.T) {
	b, im := newTopicBroker(t, 10, 3)
	batch, records := twoRecords(), [][]byte{make([]byte, 7)}
	c := b.Topics.Counter(im)
	c.Count(&event.Produce{Partitions: []event.ProducePartition{
		{Name: "t1", Batch: batch}, {ID: topicID(1), Batch: batch}, {Name: "t2"}, {Name: "unknown"},
	}}, &event.ProduceReply{Partitions: []event.ProducePartitionReply{
		{}, {}, {Code: event.CodeCorruptMessage}, {Code: event.CodeUnknownTopicOrPartition},
	}})
	c.Count(&event.Fetch{}, &event.FetchReply{ // incremental
		Named:      []event.FetchPartition{{Name: "t2"}, {Name: "t1"}},
		Partitions: []event.FetchPartitionReply{{Records: records}, {Code: event.CodeOffsetOutOfRange}},
	})
	c.Count(&event.ShareFetch{}, &event.ShareFetchReply{
		Partitions: []event.ShareFetchResult{{TP: event.TP{Topic: topicID(2)}, Records: records}},
	})
	c.Flush()
	text := scrape(t, source{counts: b})
	wantLines(t, text, fmt.Sprint(`produced_bytes_total{topic="t1"} `, 2*len(batch)),
		`produced_records_total{topic="t1"} 4`, `fetched_bytes_total{topic="t2"} 14`,
		`errors_total{api="Produce",topic="t2"} 1`, `errors_total{api="Fetch",topic="t1"} 1`,
		`size_bytes{topic="t2"} 2`, `produced_bytes_total{topic="t0"} 0`)
	if strings.Contains(text, `topic="unknown"`) {
		t.Error("a topic that does not exist has a series")
	}

	publishTopics(t, b, 2)
	if strings.Contains(scrape(t, source{counts: b}), `topic="t2"`) {
		t.Error("a deleted topic still has a series")
	}
}

func TestTopics_ScrapeIsBoundedWithTenThousand(t *testing.T) {
	const limit, topics = 1000, 10_000
	b, im := newTopicBroker(t, limit, topics)
	for i := range topics {
		countFetch(b, im, i, 1)
	}
	countFetch(b, im, 5, 99)
	text := scrape(t, source{counts: b})
	if got, want := strings.Count(text, "\nhighwater_topic_"), 6*(limit+1); got != want {
		t.Errorf("got %d series, want %d", got, want)
	}
	wantLines(t, text, `fetched_bytes_total{topic="t5"} 100`, `fetched_bytes_total{topic="(other)"} 9000`,
		`size_bytes{topic="t9999"} 9999`, `size_bytes{topic="(other)"} 4.04955e+07`)
}

func TestTopics_BusyTopicReplacesAQuietOne(t *testing.T) {
	b, im := newTopicBroker(t, 1, 2)
	start := time.Now()
	for _, step := range []struct {
		at            time.Duration
		first, second int // bytes
		want          string
	}{
		{0, 10, 1, "t0=10 (other)=1 "},
		{rankInterval, 10, 20, "t0=20 (other)=21 "},
		{rankInterval + time.Second, 10, 100, "t0=30 (other)=121 "},
		{2 * rankInterval, 10, 100, "t1=100 (other)=121 "},
		{2*rankInterval + time.Second, 10, 100, "t1=200 (other)=131 "},
	} {
		countFetch(b, im, 0, step.first)
		countFetch(b, im, 1, step.second)
		got := ""
		for _, s := range b.Topics.series(start.Add(step.at), im, nil) {
			got += fmt.Sprintf("%s=%d ", s.name, s.counts[topicFetchedBytes])
		}
		if got != step.want {
			t.Errorf("after %v: got %s, want %s", step.at, got, step.want)
		}
	}
}

func TestTopics_RatesCoverTopicsWithoutSeries(t *testing.T) {
	b, im := newTopicBroker(t, 1, 3)
	start := time.Now()
	b.Topics.sample(start, im)
	countFetch(b, im, 0, 50)
	b.Topics.series(start, im, nil)
	countFetch(b, im, 1, 10)
	b.Topics.sample(start.Add(5*time.Second), im)
	if got, want := fmt.Sprint(b.Topics.Rates()), "map[t0:{0 10 0} t1:{0 2 0}]"; got != want {
		t.Errorf("got the rates %s, want %s", got, want)
	}
}

// countOneProduce returns a function that counts a request on its own, which is the most that one can cost.
func countOneProduce(t testing.TB, topics int) func() {
	b, im := newTopicBroker(t, 1000, topics)
	request := &event.Produce{Partitions: []event.ProducePartition{{Name: "t0", Batch: twoRecords()}}}
	reply := event.NewProduceReply(1, event.CodeNone)
	return func() {
		c := b.Topics.Counter(im)
		c.Count(request, reply)
		c.Flush()
	}
}

// MT-1: only the first request for a topic allocates.
func TestTopics_CountingAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(100, countOneProduce(t, 1)); n != 0 {
		t.Errorf("got %.0f allocations, want 0", n)
	}
}

func BenchmarkTopics_CountProduce(b *testing.B) {
	for _, topics := range []int{1, 10_000} {
		b.Run(fmt.Sprint(topics, "-topics"), func(b *testing.B) {
			count := countOneProduce(b, topics)
			for b.Loop() {
				count()
			}
		})
	}
}

func BenchmarkTopics_Scrape(b *testing.B) {
	for _, topics := range []int{0, 1000, 10_000} {
		b.Run(fmt.Sprint(topics, "-topics"), func(b *testing.B) {
			broker, im := newTopicBroker(b, 1000, topics)
			for i := range topics {
				countFetch(broker, im, i, 1+i)
			}
			size := 0
			for b.Loop() {
				size = len(scrape(b, source{counts: broker}))
			}
			b.ReportMetric(float64(size), "bytes/scrape")
		})
	}
}
