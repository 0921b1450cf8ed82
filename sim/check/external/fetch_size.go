package external

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// CheckFetchSize checks that a fetch response stays within the request's MaxBytes, summed over all partitions and
// shards (fetch-size; see F-2 and KIP-74). The only exception is the first batch of the first non-empty partition,
// which is always returned whole.
func CheckFetchSize(cl *cluster.Cluster, req *event.Fetch, resp *event.FetchReply) Violation {
	total, first := 0, 0
	for i := range resp.Partitions {
		p := &resp.Partitions[i]
		if n := p.Bytes(); n > 0 && total == 0 {
			cl.Count(property.FetchSize)
			if b, _, err := record.Parse(p.Records[0]); err == nil {
				first = len(b)
			}
		}
		total += p.Bytes()
	}
	if total <= max(int(req.MaxBytes), first) {
		return Violation{}
	}
	return Violated(property.FetchSize,
		"fetch response too large: expected at most %d bytes, got %d (only the first batch, of %d bytes, may exceed "+
			"the limit)", req.MaxBytes, total, first)
}
