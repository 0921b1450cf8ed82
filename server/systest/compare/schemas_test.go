package compare

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestSchemaValidation compares topics with and without validation on one broker, in alternating rounds. Kafka has no
// such feature. The clients resend one prebuilt batch, so that their own work does not hide the broker's.
func TestSchemaValidation(t *testing.T) {
	const rounds, batchBytes, batches = 15, 64 << 10, 128
	address := process.FreeAddress(t)
	// A small read cache fills early. While it grows, page faults hide the cost of validation.
	c := target.Highwater(t, highwater, 1, "http.listener="+address, "memory.max.bytes=536870912")
	registry, _ := sr.NewClient(sr.URLs(address))
	var clients []*kgo.Client
	for range 8 {
		clients = append(clients, c.Client(t))
	}
	modes, ids := []string{"off", "id", "payload"}, map[string][16]byte{}
	for _, mode := range modes {
		configs := map[string]*string{"confluent.value.schema.validation": new("true"), "schema.validation.mode": &mode}
		if mode == "off" {
			configs = nil
		}
		topic, err := kadm.NewClient(clients[0]).CreateTopic(t.Context(), int32(len(clients)), 1, configs, mode)
		ids[mode] = topic.ID
		if err == nil {
			_, err = registry.CreateSchema(t.Context(), mode+"-value", sr.Schema{
				Schema: `{"type":"array","items":"string"}`,
			})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, items := range []int{5, 50} {
		value := slices.Concat([]byte{0, 0, 0, 0, 1, byte(2 * items)},
			bytes.Repeat([]byte("\x26nineteen characters"), items), []byte{0})
		builder := record.NewBuilder()
		for builder.Size() < batchBytes {
			builder.Add(time.Now().UnixMilli(), nil, value)
		}
		batch, rates, cpu := builder.Build(), map[string][]float64{}, map[string]time.Duration{}
		for i := range rounds * len(modes) {
			mode, began := modes[(i+i/len(modes))%len(modes)], time.Now()
			cpu[mode] -= cpuTime(t, c.Nodes[0].PID())
			var producers sync.WaitGroup
			for p, client := range clients {
				producers.Go(func() {
					req := kmsg.NewPtrProduceRequest()
					req.Topics = []kmsg.ProduceRequestTopic{{Topic: mode, TopicID: ids[mode]}}
					req.Topics[0].Partitions = []kmsg.ProduceRequestTopicPartition{{
						Partition: int32(p), Records: batch,
					}}
					for range batches {
						resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
						if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
							t.Errorf("produce: %+v, %v", resp, err)
							return
						}
					}
				})
			}
			producers.Wait()
			cpu[mode] += cpuTime(t, c.Nodes[0].PID())
			rates[mode] = append(rates[mode], float64(len(clients)*batches*len(batch))/1e6/time.Since(began).Seconds())
		}
		rate := func(mode string) float64 { return slices.Sorted(slices.Values(rates[mode]))[rounds/2] }
		for _, mode := range modes[1:] {
			fmt.Printf("compare: produce of %d-byte records, median MB/s: %s validation %.0f, none %.0f, ratio %.3g\n",
				len(value), mode, rate(mode), rate("off"), rate(mode)/rate("off"))
			fmt.Printf("compare:   broker CPU: %s, none %s\n", cpu[mode], cpu["off"])
		}
	}
}
