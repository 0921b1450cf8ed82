package verify

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// The checks in this file hold for every response, however old its records are, and also for a replaced leader.

// raise sets highest to value, if that is higher.
func raise(highest *atomic.Int64, value int64) {
	for old := highest.Load(); old < value && !highest.CompareAndSwap(old, value); {
		old = highest.Load()
	}
}

// checkFetch checks the fields of a Fetch response and of its records, and returns the records.
func (p *partition) checkFetch(f *kgo.FetchPartition) (entries []entry) {
	p.checkLogStart(f.LogStartOffset)
	raise(&p.announced, max(f.HighWatermark, f.LastStableOffset))
	for _, r := range f.Records {
		v, difference := p.identify(r)
		if difference != "" {
			p.addAnomaly(property.StableOffsets, 0, "the record at offset %d %s", r.Offset, difference)
		}
		switch end := r.Offset + 1; {
		case p.run.readLimit(f.HighWatermark, end) < end:
			p.addAnomaly(property.CommittedReads, 0, "offset %d was returned with the high watermark %d", r.Offset,
				f.HighWatermark)
		case p.kind == history.ReadCommitted && p.run.readLimit(f.LastStableOffset, end) < end:
			p.addAnomaly(property.StableOffsetResponse, 0, "offset %d was returned with the last stable offset %d",
				r.Offset, f.LastStableOffset)
		}
		raise(&p.epoch, int64(r.LeaderEpoch))
		entries = append(entries, entry{
			Record: history.Record{Offset: r.Offset, Value: v}, timestamp: r.Timestamp.UnixMilli(),
			producer: producerID{r.ProducerID, r.ProducerEpoch}, leaderEpoch: r.LeaderEpoch,
		})
	}
	return entries
}

// readLimit returns the high watermark or last stable offset that a Fetch response shows, if its records end at the
// offset end. On Kafka the field is only a lower bound; see docs/findings/kafka-fetch-passes-its-high-watermark.sh.
// Highwater promises more.
func (r *Run) readLimit(field, end int64) int64 {
	if r.highwater {
		return field
	}
	return max(field, end)
}

// checkLogStart checks a log start offset that a broker has returned.
func (p *partition) checkLogStart(start int64) {
	if deleted := p.deleted.Load(); start > deleted {
		p.addAnomaly(property.LogStart, 0, "the log starts at offset %d, but the run has deleted nothing from %d on",
			start, deleted)
	}
}

// checkAppend checks the offset of a write against the value that p.announced had before it was sent.
func (p *partition) checkAppend(announced, offset int64) {
	if offset < announced {
		p.addAnomaly(property.AppendOrder, 0, "a write was acknowledged at offset %d, although readers had been told "+
			"before that the log reaches %d", offset, announced)
		p.announced.CompareAndSwap(announced, 0) // Later writes would repeat the report.
	}
}

// checkAnnounced makes one write after the last reads, because only checkAppend shows whether the high watermarks in
// their responses were too high.
func (r *Run) checkAnnounced(target string, write func() error) {
	if err := r.closeRound(write); err != nil {
		r.results.addUnknown("The last high watermarks of %s were not checked: %v.", target, err)
	}
}

// isMalformed reports whether a consumer could not decode a batch. franz-go has no types for these errors.
func isMalformed(err error) bool {
	texts := []string{"encoded crc", "encoded length", "unknown magic", "record batch", "decompress"}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
}

func (p *partition) reportMalformed(offset int64, err error) {
	p.addAnomaly(property.FetchResponse, 0, "a read from offset %d returned a corrupt batch: %v", offset, err)
}
