package availability

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The loads in this file run against the first broker until ctx ends, and may run on any goroutine. Each needs an
// existing topic with one partition, and options for a user who may write and read it.

// Records of stalledReadersLoad. Its topic needs memoryLargeTopicConfig.
const (
	memoryLargeRecords     = 8
	memoryLargeRecordBytes = 16 << 20
	memoryLargeTopicConfig = "max.message.bytes=20000000"
)

// stalledReadersLoad fills topic with large records, and then keeps readers connections open that have sent a fetch
// and do not read the response. Each is replaced after five seconds.
func stalledReadersLoad(
	ctx context.Context, t testing.TB, c *target.Cluster, topic string, readers int, opts ...kgo.Opt,
) {
	producer := c.Client(t, append([]kgo.Opt{
		kgo.ProducerBatchMaxBytes(memoryLargeRecordBytes + 1000), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, opts...)...)
	value := make([]byte, memoryLargeRecordBytes)
	for range memoryLargeRecords {
		if !memoryProduce(ctx, t, producer, topic, value) {
			return
		}
	}
	var running sync.WaitGroup
	for i := range readers {
		running.Go(func() {
			for ctx.Err() == nil {
				memoryStallOnce(ctx, t, c, topic, int64(i%memoryLargeRecords), opts)
			}
		})
	}
	running.Wait()
}

func memoryStallOnce(ctx context.Context, t testing.TB, c *target.Cluster, topic string, offset int64, opts []kgo.Opt) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	dial := func(dialCtx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(dialCtx, network, address)
		if err != nil {
			return nil, err
		}
		return &memoryStalledConn{Conn: conn, done: ctx.Done()}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(dial), kgo.DisableFetchSessions(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}),
	}, opts...)...)
	if err != nil {
		t.Error(err)
	} else {
		defer client.Close()
	}
	<-ctx.Done()
}

// memoryStalledConn stops reading once it has sent a fetch.
type memoryStalledConn struct {
	net.Conn
	done    <-chan struct{}
	fetched atomic.Bool
}

func (c *memoryStalledConn) Write(p []byte) (int, error) {
	if len(p) >= 6 && kmsg.Key(binary.BigEndian.Uint16(p[4:])) == kmsg.Fetch {
		c.fetched.Store(true)
	}
	return c.Conn.Write(p)
}

func (c *memoryStalledConn) Read(p []byte) (int, error) {
	if c.fetched.Load() {
		<-c.done
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(p)
}

// memoryHTTPUser is a caller of a broker's HTTP listener.
type memoryHTTPUser struct {
	URL            string // such as http://127.0.0.1:9644
	Name, Password string // empty without authentication
}

func (u memoryHTTPUser) post(ctx context.Context, path string, body any) ([]byte, error) {
	text := bytes.NewReader(target.Value(json.Marshal(body)))
	req := target.Value(http.NewRequestWithContext(ctx, http.MethodPost, u.URL+path, text))
	req.Header.Set("Content-Type", "application/json")
	if u.Name != "" {
		req.SetBasicAuth(u.Name, u.Password)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("POST %s: status %d: %.200s", path, resp.StatusCode, reply)
	}
	return reply, err
}

// expandingRecordLoad writes a record of 2 kB whose JSON would take 200 MB, and browses topic in the console again and
// again. It returns the number of pages that it was shown.
func expandingRecordLoad(
	ctx context.Context, t testing.TB, c *target.Cluster, topic string, user memoryHTTPUser, opts ...kgo.Opt,
) (pages int) {
	const items = 2000
	schema := `{"type":"array","items":{"type":"enum","name":"E","symbols":["` + strings.Repeat("A", 100_000) + `"]}}`
	var registered struct{ ID uint32 }
	err := target.Retry(ctx, time.Minute, func() error {
		reply, err := user.post(ctx, "/subjects/"+topic+"-value/versions", map[string]string{"schema": schema})
		if err != nil {
			return err
		}
		return json.Unmarshal(reply, &registered)
	})
	if err != nil {
		t.Errorf("register the schema: %v", err)
		return 0
	}
	value := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, registered.ID), items)
	if !memoryProduce(ctx, t, c.Client(t, opts...), topic, append(value, make([]byte, items+1)...)) {
		return 0
	}
	for ctx.Err() == nil {
		_, err := user.post(ctx, "/console/api/topics/"+topic+"/browse", map[string]string{"from": "newest"})
		if err == nil {
			pages++
		}
		time.Sleep(100 * time.Millisecond)
	}
	return pages
}

// memoryProduce writes one record, and reports whether it did. A failure before the end of ctx fails the test.
func memoryProduce(ctx context.Context, t testing.TB, client *kgo.Client, topic string, value []byte) bool {
	err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr()
	if err != nil && ctx.Err() == nil {
		t.Errorf("produce to %s: %v", topic, err)
	}
	return err == nil
}
