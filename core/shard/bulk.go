package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A replica that has much to copy has a stream of its own, beside that of those who keep up:
//
//	in sync, or nearly     [ a few records ][ .. ][ .. ]      commits wait for these, so each answer is to be small and soon on the disk
//	has much to copy       [ Config.Bulk          ] pause [ Config.Bulk          ] pause
//
// The pause keeps all of them within Config.BulkRate. A partition goes over when an answer brings much of it and it is not in sync, and comes back with
// one that brings little.

// sortOut gives p, to which batches were just copied, the stream that it belongs to.
func (s *Shard) sortOut(p *partition, batches []record.Batch, out *event.Buf) {
	n := int64(0)
	for _, b := range batches {
		n += int64(len(b))
	}
	much := s.cfg.Bulk
	if p.bulk {
		much /= 4
	}
	if bulk := n >= much && much > 0 && !p.replica.InSync(); bulk != p.bulk {
		p.bulk = bulk
		if bulk {
			out.Hit("shard/copied-in-bulk")
		}
		s.enlist(p)
	}
}

// rest has all streams in bulk wait as long as what one of them brought takes at the rate that they are bound to together.
func (s *Shard) rest(st *stream, partitions []event.ReplicaResponse) {
	if !st.bulk || s.cfg.BulkRate == 0 {
		return
	}
	n := 0
	for i := range partitions {
		for _, piece := range partitions[i].Records {
			n += len(piece)
		}
	}
	s.resting = max(s.resting, s.now) + event.Time(n)*event.Second/event.Time(s.cfg.BulkRate)
	for _, other := range s.streams {
		if other.bulk {
			other.next = max(other.next, s.resting)
		}
	}
}
