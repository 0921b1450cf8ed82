package diskfull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// settings uses small segments and a small reserve, so that the disk fills quickly.
const settings = "journal.bytes=67108864\nlog.segment.bytes=4194304\nlog.reserve.bytes=4194304\nnum.shards=2\n"

// timeout limits each round.
const timeout = 2 * time.Minute

// The size of the topic that is deleted to free space, and the free space left for the load.
const (
	fillerTopicBytes = 24 << 20
	freeBytes        = 6 << 20
)

// harness is a broker on a small disk, with producers that track acknowledgements.
type harness struct {
	disk   *device.Disk
	broker *process.Broker
	http   string
	ledger *ledger.Ledger
	admin  *kgo.Client
	binary string

	stop context.CancelFunc // ends the load
	load sync.WaitGroup
}

// newHarness starts the broker and the load.
func newHarness(t *testing.T, kind, binary string) *harness {
	t.Helper()
	r := &harness{disk: device.New(t, kind), binary: binary, http: process.FreeAddress(t)}
	file := process.ConfigFile(t, settings)
	r.broker = process.New(t, binary, filepath.Join(r.disk.Dir, "data"), "--config", file, "--http", r.http)
	r.broker.Start(t)
	var err error
	r.ledger, err = ledger.New(ledger.Config{
		Address: r.broker.Address, Topic: "load", Partitions: 4, Clients: 3, Window: 200, Filler: 4000, Burst: 32,
		Pause: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.ledger.Close)
	r.admin, err = kgo.NewClient(kgo.SeedBrokers(r.broker.Address),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.admin.Close)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := r.ledger.CreateTopic(ctx); err != nil {
		t.Fatal(err)
	}
	sending, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	r.stop = stop
	r.load.Go(func() { r.ledger.Run(sending) })
	t.Cleanup(func() { // Close unblocks producers that wait for buffer space
		r.stop()
		r.ledger.Close()
		r.load.Wait()
	})
	return r
}

// round fills the disk and frees it by deleting a topic. Every third round instead restarts the broker on the full
// disk and removes the filler file.
func (h *harness) round(t *testing.T, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	topic := fmt.Sprintf("filler-%d", n)
	target.Must(t, h.writeFillerTopic(ctx, topic))
	target.Must(t, h.disk.Fill(freeBytes))
	target.Must(t, h.awaitReadyz(ctx, "file system is full"))
	target.Must(t, h.awaitUnwritable(ctx, t))
	acked := h.ledger.Acked()
	target.Must(t, h.read(ctx, topic))
	if n%3 == 2 {
		h.broker.Kill(t)
		target.Must(t, h.disk.Exhaust())
		h.broker.Launch(t)
		target.Must(t, h.awaitReadyz(ctx, "file system is full"))
		target.Must(t, h.disk.Free())
		target.Must(t, h.broker.AwaitReady())
	} else {
		_, err := kadm.NewClient(h.admin).DeleteTopics(ctx, topic)
		target.Must(t, err)
		target.Until(t, timeout, "the broker purges the deleted topic", func() bool {
			return strings.Contains(h.broker.Output(), `purging deleted topics" detail=`+topic+"@")
		})
	}
	target.Must(t, h.awaitReadyz(ctx, "ready\n"))
	target.Must(t, h.ledger.AwaitAck(ctx, 500))
	target.Must(t, h.disk.Free())
	v, err := h.ledger.CheckIncremental(ctx)
	target.Must(t, err)
	if !v.OK() {
		t.Fatalf("round %d: %s", n, v)
	}
	t.Logf("round %d: full with %d acknowledged, %d now", n, acked, h.ledger.Acked())
}

// writeFillerTopic writes a topic that can later be deleted to free space.
func (h *harness) writeFillerTopic(ctx context.Context, topic string) error {
	if _, err := kadm.NewClient(h.admin).CreateTopic(ctx, 2, 1, nil, topic); err != nil {
		return err
	}
	value := make([]byte, 512<<10)
	var records []*kgo.Record
	for range fillerTopicBytes / len(value) {
		records = append(records, &kgo.Record{Topic: topic, Value: value})
	}
	return h.admin.ProduceSync(ctx, records...).FirstErr()
}

// read reads a record of topic.
func (h *harness) read(ctx context.Context, topic string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(h.broker.Address), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	fetched := c.PollRecords(ctx, 1)
	if fetched.NumRecords() == 0 {
		return fmt.Errorf("no record fetched: %w", fetched.Err())
	}
	return nil
}

// awaitUnwritable waits until "cluster status" reports partitions that reject writes.
func (h *harness) awaitUnwritable(ctx context.Context, t *testing.T) error {
	t.Helper()
	return target.Retry(ctx, timeout, func() error {
		r := process.Run(t, timeout, h.binary, "cluster", "status", "-b", h.broker.Address)
		return target.Expect(r.Code == 10 && strings.Contains(r.Stdout, "KAFKA_STORAGE_ERROR"),
			"cluster status does not report the full disk: %+v", r)
	})
}

// awaitReadyz waits until /readyz reports text.
func (h *harness) awaitReadyz(ctx context.Context, text string) error {
	return target.Retry(ctx, timeout, func() error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.http+"/readyz", nil)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err // the broker is starting
		}
		body, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			return err
		}
		got := string(body)
		return target.Expect(strings.HasPrefix(got, text) || strings.Contains(got, ": "+text),
			"/readyz reports %q, want %q", got, text)
	})
}

// finish stops the load, checks every record sent, and runs "log verify" after a clean stop.
func (h *harness) finish(t *testing.T) *ledger.Verdict {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	h.stop()
	h.load.Wait()
	target.Must(t, h.ledger.Flush(ctx))
	v, err := h.ledger.Check(ctx)
	target.Must(t, err)
	if !v.OK() || v.Read != v.Acked {
		t.Errorf("at the end: %s", v)
	}
	h.broker.Stop(t)
	out, err := process.Command(ctx, h.binary, "log", "verify", h.broker.Data).CombinedOutput()
	if err != nil {
		t.Errorf("log verify: %v\n%s", err, out)
	}
	return v
}
