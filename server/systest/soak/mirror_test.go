package soak

import (
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
)

// promoteAndCompare promotes the mirror, and reads the mirrored topics in full from both clusters.
func (s *soak) promoteAndCompare(bulk, events *stream, tb *table) {
	s.run(s.brokers[0], "topic alter bulk --config retention.ms=-1")
	s.run(s.mirror, "mirror promote copy --wait %s", timeout)
	source := s.connect("app", scanOptions...)
	defer source.Close()
	copied, err := kgo.NewClient(append(scanOptions, kgo.SeedBrokers(s.mirror.Address))...)
	s.abortOn(err)
	defer copied.Close()

	for _, cl := range []*kgo.Client{source, copied} {
		records, err := tb.verify(s.ctx, cl, tb.topic)
		s.abortOn(err)
		report("table: %d keys in %d records", len(tb.latest), records)
	}
	for topic, st := range map[string]*stream{"bulk": bulk, "output": events} {
		starts, ends, err := bounds(s.ctx, source, topic)
		s.abortOn(err)
		copyStarts, copyEnds, err := bounds(s.ctx, copied, topic)
		s.abortOn(err)
		for p := range partitions {
			// Retention deletes up to half of bulk, in segments whose boundaries differ between the clusters.
			starts[p] = max(starts[p], copyStarts[p])
			if starts[p] > ends[p]*2/3 || ends != copyEnds {
				s.Fatalf("%s spans %v to %v, and its copy %v to %v", topic, starts, ends, copyStarts, copyEnds)
			}
		}
		want, got := s.digest(source, topic, st, starts, ends), s.digest(copied, topic, st, starts, ends)
		if got != want {
			s.Fatalf("%s has the digest %+v, but its copy has %+v", topic, want, got)
		}
		report("%s: both clusters have the same %d records, %d MB", topic, got.records, got.bytes/1e6)
	}
	s.abortOn(copied.ProduceSync(s.ctx, &kgo.Record{Topic: "output"}).FirstErr())
}

type digest struct {
	records, bytes int
	positions      [partitions]uint32 // checksum of the offsets and timestamps of records and markers
}

// digest checks that a topic has all records of st from starts on. Only a topic without markers may have a start.
func (s *soak) digest(cl *kgo.Client, topic string, st *stream, starts, ends offsets) (d digest) {
	next := starts
	s.abortOn(scan(s.ctx, cl, topic, starts, ends, func(r *kgo.Record) error {
		p := r.Partition
		d.positions[p] = crc32.Update(d.positions[p], crc32.IEEETable,
			fmt.Append(nil, r.Offset, r.Timestamp.UnixMilli(), r.Key))
		if r.Attrs.IsControl() {
			return nil
		}
		d.records, d.bytes = d.records+1, d.bytes+len(r.Value)
		next[p]++
		return st.check(r, next[p]-1)
	}))
	s.abortOn(st.reached("the last scan of "+topic, next))
	return d
}
