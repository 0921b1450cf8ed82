package compare

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// TestHTTPPublish compares the HTTP API with franz-go on one broker. Both keep 8 times 500 keyed records of 1 KiB in
// flight to 4 partitions, with acks=all and no compression, and both encode every request. Their rounds alternate.
func TestHTTPPublish(t *testing.T) {
	const writers, batch, size, rounds, round = 8, 500, 1024, 3, 1500 * time.Millisecond
	address := process.FreeAddress(t)
	b := process.New(t, highwater, process.DataDirs(t, 1)[0], "--http", address)
	b.Start(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 4, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	value, keys := make([]byte, size), make([][]byte, batch)
	rand.Read(value)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "key-%d", i)
	}
	overKafka := func([]byte) error {
		records := make([]*kgo.Record, batch)
		for i, key := range keys {
			records[i] = &kgo.Record{Topic: "t", Key: key, Value: value}
		}
		return cl.ProduceSync(t.Context(), records...).FirstErr()
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writers}}
	overHTTP := func(body []byte) error {
		body = append(body, `{"messages":[`...)
		for _, key := range keys {
			body = fmt.Appendf(body, `{"key":"%s","value":"`, key)
			body = append(base64.StdEncoding.AppendEncode(body, value), `"},`...)
		}
		resp, err := client.Post("http://"+address+"/topics/t/messages", "application/json",
			bytes.NewReader(append(body[:len(body)-1], "]}"...)))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %.300s", resp.Status, text)
		}
		return nil
	}
	var rates [2]float64
	for i := range 2 * rounds {
		var running sync.WaitGroup
		var sent atomic.Int64
		publish, began := []func([]byte) error{overKafka, overHTTP}[i%2], time.Now()
		for range writers {
			running.Go(func() {
				for buffer := make([]byte, 0, 2*batch*size); time.Since(began) < round; sent.Add(batch * size) {
					if err := publish(buffer); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		running.Wait()
		rates[i%2] += float64(sent.Load()) / 1e6 / time.Since(began).Seconds() / rounds
	}
	fmt.Printf("compare: publish, MB/s: HTTP %.0f, franz-go %.0f, ratio %.2f\n", rates[1], rates[0], rates[1]/rates[0])
}
