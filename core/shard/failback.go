package shard

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// A failback truncates committed records (docs/internals/design/recovery.md#failback). Package replication applies the
// truncation, and this file has the rules for the batches that arrive before and after it.

// precedesTruncation reports whether the record at offset was written before the last failback of p.
func (p *partition) precedesTruncation(offset int64) bool {
	l, t := p.Log(), p.Replica().Assignment().Truncation
	return offset < t.Offset && (offset < l.Start() || log.EpochAt(l.Epochs(), offset) < t.Epoch)
}

// checkFailback returns the error for a batch that no mirror has copied, if a failback keeps it out of the log of p.
func checkFailback(p *partition, item *event.ShardProduceItem) (event.Code, string) {
	role, batch := p.mirror, record.Batch(item.Batch)
	if role == event.NotMirrored {
		return event.CodeNone, ""
	}
	fenced := role == event.FailingBack
	if mutant.Enabled(mutant.FailbackLeavesWritable) {
		fenced = false
	}
	isOwnAbort := item.Internal && item.Marker == nil // from abortMirrored
	switch {
	case fenced && !batch.Control():
		return event.CodePolicyViolation, fmt.Sprintf("topic %s is read-only during a failback: repeat highwater "+
			"mirror failback to finish it, or add --cancel", p.Name())
	case batch.Transactional() && !isOwnAbort && p.hasReopened(batch.ProducerID()):
		// The producer's next transaction would otherwise share an outcome with that one. Clients retry this code.
		return event.CodeNotEnoughReplicas, "the producer's transaction from before a failback is being aborted"
	}
	return event.CodeNone, ""
}

// hasReopened reports whether a producer has an open transaction in p because a failback has discarded its marker.
func (p *partition) hasReopened(producerID int64) bool {
	truncatedAt := p.Replica().Assignment().Truncation.Offset
	if p.Producers().LastStable(max(truncatedAt, p.Log().End())) >= truncatedAt {
		return false
	}
	return slices.ContainsFunc(openMirrored(p), func(x event.ProducerState) bool { return x.ID == producerID })
}
