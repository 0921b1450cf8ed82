package world

import (
	"fmt"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// position is one offset of one partition.
type position struct {
	topic     string
	partition int32
	offset    int64
}

// checkHistory is a minimal checker for this package's own tests. Acknowledged values must be read back at their
// offsets, unless they are below the final log start offset. Failed values must be absent, no value may be duplicated
// or foreign, and no offset may change its value. Under LabelDetect, a partition that returns an error may lose data.
func checkHistory(plan *fault.Plan, r *Result) error {
	deleted, replicated := map[string]bool{}, map[string]bool{}
	for _, t := range plan.Header.Topics {
		deleted[t.Name], replicated[t.Name] = t.ToDelete, t.Replicas > 1
	}
	final := map[position]history.Value{}
	compacted := map[position]bool{}
	ever := map[position]history.Value{}
	where := map[history.Value]position{}
	start := map[position]int64{} // by partition
	for _, op := range r.History {
		if op.Kind != history.Fetch {
			continue
		}
		if log := (position{op.Topic, op.Partition, 0}); op.Final && op.Outcome == history.OK {
			start[log] = max(start[log], op.LogStart)
		}
		for _, rec := range op.Records {
			at := position{op.Topic, op.Partition, rec.Offset}
			if rec.Value == history.Foreign {
				return fmt.Errorf("%v has bytes that no producer wrote", at)
			}
			if rec.Value == workload.Removed { // sim/check decides whether compaction could remove it
				compacted[at] = true
				continue
			}
			if was, ok := ever[at]; ok && was != rec.Value {
				return fmt.Errorf("%v changed from %s to %s", at, was, rec.Value)
			}
			ever[at] = rec.Value
			if was, ok := where[rec.Value]; ok && was != at {
				return fmt.Errorf("%s is duplicated at %v and %v", rec.Value, was, at)
			}
			where[rec.Value] = at
			if op.Final {
				final[at] = rec.Value
			}
		}
	}
	failed := map[position]bool{} // partitions whose final read returned an error
	read := map[position]bool{}   // partitions that had a leader for the final read
	for _, op := range r.History {
		read[position{op.Topic, op.Partition, 0}] = read[position{op.Topic, op.Partition, 0}] || op.Final
		if op.Final && op.Outcome != history.OK {
			failed[position{op.Topic, op.Partition, 0}] = true
		}
	}
	detect := plan.Header.Label == fault.LabelDetect
	for _, op := range r.History {
		if detect && (r.HaltReason != "" || failed[position{op.Topic, op.Partition, 0}]) {
			continue
		}
		// failover may lose acks=1
		if op.Kind != history.Produce || deleted[op.Topic] || replicated[op.Topic] && op.Acks == 1 {
			continue
		}
		if r.Injected[fault.DoWipe] > 0 && !read[position{op.Topic, op.Partition, 0}] {
			continue // lost with a wiped disk
		}
		for i, v := range op.Values {
			at := position{op.Topic, op.Partition, op.Offset + int64(i)}
			if op.Acked() && final[at] != v && !compacted[at] &&
				at.offset >= start[position{op.Topic, op.Partition, 0}] {
				return fmt.Errorf("%s was acknowledged at %v (event %d), but the final read got %s",
					v, at, op.Return, final[at])
			}
			if found, ok := where[v]; ok && op.Outcome == history.Fail {
				return fmt.Errorf("%s was rejected but is in the log at %v", v, found)
			}
		}
	}
	return nil
}
