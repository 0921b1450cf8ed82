package diskfull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// settings make the disk matter soon: small segments, and a small reserve.
const settings = "journal.bytes=67108864\nlog.segment.bytes=4194304\nlog.reserve.bytes=4194304\nnum.shards=2\n"

// patience is how long anything may take before the test gives it up.
const patience = 2 * time.Minute

// Bytes of a topic that is deleted to make room, and of the room that is left to the load.
const (
	wasted = 24 << 20
	left   = 6 << 20
)

// rig is a broker on a small disk, clients that keep books, and a file of somebody else that takes the room.
type rig struct {
	disk   *device.Disk
	broker *process.Broker
	http   string
	books  *ledger.Ledger
	admin  *kgo.Client
	binary string

	stop context.CancelFunc // ends the load
	load sync.WaitGroup
}

// newRig starts everything: when it returns, the clients send.
func newRig(t *testing.T, kind, binary string) *rig {
	t.Helper()
	r := &rig{disk: device.New(t, kind), binary: binary, http: process.FreeAddress(t)}
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	r.broker = process.New(t, binary, filepath.Join(r.disk.Dir, "data"), "--config", file, "--http", r.http)
	r.broker.Start(t)
	var err error
	r.books, err = ledger.New(ledger.Config{
		Address: r.broker.Address, Topic: "books", Partitions: 4, Clients: 3, Window: 200, Filler: 4000, Burst: 32, Rest: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.books.Close)
	if r.admin, err = kgo.NewClient(kgo.SeedBrokers(r.broker.Address), kgo.ProducerBatchCompression(kgo.NoCompression())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.admin.Close)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := r.books.CreateTopic(ctx); err != nil {
		t.Fatal(err)
	}
	sending, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	r.stop = stop
	r.load.Go(func() { r.books.Run(sending) })
	t.Cleanup(func() { // a client that waits for room is let go by Close, which comes later
		r.stop()
		r.books.Close()
		r.load.Wait()
	})
	return r
}

// round fills the disk and frees it: by a deletion, or, where the broker was killed meanwhile, by the file of somebody else.
func (r *rig) round(t *testing.T, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	topic := fmt.Sprintf("waste-%d", n)
	r.must(t, "write what is to be deleted", r.waste(ctx, topic))
	r.must(t, "take the room", r.disk.Fill(left))
	r.must(t, "fill the disk", r.await(ctx, "the file system of the data directory is full"))
	acked := r.books.Acked()
	r.must(t, "read on a full disk", r.read(ctx, topic))
	if n%3 == 2 {
		r.broker.Kill(t)
		r.must(t, "take the last block", r.disk.Exhaust())
		r.broker.Launch(t)
		r.must(t, "find the disk full", r.await(ctx, "the file system of the data directory is full"))
		r.must(t, "remove the file", r.disk.Free())
		r.must(t, "start on a full disk", r.broker.Await())
	} else {
		_, err := kadm.NewClient(r.admin).DeleteTopics(ctx, topic)
		r.must(t, "delete a topic on a full disk", err)
	}
	r.must(t, "serve again", r.await(ctx, "ready\n"))
	r.must(t, "take appends again", r.books.AwaitAck(ctx, 500))
	r.must(t, "remove the file", r.disk.Free())
	v, err := r.books.CheckOn(ctx)
	r.must(t, "check the books", err)
	if !v.Sound() {
		t.Fatalf("round %d: %s", n, v)
	}
	t.Logf("round %d: full with %d acknowledged, %d now", n, acked, r.books.Acked())
}

// must ends the test over an error.
func (r *rig) must(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// waste writes a topic that is to be deleted later.
func (r *rig) waste(ctx context.Context, topic string) error {
	if _, err := kadm.NewClient(r.admin).CreateTopic(ctx, 2, 1, nil, topic); err != nil {
		return err
	}
	value := make([]byte, 512<<10)
	var records []*kgo.Record
	for range wasted / len(value) {
		records = append(records, &kgo.Record{Topic: topic, Value: value})
	}
	return r.admin.ProduceSync(ctx, records...).FirstErr()
}

// read reads a record of topic.
func (r *rig) read(ctx context.Context, topic string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(r.broker.Address), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	fetched := c.PollRecords(ctx, 1)
	if fetched.NumRecords() == 0 {
		return fmt.Errorf("nothing came: %w", fetched.Err())
	}
	return nil
}

// await waits until /readyz says text.
func (r *rig) await(ctx context.Context, text string) error {
	said := ""
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.http+"/readyz", nil)
		if err != nil {
			return err
		}
		answer, err := http.DefaultClient.Do(req)
		if err != nil {
			continue // it is being started
		}
		body, err := io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			continue
		}
		if said = string(body); strings.HasPrefix(said, text) || strings.Contains(said, ": "+text) {
			return nil
		}
	}
	return fmt.Errorf("/readyz said last: %s", said)
}

// finish ends the load, and demands every record that was ever sent: now, and after a clean stop.
func (r *rig) finish(t *testing.T) *ledger.Verdict {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r.stop()
	r.load.Wait()
	r.must(t, "acknowledge everything", r.books.Flush(ctx))
	v, err := r.books.Check(ctx)
	r.must(t, "check the books", err)
	if !v.Sound() || v.Read != v.Acked {
		t.Errorf("at the end: %s", v)
	}
	r.broker.Stop(t)
	out, err := process.Command(ctx, r.binary, "log", "verify", r.broker.Data).CombinedOutput()
	if err != nil {
		t.Errorf("log verify: %v\n%s", err, out)
	}
	return v
}
