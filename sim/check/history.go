package check

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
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

// historyChecker checks what the clients of a finished run observed. Its maps are never iterated.
type historyChecker struct {
	header     *fault.Header
	partitions []*ledger.Partition
	report     reporter
	halted     bool                                     // a broker halted, so there were no final reads
	search     bool                                     // see Options.SearchWindows
	stable     func(topic string, partition int32) bool // see external.Convergence.KeptFirstLeader
	leaderless map[event.TP]bool
	compacted  map[event.TP]*keyedHistory
	terms      leaderTerms
	planned    cluster.PlannedChanges
	cl         *cluster.Cluster // counts the cases
}

// check checks each partition that clients used or that must exist, in an order that does not depend on that of ops.
func (c *historyChecker) check(ops []*history.Op) {
	byPartition, grown := map[partitionKey][]*history.Op{}, map[string]int32{}
	for _, op := range ops {
		switch at := (partitionKey{op.Topic, op.Partition}); op.Kind {
		case history.Produce, history.Fetch, history.ListOffsets, history.DeleteRecords:
			byPartition[at] = append(byPartition[at], op)
		case history.CreatePartitions:
			if op.Outcome == history.OK {
				grown[op.Topic] = max(grown[op.Topic], op.Partition)
			}
		}
	}
	complete := map[partitionKey]bool{}
	for _, at := range slices.SortedFunc(maps.Keys(byPartition), partitionKey.compare) {
		complete[at] = c.checkPartition(at, byPartition[at])
	}
	for _, t := range c.header.Topics[c.header.TxnTopics():] {
		for n := range max(t.Partitions, grown[t.Name]) {
			at := partitionKey{t.Name, n}
			if c.halted || t.ToDelete {
				continue
			}
			if byPartition[at] == nil && c.checkPartition(at, nil) { // Clients send nothing without a leader.
				c.cl.Hit("check/partition-never-used")
				continue
			}
			if !complete[at] {
				c.report(violated(property.LostRecord,
					"%s/%d: expected the final read to reach the high watermark, but it stopped early (last error "+
						"code %s)", t.Name, n, finalProgressOf(byPartition[at]).code))
			}
		}
	}
}

// checkPartition checks the operations on one partition, once for each branch of its history. It returns whether the
// final read reached the end of the log, or the broker reported why it could not.
func (c *historyChecker) checkPartition(at partitionKey, ops []*history.Op) (complete bool) {
	var p *ledger.Partition
	for _, other := range c.partitions {
		switch {
		case other.Name != at.topic || other.TP.Partition != at.partition:
		case p == nil:
			p = other
		default:
			// A CreateTopics request that got no response took effect after the deletion. Clients cannot always tell
			// which of the two topics has responded.
			ops = during(ops, 0, other.CreatedAt, 0)
		}
	}
	if p == nil {
		p = &ledger.Partition{TP: event.TP{Partition: at.partition}, Name: at.topic, Branches: []*ledger.Branch{{}}}
	}
	topic, final := c.header.TopicNamed(at.topic), finalProgressOf(ops)
	if final.storageError {
		c.reportStorageError(p, &final)
	}
	lossReported := final.storageError || c.leaderless[p.TP]
	if c.halted {
		c.cl.Exempt(property.LostRecord, "halted")
	}
	// The name of a deleted topic may now belong to a new one, whose leader epoch says nothing about the old.
	leaderChanged := (topic.Replicas > 1 || p.Reassigned) && (topic.ToDelete || !c.isStable(at))
	failedOver := leaderChanged && (topic.ToDelete || len(p.Branches) > 1 || !c.planned.KeepsLeaderAcks(p.TP))
	opt := direct.Options{
		ReportedLoss:  func(string, int32) (int64, bool) { return final.end, lossReported },
		HasRetention:  func(string, int32) bool { return topic.Name != "" && !topic.RetainsAll() || p.Expired > 0 },
		LeaderChanged: func(string, int32) bool { return leaderChanged },
	}
	for i := range p.Branches {
		on := onBranch(ops, p.Branches, i)
		if failedOver {
			on = c.relaxLeaderAcks(on)
		} else if !leaderChanged && c.header.NodeCount() > 1 && !c.isStable(at) {
			on = c.markFollowerReads(on)
		}
		var lost []waiver.Scope // An only replica that has lost records stops leading, but serves reads as a follower.
		if topic.Replicas <= 1 && c.header.NodeCount() > 1 {
			lost = p.TruncatedCopies()
		}
		var restarted []waiver.Scope // Neither a replica nor remote storage may have had the producer state.
		if i > 0 && topic.Tiered != nil {
			restarted = append(restarted, p.ProducerLoss())
		}
		on, destroyed := c.splitRepeatedWrites(p, on, restarted)
		result := direct.Check(on, opt)
		c.count(on, &result, final.complete, leaderChanged)
		for _, v := range result.Violations {
			var scopes []waiver.Scope
			switch {
			case v.Invariant == property.Idempotence:
				scopes = restarted
			case slices.Contains(staleReads, v.Invariant):
				scopes = lost
			}
			c.report(violation{Property: v.Invariant, Text: v.Detail()}, scopes...)
		}
		if lossReported {
			c.cl.Exempt(property.Linearizability, "loss-reported")
		} else if c.search {
			c.checkLinearizable(p.TP, on, slices.Concat(lost, destroyed)...)
		}
	}
	return final.complete || lossReported
}

// count counts what the check of ops has checked.
func (c *historyChecker) count(ops []*history.Op, r *direct.Result, readToEnd, leaderChanged bool) {
	if r.Acked > 0 && r.Read > 0 {
		c.cl.Count(property.AppendOrder, property.StableOffsets, property.CommittedReads)
	}
	if r.Acked > 0 && readToEnd {
		c.cl.Count(property.LostRecord, property.NoGaps)
	}
	if slices.ContainsFunc(ops, func(op *history.Op) bool { return op.Outcome == history.OK && op.LogStart > 0 }) {
		c.cl.Count(property.LogStart)
	}
	for _, name := range staleReads {
		if leaderChanged { // Only the search for a linearization knows which reads were of a current leader.
			c.cl.Exempt(name, "leader-changed")
		}
	}
}

// splitRepeatedWrites reports each retried idempotent record that was stored again although its original had been read.
// Damage that destroyed the original explains that, provided that its offset was deleted (see RetryLoss), and so
// do the given scopes. It returns a history in which each such original belongs to a write of its own, with other
// values and an unknown outcome, and the scopes of that damage.
func (c *historyChecker) splitRepeatedWrites(
	p *ledger.Partition, ops []*history.Op, scopes []waiver.Scope,
) (split []*history.Op, destroyed []waiver.Scope) {
	retried, last := map[history.Value]*history.Op{}, map[history.Value]int64{} // never iterated
	for _, op := range ops {
		for i, v := range op.Values {
			if op.Kind == history.Produce && op.PID >= 0 && op.Attempts > 1 {
				retried[v] = op
			}
			if op.Acked() {
				last[v] = max(last[v], op.Offset+int64(i))
			}
		}
		for _, r := range op.Records {
			last[r.Value] = max(last[r.Value], r.Offset)
		}
	}
	isOriginal := func(r history.Record) bool {
		write := retried[r.Value]
		if write == nil || r.Offset >= min(last[r.Value], p.Trimmed) {
			return false
		}
		damage := p.Damage().Offsets(r.Offset, r.Offset+1).Since(write.Invoke)
		destroyed = append(destroyed, damage)
		return c.report(violated(property.Idempotence, "%s: %v is at offsets %d and %d, expected it once; in %s", p,
			r.Value, r.Offset, last[r.Value], write), append(slices.Clip(scopes), damage)...)
	}
	var originals originalWrites
	for _, op := range ops {
		read := op
		for i, r := range op.Records {
			if !isOriginal(r) {
				continue
			}
			if read == op {
				read = new(*op)
				read.Records = slices.Clone(op.Records)
			}
			read.Records[i].Value = originals.valueOf(retried[r.Value], r)
		}
		split = append(split, read)
	}
	return append(split, originals.ops...), destroyed
}

// originalWrites holds a write for each place, other than the last, at which a retried write was stored.
type originalWrites struct {
	ops   []*history.Op
	index map[storedWrite]*history.Op // never iterated
}

type storedWrite struct {
	write *history.Op
	base  int64
}

// valueOf returns the value that stands for r, which is a record of an earlier attempt of write.
func (o *originalWrites) valueOf(write *history.Op, r history.Record) history.Value {
	const firstNumber, numbersPerWrite = 1 << 39, 1 << 20 // Clients use far lower numbers.
	i := slices.Index(write.Values, r.Value)
	at := storedWrite{write, r.Offset - int64(i)}
	if o.index[at] == nil {
		original := &history.Op{
			Client: write.Client, N: write.N, Kind: history.Produce, Topic: write.Topic, TopicID: write.TopicID,
			Partition: write.Partition, Invoke: write.Invoke, Outcome: history.Unknown, Acks: write.Acks, Attempts: 1,
			Offset: -1, PID: -1,
		}
		for n := range write.Values {
			number := firstNumber + numbersPerWrite*uint64(len(o.ops)) + uint64(n)
			original.Values = append(original.Values, history.NewValue(write.Client, number))
		}
		put(&o.index, at, original)
		o.ops = append(o.ops, original)
	}
	return o.index[at].Values[i]
}

// finalProgress is how far the final reader got in one partition.
type finalProgress struct {
	end, highWatermark int64 // of its last successful fetch
	complete           bool
	storageError       bool
	since              uint64     // event number at which it sent its first request
	code               event.Code // of its last request
}

func finalProgressOf(ops []*history.Op) (r finalProgress) {
	for _, op := range ops {
		if !op.Final {
			continue
		}
		r.code, r.since = event.Code(op.Code), min(cmp.Or(r.since, op.Invoke), op.Invoke)
		r.storageError = r.storageError || r.code == event.CodeKafkaStorageError
		if op.Kind == history.Fetch && op.Outcome == history.OK {
			r.end, r.highWatermark = op.Offset+int64(len(op.Records)), op.HighWatermark
			r.complete = r.complete || r.end >= r.highWatermark
		}
	}
	return r
}

// reportStorageError reports that the final reader got a storage error. Only damage to the next record that it should
// have received explains that. Wrong bytes, or an offset whose value changes, are never waived.
func (c *historyChecker) reportStorageError(p *ledger.Partition, final *finalProgress) {
	unread := p.Damage().Since(final.since)
	if final.end < final.highWatermark {
		unread = unread.Offsets(final.end, c.compacted[p.TP].gapEnd(final.end)+1)
	}
	c.report(violated(property.LostRecord,
		"%s returned a storage error at offset %d, expected it to be readable: no fault damaged it there", p,
		final.end), unread)
}

// checkLinearizable searches a log for a sequential order that explains the history. It ignores reads that a follower
// or a deposed leader may have served.
func (c *historyChecker) checkLinearizable(tp event.TP, ops []*history.Op, scopes ...waiver.Scope) {
	current := c.terms.currentReads(tp, ops)
	if len(current) < len(ops) {
		c.cl.Exempt(property.Linearizability, "stale-reads")
	}
	for _, w := range model.Check(current, model.Options{MaxOps: 2 * len(current)}) { // One window takes them all.
		if isIllegal(c.cl, property.Linearizability, w.Verdict) {
			c.report(violated(property.Linearizability,
				"history is not linearizable: no order of the %d operations on offsets [%d, %d) of %s/%d explains the "+
					"responses", w.Ops, w.From, w.To, w.Topic, w.Partition), scopes...)
		}
	}
}

// isIllegal counts the verdict of a search for a linearization, and reports whether it has shown that there is none.
func isIllegal(cl *cluster.Cluster, name property.Name, v model.Verdict) bool {
	if v == model.Unknown {
		cl.Exempt(name, "search-timed-out")
	} else {
		cl.Count(name)
	}
	return v == model.Illegal
}

// checkLeaders checks that every partition has a leader after the run, and returns those that have none.
func checkLeaders(cl *cluster.Cluster) map[event.TP]bool {
	leaderless := map[event.TP]bool{}
	for t := range cl.Image(0).Topics() {
		for p := range t.Partitions() {
			if tp := t.TP(p.Number); p.Leader == metadata.NoLeader {
				leaderless[tp] = true
				report(cl, violated(property.LostRecord, "%s-%d has no leader after the run, expected one of %v",
					t.Name, p.Number, p.Replicas), cl.CurrentDamage(tp))
			}
		}
	}
	return leaderless
}

// checkTopicOps searches for an order of topic creations and deletions that explains their responses and the final
// set of topics (topic-linearizability).
func checkTopicOps(cl *cluster.Cluster, ops []*history.Op) violation {
	exists := func(name string) bool { return cl.Image(0).TopicNamed(name) != nil }
	for _, n := range model.CheckTopics(ops, exists, 0) {
		if isIllegal(cl, property.TopicLinearizability, n.Verdict) {
			return violated(property.TopicLinearizability,
				"history is not linearizable: no order of the %d creations and deletions of topic %s explains the "+
					"responses", n.Ops, n.Topic)
		}
	}
	return violation{}
}

func (c *historyChecker) isStable(at partitionKey) bool {
	return c.stable != nil && c.stable(at.topic, at.partition)
}
