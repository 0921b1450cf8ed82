package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// Checksums prove that a segment holds the bytes that were written to it, but not that all replicas wrote the same
// bytes. Replicas therefore compare segments as the scrubber verifies them:
//
//	follower   scrubs [0, 40), then sends its running checksum in the next fetch request
//	leader     compares it with its own, and reports a mismatch if a committed range differs
//
// A mismatch is not repaired, because it does not show which replica is right. Only segments with the same base
// offset can be compared. Replicas roll segments by the same rules, so most qualify.

// Mismatch is an offset range [From, To) in which a follower's records differ from this leader's.
type Mismatch struct {
	Name     string // topic name
	TP       event.TP
	Node     event.NodeID // the follower
	From, To int64
}

// maxCompareRanges limits the ranges in one fetch request. The rest wait for the next scrub round.
const maxCompareRanges = 64

// queueScrubbedRange queues a range that the scrubber found intact for comparison with its leader.
func (s *Set) queueScrubbedRange(x store.Scrubbed) {
	if p := s.partitions[x.TP]; p != nil && p.fetcher != nil && len(p.fetcher.scrubbed) < maxCompareRanges &&
		!slices.Contains(p.fetcher.scrubbed, x) {
		p.fetcher.scrubbed = append(p.fetcher.scrubbed, x)
	}
}

// takeRangeChecksums drains the fetcher's queued ranges. It uses the current checksums, because a log may have been
// truncated since it was scrubbed.
func (s *Set) takeRangeChecksums(f *fetcher) (list []event.RangeChecksum) {
	for _, x := range f.scrubbed {
		p := s.partitions[x.TP]
		if p == nil || p.fetcher != f {
			continue
		}
		if sum := p.rangeChecksum(x.From, x.To); sum != 0 {
			list = append(list, event.RangeChecksum{TP: x.TP, From: x.From, To: x.To, Checksum: sum})
		}
	}
	f.scrubbed = nil
	return list
}

// rangeChecksum returns the running checksum of the batches in [from, to), or 0 if it is unknown. It is unknown for a
// damaged segment, whose recorded checksum covers only the readable part. Compacted ranges are not comparable.
func (p *Partition) rangeChecksum(from, to int64) uint64 {
	if p.stored.DamagedAt(to-1) || from < p.Log().Compaction().Rewritten {
		return 0
	}
	return p.stored.RangeChecksum(from, to)
}

// compareRanges checks a follower's checksums against this leader's and records any mismatch.
func (s *Set) compareRanges(f *session, ranges []event.RangeChecksum, out *event.Buf) {
	out.Touch(len(ranges))
	for i := range ranges {
		x := &ranges[i]
		p := s.partitions[x.TP]
		if p == nil || !p.replica.FollowerMatches(p.replica.FollowerID(f.node, f.shard), f.brokerEpoch, x.To) {
			continue
		}
		switch sum := p.rangeChecksum(x.From, x.To); sum {
		case 0:
			out.Hit("shard/range-not-comparable")
		case x.Checksum:
			out.Hit("shard/range-compared")
		default:
			out.Hit("shard/range-mismatch")
			s.stats.Mismatches.Add(Mismatch{Name: p.name, TP: p.tp, Node: f.node, From: x.From, To: x.To})
		}
	}
}
