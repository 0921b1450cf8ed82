package node

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"testing"

	"github.com/highwater-log/highwater/server/config"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkProduce measures acks=all throughput for one in-process client, including the client's own cost.
func BenchmarkProduce(b *testing.B) {
	for _, size := range []int{100, 1 << 10, 16 << 10, 128 << 10} {
		for _, shards := range []string{"1", "2", "4"} {
			for _, loop := range []string{config.LoopPosix, config.LoopAuto} {
				b.Run(fmt.Sprintf("%dB/%s-shards/%s", size, shards, loop), func(b *testing.B) {
					benchProduce(b, size, shards, loop)
				})
			}
		}
	}
}

// benchServer starts a broker for the duration of the benchmark and waits until it is ready.
func benchServer(b *testing.B, more ...config.Setting) *Server {
	c, err := config.Load("", nil, append([]config.Setting{{Key: config.LogDirs, Value: b.TempDir()},
		{Key: config.Listeners, Value: "127.0.0.1:0"}}, more...))
	if err != nil {
		b.Fatal(err)
	}
	s, err := Start(c, Options{Log: slog.New(slog.DiscardHandler), Fatal: func(p any, _ func(io.Writer)) { panic(p) }})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		s.Stop()
		if err := s.Wait(); err != nil {
			b.Error(err)
		}
	})
	<-s.Ready()
	return s
}

// BenchmarkCreateTopic measures the time until a one-partition topic is committed and known to every shard, with 1 or
// 100 topics per request.
func BenchmarkCreateTopic(b *testing.B) {
	for _, many := range []int{1, 100} {
		b.Run(fmt.Sprintf("%d-in-a-request", many), func(b *testing.B) {
			cl, err := kgo.NewClient(kgo.SeedBrokers(benchServer(b).Addresses()...))
			if err != nil {
				b.Fatal(err)
			}
			defer cl.Close()
			admin, created := kadm.NewClient(cl), 0
			for b.Loop() {
				created++
				if created%many > 0 {
					continue
				}
				names := make([]string, many)
				for i := range names {
					names[i] = fmt.Sprint("t", created+i)
				}
				resp, err := admin.CreateTopics(b.Context(), 1, 1, nil, names...)
				if err == nil {
					err = resp.Error()
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func benchProduce(b *testing.B, size int, shards, loop string) {
	s := benchServer(b, config.Setting{Key: "num.partitions", Value: "8"}, config.Setting{
		Key: config.DiskLoop, Value: loop,
	},
		config.Setting{Key: config.Shards, Value: shards})
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addresses()...), kgo.DefaultProduceTopic("bench"),
		kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(max(64, 32<<20/size)))
	if err != nil {
		b.Fatal(err)
	}
	defer cl.Close()
	value := bytes.Repeat([]byte{'v'}, size)
	if err := cl.ProduceSync(b.Context(), kgo.SliceRecord(value)).FirstErr(); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(size))
	for b.Loop() {
		cl.Produce(b.Context(), kgo.SliceRecord(value), func(_ *kgo.Record, err error) {
			if err != nil {
				b.Error(err)
			}
		})
	}
	if err := cl.Flush(b.Context()); err != nil {
		b.Error(err)
	}
}
