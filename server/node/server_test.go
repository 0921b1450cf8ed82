package node

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startServer runs a real broker on a free port. settings are KEY=VALUE.
func startServer(t *testing.T, data string, settings ...string) *Server {
	t.Helper()
	return startServerWithLimits(t, data, conn.Limits{}, settings...)
}

func startServerWithLimits(t *testing.T, data string, limits conn.Limits, settings ...string) *Server {
	t.Helper()
	flags := []config.Setting{{Key: config.LogDirs, Value: data}, {Key: config.Listeners, Value: "127.0.0.1:0"},
		{Key: config.JournalSize, Value: "64MiB"}}
	flags = append(flags,
		config.Setting{Key: config.Shards, Value: cmp.Or(os.Getenv("TEST_SHARDS"), "2"), Where: "TEST_SHARDS"})
	flags = append(flags, parseSettings(settings)...)
	c, err := config.Load("", nil, flags)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(c, Options{
		Log:    slog.New(slog.NewTextHandler(t.Output(), nil)),
		Limits: limits,
		Fatal: func(p any, dump func(io.Writer)) {
			dump(t.Output())
			panic(p)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-s.Ready():
	case <-s.Done():
		t.Fatalf("the broker stopped during startup: %v", s.Wait())
	case <-time.After(20 * time.Second):
		s.DumpTrace(t.Output())
		t.Fatal("timed out waiting for the broker to become ready")
	}
	t.Cleanup(func() { stopServer(t, s) })
	return s
}

func parseSettings(settings []string) (parsed []config.Setting) {
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		parsed = append(parsed, config.Setting{Key: key, Value: value, Where: "test"})
	}
	return parsed
}

// stopServer stops s cleanly. Stopping twice is harmless.
func stopServer(t *testing.T, s *Server) {
	t.Helper()
	s.Stop()
	select {
	case <-s.Done():
	case <-time.After(20 * time.Second):
		s.DumpTrace(t.Output())
		t.Fatal("timed out waiting for the broker to stop")
	}
	if err := s.Wait(); err != nil {
		t.Errorf("stop: %v", err)
	}
}

func dialClient(t *testing.T, s *Server, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(s.Addresses()...), kgo.RetryTimeout(10 * time.Second)},
		opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func produceAll(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, from, to int) {
	t.Helper()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		records = append(records, &kgo.Record{
			Topic: topic, Key: fmt.Appendf(nil, "k%d", i%7), Value: fmt.Appendf(nil, "v%d", i),
		})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("produce: %v", err)
	}
}

// consumeAll reads n records from the start of topic and checks that each value appears once.
func consumeAll(ctx context.Context, t *testing.T, s *Server, topic string, n int) {
	t.Helper()
	cl := dialClient(t, s, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	seen, next := make(map[string]bool), make(map[int32]int64)
	for len(seen) < n {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got %d records, want %d", len(seen), n)
		}
		fetches.EachError(func(_ string, p int32, err error) { t.Fatalf("partition %d: %v", p, err) })
		fetches.EachRecord(func(r *kgo.Record) {
			if seen[string(r.Value)] || r.Offset != next[r.Partition] {
				t.Fatalf("partition %d offset %d (want %d): %s", r.Partition, r.Offset, next[r.Partition], r.Value)
			}
			seen[string(r.Value)] = true
			next[r.Partition]++
		})
	}
}

func TestServer_ServesAndSurvivesRestarts(t *testing.T) {
	t.Parallel()
	for _, shards := range []string{"2", "1", "4"}[:testsize.Pick(1, 3, 3)] {
		t.Run(shards+" shards", func(t *testing.T) { testRestarts(t, "num.shards="+shards) })
	}
}

func testRestarts(t *testing.T, shards string) {
	data := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	const topic, each = "orders", 500
	for round := range 3 {
		s := startServer(t, data, shards)
		cl := dialClient(t, s)
		if round == 0 {
			created, err := kadm.NewClient(cl).CreateTopic(ctx, 5, 1, nil, topic)
			if err = errors.Join(err, created.Err); err != nil {
				t.Fatal(err)
			}
		}
		produceAll(ctx, t, cl, topic, round*each, (round+1)*each)
		consumeAll(ctx, t, s, topic, (round+1)*each)
		cl.Close()
		stopServer(t, s)
	}
}

func TestServer_ServesEveryCodec(t *testing.T) {
	s := startServer(t, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for name, codec := range map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	} {
		cl := dialClient(t, s, kgo.ProducerBatchCompression(codec), kgo.AllowAutoTopicCreation())
		produceAll(ctx, t, cl, name, 0, 1000)
		consumeAll(ctx, t, s, name, 1000)
	}
}

func TestServer_LargeMessages(t *testing.T) {
	s := startServer(t, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cl := dialClient(t, s, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(2<<20),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := bytes.Repeat([]byte("0123456789abcdef"), 60_000)
	for range 20 {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "large", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	reader := dialClient(t, s, kgo.ConsumeTopics("large"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for got := 0; got < 20; {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got %d records, want 20", got)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !bytes.Equal(r.Value, value) {
				t.Fatal("fetched value differs from the produced value")
			}
			got++
		})
	}
	err := cl.ProduceSync(ctx, &kgo.Record{Topic: "large", Value: append(value, value...)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("record of %d bytes: got %v, want MESSAGE_TOO_LARGE", 2*len(value), err)
	}
}

// A long-polling fetch must not delay a clean shutdown.
func TestServer_StopsUnderLongPolls(t *testing.T) {
	s := startServer(t, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cl := dialClient(t, s, kgo.AllowAutoTopicCreation())
	produceAll(ctx, t, cl, "quiet", 0, 1)
	reader := dialClient(t, s, kgo.ConsumeTopics("quiet"), kgo.FetchMaxWait(20*time.Second))
	polling := make(chan struct{})
	go func() {
		close(polling)
		reader.PollFetches(ctx)
	}()
	<-polling
	time.Sleep(100 * time.Millisecond)
	begun := time.Now()
	stopServer(t, s)
	if took := time.Since(begun); took > 5*time.Second {
		t.Errorf("shutdown took %s, want at most 5s", took)
	}
}

func dialRaw(t *testing.T, s *Server) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", s.Addresses()[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c
}

// waitClosed waits for the server to close c.
func waitClosed(t *testing.T, c net.Conn, reason string) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Errorf("%s: %v", reason, err)
	}
}

// apiVersions encodes an ApiVersions v0 request.
func apiVersions(correlation uint32) []byte {
	body := []byte{0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff}
	binary.BigEndian.PutUint32(body[4:], correlation)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func TestServer_ClosesOnMalformedInput(t *testing.T) {
	s := startServer(t, t.TempDir())
	for name, bytes := range map[string][]byte{
		"http":            []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"negative length": {0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0},
		"tiny length":     {0, 0, 0, 1, 0},
		"unknown key":     {0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 1, 0xff, 0xff},
		"truncated body":  {0, 0, 0, 10, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff},
	} {
		c := dialRaw(t, s)
		if _, err := c.Write(bytes); err != nil {
			t.Fatal(err)
		}
		waitClosed(t, c, name)
	}
	s.warnings.mu.Lock()
	if s.warnings.kinds["bad_frame"] == nil || s.warnings.kinds["bad_request"] == nil {
		t.Errorf("got warnings %v, want one for each reason to close", s.warnings.kinds)
	}
	s.warnings.mu.Unlock()
	// Valid requests are still served.
	c := dialRaw(t, s)
	if _, err := c.Write(apiVersions(7)); err != nil {
		t.Fatal(err)
	}
	head := make([]byte, 8)
	if _, err := io.ReadFull(c, head); err != nil || binary.BigEndian.Uint32(head[4:]) != 7 {
		t.Errorf("got response %x, %v, want correlation ID 7", head, err)
	}
}

func TestServer_AnswersPipelinedRequestsInOrder(t *testing.T) {
	s := startServer(t, t.TempDir())
	c := dialRaw(t, s)
	const n = 500
	var all []byte
	for i := range uint32(n) {
		all = append(all, apiVersions(i)...)
	}
	go func() { _, _ = c.Write(all) }()
	for i := range uint32(n) {
		head := make([]byte, 8)
		if _, err := io.ReadFull(c, head); err != nil {
			t.Fatalf("response %d: %v", i, err)
		}
		if got := binary.BigEndian.Uint32(head[4:]); got != i {
			t.Fatalf("got correlation ID %d, want %d", got, i)
		}
		if _, err := io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint32(head))-4); err != nil {
			t.Fatal(err)
		}
	}
}

// SH-4: the server stops reading from a client that does not read its responses, and delivers them all once it does.
func TestServer_BackPressuresSlowReader(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills the socket buffers")
	t.Parallel()
	s := startServerWithLimits(t, t.TempDir(), conn.Limits{Held: 256 << 10})
	c := dialRaw(t, s)
	sent, burst := uint32(0), []byte(nil)
	var rest []byte // unsent part of the request interrupted by the deadline
	for {
		burst = burst[:0]
		for i := range uint32(1000) {
			burst = append(burst, apiVersions(sent+i)...)
		}
		if err := c.SetWriteDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		n, err := c.Write(burst)
		whole := len(apiVersions(0))
		sent += uint32(n / whole)
		if err != nil {
			rest = burst[n/whole*whole:][n%whole:][:(whole-n%whole)%whole]
			break
		}
		if sent > 5_000_000 {
			t.Fatal("the server never applied back-pressure")
		}
	}
	t.Logf("back-pressure after %d requests", sent)
	if len(rest) > 0 {
		sent++
		go func() {
			_ = c.SetWriteDeadline(time.Time{})
			_, _ = c.Write(rest)
		}()
	}
	in := bufio.NewReaderSize(c, 1<<20)
	head := make([]byte, 8)
	for i := range sent {
		if _, err := io.ReadFull(in, head); err != nil {
			t.Fatalf("response %d of %d: %v", i, sent, err)
		}
		if got := binary.BigEndian.Uint32(head[4:]); got != i {
			t.Fatalf("got correlation ID %d, want %d", got, i)
		}
		if _, err := in.Discard(int(binary.BigEndian.Uint32(head)) - 4); err != nil {
			t.Fatal(err)
		}
	}
	s.requestBudget.Lock()
	defer s.requestBudget.Unlock()
	if held := s.requestBudget.Pool.Used(); held != 0 {
		t.Errorf("%d bytes of the budget are still held", held)
	}
}

func TestServer_ClosesIdleConnections(t *testing.T) {
	s := startServer(t, t.TempDir(), "connections.max.idle.ms=300")
	first, second := dialRaw(t, s), dialRaw(t, s)
	begun := time.Now()
	waitClosed(t, first, "idle")
	waitClosed(t, second, "idle")
	if took := time.Since(begun); took > 2*time.Second {
		t.Errorf("idle connections stayed open for %s, want at most 2s", took)
	}
}

func TestStart_ReportsDirectoryOrPortInUse(t *testing.T) {
	data := t.TempDir()
	s := startServer(t, data)
	start := func(settings ...config.Setting) error {
		c, err := config.Load("", nil, settings)
		if err != nil {
			t.Fatal(err)
		}
		other, err := Start(c, Options{Log: slog.New(slog.DiscardHandler)})
		if err == nil {
			stopServer(t, other)
		}
		return err
	}
	var held *files.InUse
	if err := start(config.Setting{Key: config.LogDirs, Value: data}); !errors.As(err, &held) {
		t.Errorf("second broker in the same directory: got %v, want InUse", err)
	}
	err := start(config.Setting{Key: config.LogDirs, Value: t.TempDir()}, config.Setting{
		Key: config.Listeners, Value: s.Addresses()[0],
	})
	if err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("second broker on the same port: got %v, want address already in use", err)
	}
}

func TestHalted_Error(t *testing.T) {
	for _, code := range []event.HaltCode{event.HaltRefused, event.HaltDisk, event.HaltLost} {
		if text := (&Halted{Code: code, Text: "WHY"}).Error(); !strings.HasSuffix(text, ": WHY") || len(text) < 20 {
			t.Errorf("%s: %q", code, text)
		}
	}
}
