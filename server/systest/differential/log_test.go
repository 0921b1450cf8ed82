package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{"produce", 11, produce}, scenario{"idempotence", 6, idempotence},
		scenario{"fetch", allVersions, fetch},
		scenario{"fetch sessions", 12, fetchSessions}, scenario{"list offsets", 11, listOffsets},
		scenario{"compaction", len(codecs), compaction},
	)
}

const latest = -1

func (s *session) produce(partition int32, b *kmsg.RecordBatch) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: s.name, TopicID: s.id(s.name),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: encode(b)}},
	}}}
}

func (s *session) fetch(partition int32, offset int64) *kmsg.FetchRequest {
	r, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	r.ReplicaID, r.SessionEpoch = -1, -1
	r.Topics = []kmsg.FetchRequestTopic{
		{Topic: s.name, TopicID: s.id(s.name), Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	return r
}

func (s *session) fetchBoth(offset int64) *kmsg.FetchRequest {
	r := s.fetch(0, offset)
	r.Topics[0].Partitions = append(r.Topics[0].Partitions, s.fetch(1, offset).Topics[0].Partitions...)
	return r
}

func (s *session) listOffsets(partition int32, timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 60_000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: s.name,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{
			Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp,
		}},
	}}}
}

func (s *session) deleteRecords(partition int32, offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: s.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}},
	}}
}

func (s *session) configure(configs ...string) {
	s.change("configure",
		resource{kmsg.ConfigResourceTypeTopic, s.name}.alter(kmsg.IncrementalAlterConfigOpSet, configs...))
}

func produce(s *session) {
	s.pinned[kmsg.Fetch] = 12 // older versions cannot carry zstd
	s.create(s.name, 2, "max.message.bytes=1000")
	s.do("acks 1", with(s.produce(0, batch(0, "a=1")), func(r *kmsg.ProduceRequest) { r.Acks = 1 }))
	s.do("acks 2", with(s.produce(0, batch(0, "a=1")), func(r *kmsg.ProduceRequest) { r.Acks = 2 }))
	for codec := range codecs {
		s.do(fmt.Sprint("codec ", codec), s.produce(0, compressed(codec, batch(0, "a=1", "=2", "c="))))
	}
	large := "a=" + strings.Repeat("x", 1000)
	s.do("too large", s.produce(0, batch(0, large)))
	s.do("small once compressed", s.produce(0, compressed(1, batch(0, large))))
	s.do("unknown partition", s.produce(2, batch(0, "a=1")))
	s.do("no timestamp", s.produce(0, batch(-baseTime-1, "a=1")))
	s.do("sequence without a producer ID", s.produce(0, sequenced(-1, 0, 0, batch(0, "a=1"))))
	s.do("all", s.fetch(0, 0))
	s.configure("message.timestamp.before.max.ms=1000")
	s.do("too old", s.produce(1, batch(0, "a=1", "b=2")))
	s.configure("message.timestamp.type=LogAppendTime")
	s.do("log append time", s.produce(1, batch(0, "a=1", "b=2")))
	s.do("log append time, compressed", s.produce(1, compressed(1, batch(0, "a=1", "b=2"))))
	s.do("log append time", s.fetch(1, 0))
	s.do("log append time", s.listOffsets(1, baseTime+5))
}

func idempotence(s *session) {
	s.create(s.name, 1)
	id := s.do("new", kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ProducerID
	s.do("renew", &kmsg.InitProducerIDRequest{ProducerID: id})
	send := func(label string, epoch int16, sequence int32, n int) {
		s.do(label,
			s.produce(0, sequenced(id, epoch, sequence, batch(0, strings.Fields(strings.Repeat("a=1 ", n))...))))
	}
	s.do("other producer", s.produce(0, batch(0, "a=1")))
	send("any first sequence", 0, 1<<31-2, 2)
	send("wrap", 0, 0, 2)
	send("retry", 0, 0, 2)
	send("overlap", 0, 1, 2)
	send("gap", 0, 3, 1)
	for i := range int32(5) {
		send("next", 0, 2+i, 1)
	}
	send("retry of the fifth last", 0, 2, 1)
	send("retry of the sixth last", 0, 0, 2)
	send("new epoch, old sequence", 1, 7, 1)
	send("new epoch", 1, 0, 1)
	send("old epoch", 0, 7, 1)
	s.do("all", s.fetch(0, 0))
	s.do("all", s.deleteRecords(0, latest))
	send("retry after deletion", 1, 0, 1)
	send("gap after deletion", 1, 5, 1)
}

func fetch(s *session) {
	s.create(s.name, 2)
	s.do("empty", s.fetch(0, 0))
	waiting := s.begin("long poll", with(s.fetch(1, 0), func(r *kmsg.FetchRequest) {
		r.MinBytes, r.MaxWaitMillis = 1, 50_000
	}))
	for _, partition := range []int32{1, 0, 0, 0} {
		s.do("fill", s.produce(partition, batch(0, "a=1", "b=2", "c=3")))
	}
	waiting()
	for _, offset := range []int64{-1, 0, 4, 9, 10} {
		s.do(fmt.Sprint("offset ", offset), s.fetch(0, offset))
	}
	s.do("unknown partition", s.fetch(2, 0))
	for _, limit := range []int32{0, 1, 150, 200, 300} {
		s.do(fmt.Sprint("limit ", limit), with(s.fetchBoth(0), func(r *kmsg.FetchRequest) { r.MaxBytes = limit }))
		s.do(fmt.Sprint("partition limit ", limit), with(s.fetchBoth(0), func(r *kmsg.FetchRequest) {
			r.Topics[0].Partitions[0].PartitionMaxBytes, r.Topics[0].Partitions[1].PartitionMaxBytes = limit, limit
		}))
	}
	s.do("too few bytes", with(s.fetch(0, 0), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 9999, 20 }))
	s.do("read committed", with(s.fetch(0, 0), func(r *kmsg.FetchRequest) { r.IsolationLevel = 1 }))
	for _, epoch := range []int32{-1, 0, 1} {
		s.do(fmt.Sprint("leader epoch ", epoch), with(s.fetch(0, 9), func(r *kmsg.FetchRequest) {
			r.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
		}))
		s.do(fmt.Sprint("last fetched epoch ", epoch), with(s.fetch(0, 20), func(r *kmsg.FetchRequest) {
			r.Topics[0].Partitions[0].LastFetchedEpoch = epoch
		}))
		s.do(fmt.Sprint("epoch ", epoch), &kmsg.OffsetForLeaderEpochRequest{
			ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
				Topic: s.name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
					{LeaderEpoch: epoch}, {Partition: 1, CurrentLeaderEpoch: epoch}, {Partition: 2},
				},
			}},
		})
	}
	for _, offset := range []int64{4, 2, 10, -2} {
		s.do(fmt.Sprint("before ", offset), s.deleteRecords(0, offset))
	}
	s.do("unknown partition", s.deleteRecords(2, 0))
	s.do("deleted", s.fetch(0, 3))
	s.do("log start", s.fetch(0, 4))
}

func fetchSessions(s *session) {
	s.create(s.name, 2)
	var id int32
	next := func(label string, epoch int32, r *kmsg.FetchRequest) int32 {
		r.SessionID, r.SessionEpoch = id, epoch
		return s.do(label, r).(*kmsg.FetchResponse).SessionID
	}
	unchanged := with(s.fetch(0, 0), func(r *kmsg.FetchRequest) { r.Topics = nil })
	id = next("open", 0, s.fetchBoth(0))
	next("idle", 1, unchanged)
	s.do("append", s.produce(1, batch(0, "a=1")))
	next("new record", 2, unchanged)
	next("same record", 3, unchanged)
	next("advance", 4, s.fetch(1, 1))
	s.do("trim", s.deleteRecords(1, 1))
	next("new log start", 5, unchanged)
	next("wrong epoch", 9, unchanged)
	s.do("append", s.produce(1, batch(0, "a=1")))
	unchanged.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{
		{Topic: s.name, TopicID: s.id(s.name), Partitions: []int32{1}},
	}
	next("forget", 6, unchanged)
	next("close", -1, s.fetch(0, 0))
	next("closed", 7, unchanged)
}

func listOffsets(s *session) {
	s.create(s.name, 1)
	list := func(label string) {
		// The special timestamps -1 to -6 were added in these versions.
		for i, since := range []int16{0, 0, 7, 8, 9, 11} {
			if s.version(kmsg.ListOffsets) >= since {
				s.do(fmt.Sprint(label, " at ", -1-i), s.listOffsets(0, int64(-1-i)))
			}
		}
		for _, at := range []int64{0, 105, 110, 300, 315, 999} {
			s.do(fmt.Sprint(label, " at +", at), s.listOffsets(0, baseTime+at))
		}
	}
	list("empty")
	for codec, at := range []int64{100, 300, 300, 200} {
		s.do("fill", s.produce(0, compressed(codec, batch(at, "a=1", "b=2", "c=3"))))
	}
	list("filled")
	s.do("unknown partition", s.listOffsets(1, latest))
	for _, offset := range []int64{4, 10, 12} {
		s.do("trim", s.deleteRecords(0, offset))
		list(fmt.Sprint("from ", offset))
	}
}

// compact seals the active segment of partition 0, turns compaction on, and waits until no record has the value "old".
// The topic must have been created with segment.ms=60000.
func (s *session) compact() {
	s.do("seal", s.produce(0, batch(120_000, "last=1")))
	s.configure("cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	target.Until(s, timeout, "compaction", func() bool {
		return !strings.Contains(fmt.Sprint(s.normalize("", s.query(s.fetch(0, 0)))), `"old"`)
	})
}

// readFrom records partition 0 from an offset to its end as one response. Brokers may stop at any segment boundary.
func (s *session) readFrom(offset int64) {
	label := fmt.Sprint("from ", offset)
	var all []byte
	for {
		response := s.query(s.fetch(0, offset)).(*kmsg.FetchResponse)
		p := &response.Topics[0].Partitions[0]
		batches := s.decodeBatches(p.RecordBatches)
		all = append(all, p.RecordBatches...)
		if len(batches) == 0 {
			p.RecordBatches = all
			s.record(label, response)
			return
		}
		last := batches[len(batches)-1]
		offset = last.FirstOffset + int64(last.LastOffsetDelta) + 1
	}
}

func compaction(s *session) {
	s.create(s.name, 1, "segment.ms=60000")
	id := s.do("new", kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ProducerID
	for _, b := range []*kmsg.RecordBatch{
		batch(0, "a=old", "=old"), batch(100, "b=old", "c=1", "d=old"), sequenced(id, 0, 0, batch(200, "a=old")),
		batch(300, "d=", "a=old"), batch(400, "a=1", "b=1"),
	} {
		s.do("fill", s.produce(0, compressed(s.round, b)))
	}
	s.compact()
	for _, offset := range []int64{0, 4, 5, 8} {
		s.readFrom(offset)
	}
	for i, timestamp := range []int64{latest, -2, 0, baseTime + 115, baseTime + 305} {
		s.do(fmt.Sprint("lookup ", i), s.listOffsets(0, timestamp))
	}
	s.do("retry of a removed batch", s.produce(0, sequenced(id, 0, 0, batch(200, "a=old"))))
	s.do("null key", s.produce(0, compressed(s.round, batch(0, "a=1", "=2", "b=3", "=4"))))
	s.do("compacted", s.deleteRecords(0, 1))
}
