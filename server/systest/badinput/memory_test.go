package badinput

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
)

func newSmallestHarness(t *testing.T) *harness {
	return newHarnessWithConfig(t, "memory.max.bytes=176MiB", "num.shards=1")
}

// Large long polls take the whole request budget. Small requests pass at once, and large ones once the broker has
// closed those connections.
func TestMemoryBudget_LongPollsDoNotBlockOthers(t *testing.T) {
	r := newSmallestHarness(t)
	poll := fetchRequest(target, targetEnd)
	poll.MaxWaitMillis = math.MaxInt32
	poll.UnknownTags.Set(99, make([]byte, 60<<10))
	for range 150 {
		dial(t, r.Address).send(frame(poll, 1))
	}
	time.Sleep(200 * time.Millisecond)
	r.checkHealthy(t)
	w := dial(t, r.Address)
	w.send(frame(produceRequest(controlTopic, goodBatch(20_000)), 1))
	w.receiveWithin(1, 6*timeout)
}

// zstdBatch returns a batch of one record that declares the largest window. Its value is noise followed by zeros.
func zstdBatch(t *testing.T, noise, zeros int) []byte {
	value := make([]byte, noise+zeros)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value[:noise]) // cannot fail
	builder := record.NewBuilder()
	builder.Add(1000, []byte("k"), value)
	plain := builder.Build()
	w, err := zstd.NewWriter(nil, zstd.WithWindowSize(8<<20), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	b := record.Batch(w.EncodeAll(plain.Records(), bytes.Clone(plain[:record.HeaderSize])))
	put32(8, int32(len(b)-12))(b)
	b.SetCodec(record.CodecZstd)
	b.Seal()
	return b
}

// The cleaner could not decompress such a batch within the budget.
func TestMemoryBudget_LimitsDecompressedBatches(t *testing.T) {
	r := newSmallestHarness(t)
	if p := produce(r.control, target, zstdBatch(t, 500<<10, 20<<20)); p.ErrorCode != messageTooLarge {
		t.Errorf("got error %d, want %d", p.ErrorCode, messageTooLarge)
	}
	r.checkHealthy(t)
}

// Each of these small requests needs a decoder of several megabytes.
func TestMemoryBudget_ConcurrentDecompression(t *testing.T) {
	r := newSmallestHarness(t)
	req := produceRequest("absent", zstdBatch(t, 0, 15<<20))
	for p := range int32(3) {
		next := req.Topics[0].Partitions[0]
		next.Partition = p + 1
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, next)
	}
	r.sendTogether(t, 40, req)
}

// Each of these requests needs fifty times its size.
func TestMemoryBudget_LongLists(t *testing.T) {
	r := newSmallestHarness(t)
	req := metadataRequest()
	req.AllowAutoTopicCreation = false
	for i := range 50_000 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(strconv.Itoa(i))})
	}
	r.sendTogether(t, 25, req)
}

// sendTogether sends req on n connections at once, and checks the broker's health once it has responded.
func (h *harness) sendTogether(t *testing.T, n int, req kmsg.Request) {
	conns, request := make([]*rawConn, n), frame(req, 1)
	for i := range conns {
		conns[i] = dial(t, h.Address)
		roundTrip[*kmsg.MetadataResponse](conns[i], metadataRequest(target))
	}
	for _, w := range conns {
		w.send(request[:len(request)-1])
	}
	for _, w := range conns {
		w.send(request[len(request)-1:])
	}
	for _, w := range conns {
		w.receiveWithin(1, 12*timeout)
	}
	h.checkHealthy(t)
}
