package badinput

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	target       = "target"  // single-partition topic that bad requests refer to
	controlTopic = "control" // single-partition topic written by the control connection
	// targetEnd is the end offset of the target topic. It must never change.
	targetEnd = 3
	// maxMemoryGrowth is how far the broker's peak RSS may exceed its baseline, in bytes.
	maxMemoryGrowth = 96 << 20
)

// harness is a running broker and a well-behaved control connection, opened before any bad input.
type harness struct {
	*process.Broker
	control    *rawConn
	controlEnd int64 // expected end offset of controlTopic
	baseMemory int64 // peak RSS after setup, in bytes
}

func newHarness(t *testing.T) *harness { return newHarnessWithArgs(t) }

// newHarnessWithArgs starts a broker with extra command-line arguments.
func newHarnessWithArgs(t *testing.T, args ...string) *harness {
	t.Helper()
	return newHarnessFor(t, process.New(t, highwater, filepath.Join(t.TempDir(), "data"), args...))
}

func newHarnessFor(t *testing.T, b *process.Broker) *harness {
	t.Helper()
	r := &harness{Broker: b}
	r.Start(t)
	r.control = dial(t, r.Address)
	for _, name := range []string{target, controlTopic} {
		if code, reason := create(r.control, topic(name)); code != 0 {
			t.Fatalf("create %s: %d %s", name, code, reason)
		}
	}
	if p := produce(r.control, target, goodBatch(targetEnd)); p.ErrorCode != 0 {
		t.Fatalf("produce: %d", p.ErrorCode)
	}
	r.baseMemory = r.peakMemory(t)
	return r
}

// peakMemory returns the broker's peak RSS since the previous call, in bytes.
func (h *harness) peakMemory(t *testing.T) int64 {
	t.Helper()
	proc := fmt.Sprintf("/proc/%d/", h.PID())
	text, err := os.ReadFile(proc + "status")
	if err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(string(text), "VmHWM:")
	line, _, _ = strings.Cut(line, "kB")
	kilobytes, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(proc+"clear_refs", []byte("5"), 0); err != nil {
		t.Logf("cannot reset peak RSS, using the peak since process start: %v", err)
	}
	return kilobytes << 10
}

// checkHealthy checks that bad input has not affected the broker's memory, topics, data or availability.
func (h *harness) checkHealthy(t *testing.T) {
	t.Helper()
	h.control.t = t
	if used := h.peakMemory(t); used > h.baseMemory+maxMemoryGrowth {
		t.Errorf("peak RSS is %d MiB, too far above the baseline of %d MiB", used>>20, h.baseMemory>>20)
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	var names []string
	for _, topic := range roundTrip[*kmsg.MetadataResponse](h.control, req).Topics {
		names = append(names, *topic.Topic)
	}
	if want := []string{controlTopic, target}; !slices.Equal(names, want) {
		t.Errorf("topics %q, want %q", names, want)
	}
	if end := h.endOffset(target); end != targetEnd {
		t.Errorf("end offset of the target topic changed to %d", end)
	}
	p := produce(h.control, controlTopic, goodBatch(1))
	if p.ErrorCode != 0 || p.BaseOffset != h.controlEnd {
		t.Errorf("produce to the control topic at offset %d: got error %d, offset %d",
			h.controlEnd, p.ErrorCode, p.BaseOffset)
	}
	h.controlEnd++
	// A fetch returns no records while stalled readers hold the response memory, until they are disconnected.
	read := fetch(h.control, target, 0)
	for begun := time.Now(); read.ErrorCode == 0 && len(read.RecordBatches) == 0 && time.Since(begun) < 4*timeout; {
		read = fetch(h.control, target, 0)
	}
	if read.ErrorCode != 0 ||
		len(read.RecordBatches) != len(goodBatch(targetEnd)) ||
		!bytes.Equal(read.RecordBatches[21:], goodBatch(targetEnd)[21:]) {
		t.Errorf("fetch of the target: error %d, %d bytes", read.ErrorCode, len(read.RecordBatches))
	}
}

// endOffset returns the latest offset of a single-partition topic.
func (h *harness) endOffset(name string) int64 {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic, topic.Partitions = name, []kmsg.ListOffsetsRequestTopicPartition{p}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID, req.Topics = 7, -1, []kmsg.ListOffsetsRequestTopic{topic}
	return roundTrip[*kmsg.ListOffsetsResponse](h.control, req).Topics[0].Partitions[0].Offset
}

// goodBatch returns a valid batch of n records.
func goodBatch(n int) []byte {
	b := record.NewBuilder()
	for i := range n {
		b.Add(1000, nil, fmt.Appendf(nil, "value-%d", i))
	}
	return b.Build()
}

func produceRequest(name string, batch []byte) *kmsg.ProduceRequest {
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = batch
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.Partitions = name, []kmsg.ProduceRequestTopicPartition{p}
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, -1, 5000
	req.Topics = []kmsg.ProduceRequestTopic{topic}
	return req
}

func produce(w *rawConn, name string, batch []byte) kmsg.ProduceResponseTopicPartition {
	w.t.Helper()
	return roundTrip[*kmsg.ProduceResponse](w, produceRequest(name, batch)).Topics[0].Partitions[0]
}

func fetchRequest(name string, offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.Partitions = name, []kmsg.FetchRequestTopicPartition{p}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 12, 100, 1, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{topic}
	return req
}

func fetch(w *rawConn, name string, offset int64) kmsg.FetchResponseTopicPartition {
	w.t.Helper()
	return roundTrip[*kmsg.FetchResponse](w, fetchRequest(name, offset)).Topics[0].Partitions[0]
}

func metadataRequest(names ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = 9, true
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// topic describes a topic with one partition and one replica. configs alternates keys and values.
func topic(name string, configs ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, 1
	for i := 0; i < len(configs); i += 2 {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = configs[i], &configs[i+1]
		t.Configs = append(t.Configs, c)
	}
	return t
}

// create sends CreateTopics and returns the result for the last topic.
func create(w *rawConn, topics ...kmsg.CreateTopicsRequestTopic) (code int16, reason string) {
	w.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 5, 5000, topics
	results := roundTrip[*kmsg.CreateTopicsResponse](w, req).Topics
	last := results[len(results)-1]
	if last.ErrorMessage != nil {
		reason = *last.ErrorMessage
	}
	return last.ErrorCode, reason
}
