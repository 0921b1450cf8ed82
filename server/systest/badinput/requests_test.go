package badinput

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/record"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// badNames returns illegal topic names.
func badNames() []string {
	return []string{"", ".", "..", strings.Repeat("a", 250), "a/b", "../../etc/passwd", "a b", "a\x00b", "ä", "a\n"}
}

// No request can create a topic with an illegal name.
func TestIllegalTopicNames(t *testing.T) {
	r := newHarness(t)
	for _, name := range badNames() {
		t.Run(name, func(t *testing.T) {
			w := dial(t, r.Address)
			for _, version := range []int16{1, 4, 9, 12} {
				req := metadataRequest(name)
				req.Version = version
				results := roundTrip[*kmsg.MetadataResponse](w, req).Topics
				if len(results) != 1 || results[0].ErrorCode != invalidTopic || *results[0].Topic != name {
					t.Errorf("Metadata version %d: %+v", version, results)
				}
			}
			if code, reason := create(w, topic(name)); code != invalidTopic || reason == "" {
				t.Errorf("CreateTopics: error %d (%q)", code, reason)
			}
			if p := produce(w, name, goodBatch(1)); p.ErrorCode != unknownTopic {
				t.Errorf("Produce: error %d", p.ErrorCode)
			}
			if p := fetch(w, name, 0); p.ErrorCode != unknownTopic {
				t.Errorf("Fetch: error %d", p.ErrorCode)
			}
			r.checkHealthy(t)
		})
	}
}

// Requests for unknown partitions return an error. Only Metadata auto-creates topics, and only if the client allows
// it.
func TestProduceAndFetchDoNotCreateTopics(t *testing.T) {
	r := newHarness(t)
	w := dial(t, r.Address)
	if p := produce(w, "unknown", goodBatch(1)); p.ErrorCode != unknownTopic {
		t.Errorf("Produce: error %d", p.ErrorCode)
	}
	if p := fetch(w, "unknown", 0); p.ErrorCode != unknownTopic {
		t.Errorf("Fetch: error %d", p.ErrorCode)
	}
	for _, partition := range []int32{1, -1, 1<<31 - 1} {
		req := produceRequest(target, goodBatch(1))
		req.Topics[0].Partitions[0].Partition = partition
		if p := roundTrip[*kmsg.ProduceResponse](w, req).Topics[0].Partitions[0]; p.ErrorCode != unknownTopic {
			t.Errorf("Produce to partition %d: error %d", partition, p.ErrorCode)
		}
	}
	forbidden := metadataRequest("unknown")
	forbidden.AllowAutoTopicCreation = false
	if a := roundTrip[*kmsg.MetadataResponse](w, forbidden).Topics[0]; a.ErrorCode != unknownTopic {
		t.Errorf("Metadata: error %d", a.ErrorCode)
	}
	r.checkHealthy(t)
}

func TestFetchOutsideTheLog(t *testing.T) {
	r := newHarness(t)
	for _, offset := range []int64{targetEnd + 1, 1 << 62, 1<<63 - 1, -1, -2, -1 << 63} {
		w := dial(t, r.Address)
		if p := fetch(w, target, offset); p.ErrorCode != offsetOutOfRange || len(p.RecordBatches) > 0 {
			t.Errorf("offset %d: error %d, %d bytes", offset, p.ErrorCode, len(p.RecordBatches))
		}
	}
	w := dial(t, r.Address)
	for _, size := range []int32{0, -1, -1 << 31} {
		req := fetchRequest(target, 0)
		req.MaxBytes, req.MinBytes, req.MaxWaitMillis = size, size, size
		req.Topics[0].Partitions[0].PartitionMaxBytes = size
		if p := roundTrip[*kmsg.FetchResponse](w, req).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			t.Errorf("%d bytes wanted: error %d", size, p.ErrorCode)
		}
	}
	r.checkHealthy(t)
}

func TestProduce_InvalidAcks(t *testing.T) {
	r := newHarness(t)
	for _, acks := range []int16{7, 2, -2, 32767, -32768} {
		w := dial(t, r.Address)
		req := produceRequest(target, goodBatch(1))
		req.Acks = acks
		if p := roundTrip[*kmsg.ProduceResponse](w, req).Topics[0].Partitions[0]; p.ErrorCode != invalidAcks {
			t.Errorf("acks=%d: error %d", acks, p.ErrorCode)
		}
		r.checkHealthy(t)
	}
}

// If a request lists a partition twice, only the first batch is appended.
func TestProduce_DuplicatePartition(t *testing.T) {
	r := newHarness(t)
	req := produceRequest(controlTopic, goodBatch(1))
	req.Topics = append(req.Topics, req.Topics[0])
	var codes []int16
	for _, topic := range roundTrip[*kmsg.ProduceResponse](dial(t, r.Address), req).Topics {
		codes = append(codes, topic.Partitions[0].ErrorCode)
	}
	if !slices.Equal(codes, []int16{0, invalidRequest}) {
		t.Errorf("errors %d", codes)
	}
	r.controlEnd++
	r.checkHealthy(t)
}

func TestCreateTopics_RejectsInvalid(t *testing.T) {
	r := newHarness(t)
	with := func(change func(*kmsg.CreateTopicsRequestTopic)) []kmsg.CreateTopicsRequestTopic {
		t := topic("never")
		change(&t)
		return []kmsg.CreateTopicsRequestTopic{t}
	}
	one := func(configs ...string) []kmsg.CreateTopicsRequestTopic {
		return []kmsg.CreateTopicsRequestTopic{topic("never", configs...)}
	}
	for _, c := range []struct {
		name     string
		topics   []kmsg.CreateTopicsRequestTopic
		code     int16
		wantText string
	}{
		{"a topic twice", append(one(), one()...), invalidRequest, "duplicate topic"},
		{"a topic that exists", []kmsg.CreateTopicsRequestTopic{topic(target)}, topicExists, "already exists"},
		{"the metadata log", []kmsg.CreateTopicsRequestTopic{topic("__cluster_metadata")}, invalidRequest, "own"},
		{"replication factor 3", with(func(t *kmsg.CreateTopicsRequestTopic) { t.ReplicationFactor = 3 }),
			invalidReplication, ""},
		{"replication factor 0", with(func(t *kmsg.CreateTopicsRequestTopic) { t.ReplicationFactor = 0 }),
			invalidReplication, ""},
		{"replication factor -2", with(func(t *kmsg.CreateTopicsRequestTopic) { t.ReplicationFactor = -2 }),
			invalidReplication, ""},
		{"0 partitions", with(func(t *kmsg.CreateTopicsRequestTopic) { t.NumPartitions = 0 }), invalidPartitions, ""},
		{"-2 partitions", with(func(t *kmsg.CreateTopicsRequestTopic) { t.NumPartitions = -2 }), invalidPartitions, ""},
		{"2^31-1 partitions", with(func(t *kmsg.CreateTopicsRequestTopic) { t.NumPartitions = 1<<31 - 1 }),
			policyViolation, "10000"},
		{"replica on an unknown broker", with(func(t *kmsg.CreateTopicsRequestTopic) {
			a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
			a.Replicas = []int32{99}
			t.NumPartitions, t.ReplicationFactor = -1, -1
			t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{a}
		}), invalidAssignment, ""},
		{"misspelled config", one("retention.msec", "1"), invalidConfig, "did you mean retention.ms?"},
		{"unknown config", one("zookeeper.connect", "1"), invalidConfig, "zookeeper.connect"},
		{"a config twice", one("retention.ms", "1", "retention.ms", "2"), invalidConfig, "twice"},
		{"non-numeric config", one("retention.ms", "long"), invalidConfig, "whole number"},
		{"a config below its bound", one("segment.bytes", "1"), invalidConfig, "at least"},
		{"unsupported config", one("compression.type", "brotli"), invalidConfig, "one of"},
		{"larger batches than can be written", one("max.message.bytes", "67108865"), invalidConfig, "write at once"},
		{"a config of 2000 bytes", one("cleanup.policy", strings.Repeat("x", 2000)), invalidConfig, "longer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, reason := create(dial(t, r.Address), c.topics...)
			if code != c.code || reason == "" || !strings.Contains(reason, c.wantText) {
				t.Errorf("error %d (%q), want %d and %q", code, reason, c.code, c.wantText)
			}
			t.Logf("error %d: %s", code, reason)
			r.checkHealthy(t)
		})
	}
}

// A batch that skips a sequence number is rejected and not appended.
func TestSequenceGap(t *testing.T) {
	r := newHarness(t)
	w := dial(t, r.Address)
	numbered := func(sequence uint32) []byte {
		b := record.Batch(goodBatch(1))
		binary.BigEndian.PutUint64(b[atProducer:], 7)
		binary.BigEndian.PutUint16(b[atProducerEpoch:], 0)
		binary.BigEndian.PutUint32(b[atSequence:], sequence)
		b.Seal()
		return b
	}
	if p := produce(w, controlTopic, numbered(0)); p.ErrorCode != 0 {
		t.Fatalf("error %d", p.ErrorCode)
	}
	r.controlEnd++
	for _, sequence := range []uint32{2, 1 << 30, 1<<31 - 1} {
		if p := produce(w, controlTopic, numbered(sequence)); p.ErrorCode != outOfOrderSequence {
			t.Errorf("sequence %d: error %d", sequence, p.ErrorCode)
		}
		r.checkHealthy(t)
	}
}
