package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// partitionKey identifies a partition by topic name, as clients do.
type partitionKey struct {
	topic     string
	partition int32
}

func (k partitionKey) compare(other partitionKey) int {
	return cmp.Or(cmp.Compare(k.topic, other.topic), cmp.Compare(k.partition, other.partition))
}

// withoutTransactions returns ops without the reads and writes of the topics that transactional clients use.
func withoutTransactions(h *fault.Header, ops []*history.Op) []*history.Op {
	return slices.DeleteFunc(slices.Clone(ops), func(op *history.Op) bool {
		if op.Kind == history.DeleteRecords {
			return slices.ContainsFunc(h.Topics[:h.TxnTopics()], func(t fault.Topic) bool { return t.Name == op.Topic })
		}
		return op.Kind == history.Transaction || op.Kind == history.ReadCommitted
	})
}

// checkHistory checks what the clients of a finished run observed. r must not contain operations on lost partitions.
//
// If the plan's label allows unrepairable damage, data loss is excused only where a fault caused damage and the
// broker reported it: for the whole run if the broker halted with a reason, or for one partition, from its first
// damaged offset, if the final read got a storage error. Wrong bytes, or an offset whose value changes, are never
// excused.
func checkHistory(p *fault.Plan, r *world.Result, outcomes partitionOutcomes) violation {
	ids, names := map[string]string{}, map[string]string{}
	for _, op := range r.History {
		if op.TopicID != "" {
			ids[op.TopicID], names[op.Topic] = op.Topic, op.TopicID
		}
	}
	damaged := reportedDamaged(r)
	// Sorted, because shrinking needs every run of a plan to give the same message.
	for _, at := range slices.SortedFunc(maps.Keys(damaged), partitionKey.compare) {
		if _, may := r.Damage.DamagedFrom(names[at.topic], at.partition); !may {
			return violated(property.LostRecord,
				"%s/%d returned a storage error, expected it to be readable: no fault damaged it", at.topic,
				at.partition)
		}
		r.Excuse(world.ExcuseDamaged)
	}
	maps.Copy(damaged, outcomes.lost)
	if len(damaged) > 0 && !hasCheckableData(p, r) {
		r.Excuse(world.ExcuseAllDamaged)
	}
	res := direct.Check(excludeRecreated(r),
		direct.Options{ReportedLoss: func(id string, partition int32) (int64, bool) {
			from, _ := r.Damage.DamagedFrom(id, partition)
			from = outcomes.compacted[partitionKey{id, partition}].gapBefore(from)
			return from, damaged[partitionKey{ids[id], partition}]
		}, HasRetention: func(id string, _ int32) bool {
			at := slices.IndexFunc(p.Header.Topics, func(t fault.Topic) bool { return t.Name == ids[id] })
			return at >= 0 && (!p.Header.Topics[at].RetainsAll() || p.Header.Topics[at].Tiered != nil && mayExpire(p))
		}, LeaderChanged: func(id string, partition int32) bool {
			return outcomes.leaderChanged[partitionKey{ids[id], partition}]
		}})
	if len(res.Violations) > 0 {
		v := res.Violations[0]
		return violation{v.Invariant, v.Detail()}
	}
	if r.HaltReason != "" {
		return violation{}
	}
	return checkFinalReads(p, r, damaged)
}

// excludeRecreated returns the history without results that may come from a re-created topic. Plans never create a
// topic twice, but a CreateTopics request that got no response may take effect after the deletion, and the name then
// refers to a new topic. Produce and DeleteRecords operations stay, with unknown outcome, because they may have
// affected either topic.
func excludeRecreated(r *world.Result) []*history.Op {
	pending, gone := map[string]bool{}, map[string]uint64{}
	for _, op := range r.History {
		switch {
		case op.Kind == history.CreateTopic && op.Outcome == history.Unknown:
			pending[op.Topic] = true
		case op.Kind == history.DeleteTopic && (gone[op.Topic] == 0 || op.Invoke < gone[op.Topic]):
			gone[op.Topic] = op.Invoke
		}
	}
	out, ambiguous := []*history.Op(nil), false
	for _, op := range r.History {
		at := gone[op.Topic]
		reports := op.Outcome == history.OK || event.Code(op.Code) == event.CodeOffsetOutOfRange
		if !pending[op.Topic] || at == 0 || op.Return <= at || !reports || op.Kind == history.DeleteTopic {
			out = append(out, op)
			continue
		}
		ambiguous = true
		if op.Kind == history.Produce || op.Kind == history.DeleteRecords {
			req := *op
			req.Outcome = history.Unknown
			if op.Kind == history.Produce {
				req.Offset = -1
			}
			out = append(out, &req)
		}
	}
	if ambiguous {
		r.Excuse(world.ExcuseRecreated)
	}
	return out
}

// hasCheckableData reports whether the broker served until the end of the run and at least one log is undamaged.
func hasCheckableData(p *fault.Plan, r *world.Result) bool {
	logs := 0
	for i := range p.Header.Topics {
		if t := &p.Header.Topics[i]; !t.ToDelete {
			logs += int(t.Partitions)
		}
	}
	return r.HaltReason == "" && len(reportedDamaged(r)) < logs
}

// reportedDamaged returns the partitions for which the final reader got a storage error.
func reportedDamaged(r *world.Result) map[partitionKey]bool {
	out := map[partitionKey]bool{}
	for _, op := range r.History {
		if op.Final && event.Code(op.Code) == event.CodeKafkaStorageError {
			out[partitionKey{op.Topic, op.Partition}] = true
		}
	}
	return out
}

// checkFinalReads checks that the final reader reached the end of every log. An unreadable log counts as lost.
func checkFinalReads(p *fault.Plan, r *world.Result, damaged map[partitionKey]bool) violation {
	read := map[partitionKey]bool{}
	code := map[partitionKey]event.Code{}
	grown := map[string]int32{}
	for _, op := range r.History {
		if op.Kind == history.CreatePartitions && op.Outcome == history.OK {
			grown[op.Topic] = max(grown[op.Topic], op.Partition)
		}
		if !op.Final || op.Kind == history.DescribeConfig {
			continue
		}
		at := partitionKey{op.Topic, op.Partition}
		code[at] = event.Code(op.Code)
		if op.Kind == history.Fetch && op.Outcome == history.OK &&
			op.Offset+int64(len(op.Records)) >= op.HighWatermark {
			read[at] = true
		}
	}
	for _, t := range p.Header.Topics[p.Header.TxnTopics():] {
		for n := range max(t.Partitions, grown[t.Name]) {
			at := partitionKey{t.Name, n}
			if !t.ToDelete && !read[at] && !damaged[at] {
				return violated(property.LostRecord,
					"%s/%d: expected the final read to reach the high watermark, but it stopped early (last error "+
						"code %s)", t.Name, n, code[at])
			}
		}
	}
	return violation{}
}

// checkLinearizable searches windows of each undamaged log for a sequential order that explains the history. It
// ignores reads that a follower or former leader may have served. Search timeouts are noted in r.Text.
func checkLinearizable(r *world.Result, outcomes partitionOutcomes) violation {
	damaged := reportedDamaged(r)
	var ops []*history.Op
	for _, op := range r.History {
		if !damaged[partitionKey{op.Topic, op.Partition}] && !outcomes.mayBeStale(op) {
			ops = append(ops, op)
		}
	}
	f, note := checkWindows(model.Check(ops, model.Options{}))
	r.Text += note
	return f
}

// checkWindows returns a violation for the first non-linearizable window, or else a note on how many timed out.
func checkWindows(windows []model.Window) (f violation, note string) {
	unknown := 0
	for _, w := range windows {
		switch w.Verdict {
		case model.Illegal:
			return violated(property.Linearizability,
				"history is not linearizable: no order of the %d operations on offsets [%d, %d) of %s/%d explains the "+
					"responses", w.Ops, w.From, w.To, w.Topic, w.Partition), ""
		case model.Unknown:
			unknown++
		}
	}
	if unknown > 0 {
		note = fmt.Sprintf("linearizability search timed out in %d of %d windows", unknown, len(windows))
	}
	return f, note
}
