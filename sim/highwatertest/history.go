package highwatertest

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/timeline"
)

const (
	maxEntries = 10_000 // of the timeline, and separately of the replica states for its page
	maxText    = 500    // bytes of an entry
	// maxTracked bounds each table of the history. A full one is cleared, which only makes some entries less specific.
	maxTracked = 4096
)

// history turns what happens in a cluster into the entries of its timeline.
type history struct {
	cluster   *Cluster
	recording bool // false during startup and shutdown
	entries   ring[Entry]
	states    ring[timeline.Entry]
	down      []bool // by broker, as last recorded

	writers      table[uint32, writer]            // of each batch that has yet to be appended, by CRC
	endings      table[int64, *exchange]          // the last EndTxn of each producer ID
	producers    table[int64, string]             // the client of each transactional producer ID
	transactions table[openTransaction, span]     // what each has written
	replicas     table[*ledger.Replica, position] // as last recorded
	groups       table[string, groupState]
	owners       table[groupPartition, string] // the client that was last assigned a partition
	commits      table[groupPartition, int64]
	activity     table[clientAPI, *Activity]
}

type writer struct {
	client   string
	exchange *exchange // nil if the client expects no response
	acks     int16
}

type openTransaction struct {
	partition
	producer int64
}

type groupPartition struct {
	group string
	partition
}

type groupState struct {
	joining bool // a classic group is in its join phase
	epoch   int32
}

// table is a map with a bounded size. Its zero value is ready to use.
type table[K comparable, V any] map[K]V

func (t *table[K, V]) set(key K, value V) {
	if *t == nil || len(*t) >= maxTracked {
		*t = table[K, V]{}
	}
	(*t)[key] = value
}

// ring keeps the last maxEntries items.
type ring[T any] struct {
	items []T
	added int
}

func (r *ring[T]) add(item T) {
	if len(r.items) < maxEntries {
		r.items = append(r.items, item)
	} else {
		r.items[r.added%maxEntries] = item
	}
	r.added++
}

// recent returns the item that was added n items before the last.
func (r *ring[T]) recent(n int) *T { return &r.items[(r.added-1-n)%maxEntries] }

func (r *ring[T]) list() []T {
	oldest := (r.added - len(r.items)) % maxEntries
	return slices.Concat(r.items[oldest:], r.items[:oldest])
}

// add appends an entry, or counts it if it repeats a recent error.
func (h *history) add(e Entry) {
	const lookBack = 8
	if !h.recording && e.Kind != EntryFailure {
		return
	}
	if len(e.Text) > maxText {
		e.Text = strings.ToValidUTF8(e.Text[:maxText], "") + "..."
	}
	for n := 0; e.Kind == EntryError && n < min(lookBack, len(h.entries.items)); n++ {
		old := h.entries.recent(n)
		if old.Kind != EntryError {
			break
		}
		if old.Client == e.Client && old.Text == e.Text && !old.exchange.isUnread() {
			old.Repeats++
			return
		}
	}
	e.At, e.number = cmp.Or(h.cluster.closedAt, h.cluster.elapsed()), h.entries.added
	h.entries.add(e)
}

// note adds an entry about a request of k.
func (h *history) note(k *conn, kind EntryKind, spans []span, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	h.add(Entry{Kind: kind, Client: k.client, Broker: k.broker, Text: text, spans: spans, exchange: k.answering})
}

func (h *history) onEvent(e Event) {
	h.noteBrokers()
	entry := Entry{Kind: EntryFault, Broker: noBroker}
	if len(e.Brokers) == 1 {
		entry.Broker = e.Brokers[0]
	}
	if e.Fault.target.isClient() {
		entry.victim = e.Fault.target.name
	}
	e.Fault.optional, e.Fault.generated = false, false
	_, entry.Text, _ = strings.Cut(e.String(), " ") // without the time
	switch e.Kind {
	case Violated:
		entry.Kind, entry.Text = EntryFailure, e.Reason
	case Skipped:
		return
	}
	h.add(entry)
}

func (h *history) onFailure(failure *AssertionError) {
	e := Entry{Kind: EntryFailure, Broker: noBroker, Text: failure.Error()}
	if names := failure.Assertion.names; len(names) > 0 {
		e.output = names[len(names)-1]
	}
	for _, r := range failure.records[:min(len(failure.records), 2*listed)] {
		e.spans = append(e.spans, span{partition{r.Topic, r.Partition}, r.Offset, r.Offset + 1})
	}
	h.findSuspects(&e, failure)
	h.add(e)
}

func (h *history) onInjectedError(k *conn, call cluster.Call, e *injectableError) {
	effect := "the request had no effect"
	if e.takesEffect {
		effect = "the request took effect"
	}
	h.note(k, EntryError, nil, "gets the injected error %s for %s%s; %s", e.code, kmsg.Key(call.API).Name(),
		h.subject(call.Request), effect)
}

func (h *history) onDropped(k *conn, api kmsg.Key) {
	h.note(k, EntryError, nil, "loses its connection before the %s response; the broker executed the request",
		api.Name())
}

// partition names a partition that a request identifies by topic name or ID.
func (h *history) partition(topic string, id event.UUID, number int32) partition {
	if t := h.cluster.sim.Ledger().Image().Topic(id); t != nil {
		topic = t.Name
	}
	return partition{cmp.Or(topic, id.String()), number}
}

// onRequest sees a request that a broker is about to execute.
func (h *history) onRequest(k *conn, call cluster.Call, e *exchange) {
	switch req := call.Request.(type) {
	case *event.EndTxn:
		h.endings.set(req.Producer.ID, e)
	case *event.Produce:
		if req.Acks == 0 {
			e = nil
		}
		for i := range req.Partitions {
			if p := &req.Partitions[i]; p.Rejected == event.CodeNone && len(p.Batch) >= record.HeaderSize {
				h.writers.set(record.Batch(p.Batch).CRC(), writer{k.client, e, req.Acks})
			}
		}
	case *event.TxnOffsetCommit:
		h.producers.set(req.Producer.ID, k.client)
	case *event.ShareFetch:
		h.onAcknowledging(k, req)
	case *event.JoinGroup:
		if g := h.groups[string(req.GroupID)]; !g.joining && (req.MemberID != "" || !req.RequireMemberID ||
			req.InstanceID != "") {
			h.groups.set(string(req.GroupID), groupState{joining: true, epoch: g.epoch})
			h.onRebalance(k, string(req.GroupID))
		}
	}
	switch api := kmsg.Key(call.API); api {
	case kmsg.Produce, kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.EndTxn:
		if req, ok := call.Request.(*event.Produce); k.isEnded() && (!ok || req.Acks != 0) {
			h.note(k, EntryError, nil, "has closed its connection, but its %s request%s arrives now", api.Name(),
				h.subject(call.Request))
		}
	}
}

func (h *history) onRebalance(k *conn, group string) {
	h.note(k, EntryRebalance, nil, "takes part in a new rebalance of group %s", group)
	h.cluster.faults.occurred(Rebalance(group), nil)
}

// onResponse sees a broker's own response.
func (h *history) onResponse(k *conn, call cluster.Call, reply event.Body) {
	if req, ok := call.Request.(*event.GroupBatch); ok {
		for i, item := range reply.(*event.GroupBatchReply).Items {
			h.onResponse(k, cluster.Call{API: call.API, Request: req.Items[i]}, item)
		}
		return
	}
	if req, ok := call.Request.(*event.Fetch); ok {
		h.onFetched(k, req, reply.(*event.FetchReply))
	}
	if resp, ok := reply.(*event.ShareFetchReply); ok {
		h.onAcquired(k, resp)
	}
	switch code := cluster.FirstError(reply); code {
	case event.CodeNone:
		h.onSuccess(k, call.Request, reply)
	case event.CodeMemberIDRequired: // a normal step of joining
	default:
		h.note(k, EntryError, nil, "gets %s for %s%s", code, kmsg.Key(call.API).Name(), h.subject(call.Request))
	}
}

// onDecided records the first error in a response that the protocol layer has decided.
func (h *history) onDecided(k *conn, api kmsg.Key, version int16, frame []byte) {
	resp, header := api.Response(), 8 // the length and the correlation ID
	resp.SetVersion(version)
	if resp.IsFlexible() && api != kmsg.ApiVersions {
		header++ // It has no tagged fields.
	}
	if resp.ReadFrom(frame[header:]) != nil {
		return // The broker answers an unknown version of ApiVersions in version 0, as a step of the negotiation.
	}
	if code, reason := firstError(reflect.ValueOf(resp).Elem()); code != event.CodeNone {
		h.note(k, EntryError, nil, "gets %s for %s%s", code, api.Name(), reason)
	}
}

// firstError returns the first error code in a part of a kmsg response, and its message as a suffix.
func firstError(v reflect.Value) (code event.Code, reason string) {
	switch v.Kind() {
	case reflect.Struct:
		if f := v.FieldByName("ErrorCode"); f.IsValid() && f.Int() != 0 {
			if message := v.FieldByName("ErrorMessage"); message.IsValid() && !message.IsZero() {
				reason = ": " + reflect.Indirect(message).String()
			}
			return event.Code(f.Int()), reason
		}
		for i := 0; i < v.NumField() && code == event.CodeNone; i++ {
			code, reason = firstError(v.Field(i))
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && code == event.CodeNone; i++ {
			code, reason = firstError(v.Index(i))
		}
	}
	return code, reason
}

// subject returns what a failed request was about, as a suffix of its name.
func (h *history) subject(request event.Body) string {
	switch req := request.(type) {
	case *event.Produce:
		if len(req.Partitions) == 1 {
			p := &req.Partitions[0]
			to := " to " + h.partition(p.Name, p.ID, p.Partition).String()
			if p.Rejected != event.CodeNone || len(p.Batch) < record.HeaderSize {
				return to
			}
			return " of " + h.sample(p.Batch) + to
		}
	case *event.OffsetCommit:
		return " of " + formatOffsets(h.offsets(req.Topics))
	case *event.TxnOffsetCommit:
		return h.subject(&req.OffsetCommit)
	}
	return ""
}

func (h *history) onSuccess(k *conn, request, reply event.Body) {
	switch req := request.(type) {
	case *event.JoinGroup:
		h.groups.set(string(req.GroupID), groupState{epoch: reply.(*event.JoinGroupReply).Generation})
	case *event.SyncGroup:
		h.onSynced(k, req, reply.(*event.SyncGroupReply))
	case *event.ConsumerHeartbeat:
		h.onHeartbeat(k, string(req.GroupID), reply.(*event.ConsumerHeartbeatReply), true)
	case *event.ShareHeartbeat:
		h.onHeartbeat(k, string(req.GroupID), reply.(*event.ConsumerHeartbeatReply), false)
	case *event.StreamsHeartbeat:
		h.onStreamsHeartbeat(k, string(req.GroupID), reply.(*event.StreamsHeartbeatReply))
	case *event.LeaveGroup:
		h.note(k, EntryRebalance, nil, "leaves group %s", req.GroupID)
	case *event.OffsetCommit:
		h.onCommitted(k, req, "commits")
	case *event.TxnOffsetCommit:
		h.onCommitted(k, &req.OffsetCommit, "adds to its transaction the commit of")
	case *event.OffsetFetch:
		offsets := h.offsets(reply.(*event.OffsetFetchReply).Topics)
		h.note(k, EntryRebalance, nil, "gets the offsets of group %s: %s", req.GroupID, formatOffsets(offsets))
	case *event.InitProducerID:
		if resp := reply.(*event.InitProducerIDReply); req.Transactional {
			h.note(k, EntryProducer, nil, "initializes the transactional ID %s as producer %d, epoch %d",
				req.TransactionalID, resp.ProducerID, resp.ProducerEpoch)
		}
	case *event.EndTxn:
		if !req.Commit {
			h.note(k, EntryAbort, nil, "asks to abort its transaction")
		}
	}
}

func (h *history) onFetched(k *conn, req *event.Fetch, resp *event.FetchReply) {
	for _, s := range h.fetched(req, resp) {
		h.note(k, EntryFetch, []span{s}, "fetches %s", s)
	}
}

// fetched returns the records in a response.
func (h *history) fetched(req *event.Fetch, resp *event.FetchReply) (spans []span) {
	named := cluster.FetchedPartitions(req, resp)
	for i := range min(len(named), len(resp.Partitions)) {
		asked := &named[i]
		end := asked.Offset
		for b := range record.Batches(resp.Partitions[i].Records) {
			end = b.NextOffset()
		}
		if end > asked.Offset {
			spans = append(spans, span{h.partition(asked.Name, asked.ID, asked.Partition), asked.Offset, end})
		}
	}
	return spans
}

// onAcquired records what a member of a share group receives.
func (h *history) onAcquired(k *conn, resp *event.ShareFetchReply) {
	for i := range resp.Partitions {
		p := &resp.Partitions[i]
		for _, a := range p.Acquired {
			s := span{h.partition("", p.TP.Topic, p.TP.Partition), a.First, a.Last + 1}
			h.note(k, EntryFetch, []span{s}, "acquires %s, in delivery %d", s, a.Deliveries)
		}
	}
}

var ackVerbs = map[event.AckType]string{
	event.AckAccept: "accept", event.AckRelease: "release", event.AckReject: "reject", event.AckRenew: "renew",
}

// onAcknowledging records the acknowledgements of a member of a share group. A refusal follows as an error.
func (h *history) onAcknowledging(k *conn, req *event.ShareFetch) {
	for _, p := range req.Partitions {
		for _, a := range p.Acks {
			if verb, ok := ackVerbs[a.Type]; ok {
				s := span{h.partition("", p.TP.Topic, p.TP.Partition), a.First, a.Last + 1}
				h.note(k, EntryCommit, []span{s}, "asks to %s %s for group %s", verb, s, req.Group)
			}
		}
	}
}

func (h *history) onSynced(k *conn, req *event.SyncGroup, resp *event.SyncGroupReply) {
	var assignment kmsg.ConsumerMemberAssignment
	if len(resp.Assignment) > 0 && assignment.ReadFrom(resp.Assignment) != nil {
		h.note(k, EntryRebalance, nil, "gets its assignment in generation %d of group %s", req.Generation, req.GroupID)
		return
	}
	var assigned []partition
	for _, t := range assignment.Topics {
		for _, number := range t.Partitions {
			assigned = append(assigned, partition{t.Topic, number})
		}
	}
	h.onAssigned(k, string(req.GroupID), assigned, fmt.Sprint("generation ", req.Generation), true)
}

// onEpoch sees the member epoch in the response to a heartbeat.
func (h *history) onEpoch(k *conn, group string, epoch int32) {
	if epoch < 0 {
		h.note(k, EntryRebalance, nil, "leaves group %s", group)
	} else if epoch > h.groups[group].epoch {
		h.groups.set(group, groupState{epoch: epoch})
		h.onRebalance(k, group)
	}
}

func (h *history) onStreamsHeartbeat(k *conn, group string, resp *event.StreamsHeartbeatReply) {
	h.onEpoch(k, group, resp.Epoch)
	if resp.Assigned == nil {
		return
	}
	var tasks []string
	for _, ids := range resp.Assigned.Active {
		for _, number := range ids.Partitions {
			tasks = append(tasks, fmt.Sprintf("%s_%d", ids.Subtopology, number))
		}
	}
	h.note(k, EntryRebalance, nil, "is assigned the active tasks %v in epoch %d of group %s", tasks, resp.Epoch, group)
}

func (h *history) onHeartbeat(k *conn, group string, resp *event.ConsumerHeartbeatReply, exclusive bool) {
	h.onEpoch(k, group, resp.Epoch)
	if resp.Epoch < 0 || resp.Assignment == nil {
		return
	}
	var assigned []partition
	for _, t := range resp.Assignment {
		for _, number := range t.Partitions {
			assigned = append(assigned, h.partition(t.Name, t.ID, number))
		}
	}
	h.onAssigned(k, group, assigned, fmt.Sprint("epoch ", resp.Epoch), exclusive)
}

// onAssigned records an assignment. If each partition has one owner at a time, it names the previous ones.
func (h *history) onAssigned(k *conn, group string, assigned []partition, when string, exclusive bool) {
	slices.SortFunc(assigned, partition.compare)
	e := Entry{Kind: EntryRebalance, Client: k.client, Broker: k.broker, exchange: k.answering}
	var remarks strings.Builder
	for _, p := range assigned {
		at := groupPartition{group, p}
		if owner, ok := h.owners[at]; ok && exclusive && owner != k.client {
			e.handover = true
			fmt.Fprintf(&remarks, "; takes %s from %s", p, owner)
		}
		h.owners.set(at, k.client)
	}
	e.Text = fmt.Sprintf("is assigned %v in %s of group %s%s", assigned, when, group, &remarks)
	h.add(e)
}

// subscription says that a group has owned a partition of a topic, or has committed an offset for one.
type subscription struct{ group, topic string }

// subscriptions returns those to the matching topics, in order.
func (h *history) subscriptions(matches func(topic string) bool) (list []subscription) {
	for _, at := range slices.AppendSeq(slices.Collect(maps.Keys(h.owners)), maps.Keys(h.commits)) {
		if matches(at.topic) {
			list = append(list, subscription{at.group, at.topic})
		}
	}
	slices.SortFunc(list, func(a, b subscription) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
	return slices.Compact(list)
}

func (h *history) offsets(topics []event.TopicOffsets) map[partition]int64 {
	offsets := map[partition]int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			offsets[h.partition(t.Name, t.ID, p.Partition)] = p.Offset
		}
	}
	return offsets
}

func formatOffsets(offsets map[partition]int64) string {
	var list []string
	for _, p := range slices.SortedFunc(maps.Keys(offsets), partition.compare) {
		if offsets[p] < 0 {
			list = append(list, fmt.Sprintf("%s=none", p))
		} else {
			list = append(list, fmt.Sprintf("%s=%d", p, offsets[p]))
		}
	}
	return cmp.Or(strings.Join(list, " "), "none")
}

// onCommitted records a commit, and points out one that is suspect.
func (h *history) onCommitted(k *conn, req *event.OffsetCommit, verb string) {
	offsets, kind := h.offsets(req.Topics), EntryCommit
	var spans []span
	var remarks string
	for _, p := range slices.SortedFunc(maps.Keys(offsets), partition.compare) {
		at := groupPartition{string(req.GroupID), p}
		previous := h.commits[at]
		h.commits.set(at, offsets[p])
		spans = append(spans, span{p, min(previous, offsets[p]), max(previous, offsets[p])})
		if owner, ok := h.owners[at]; ok && owner != k.client {
			kind, remarks = EntryWarning, remarks+fmt.Sprintf("; %s was last assigned to %s", p, owner)
		}
		if offsets[p] < previous {
			kind, remarks = EntryWarning, remarks+fmt.Sprintf("; %s goes back from %d", p, previous)
		}
	}
	if req.Generation < 0 {
		remarks = ", without a generation" + remarks
	}
	h.note(k, kind, spans, "%s %s for group %s%s", verb, formatOffsets(offsets), req.GroupID, remarks)
}

// onAppend records a batch that a leader appends, and returns the client that wrote it, or "".
func (h *history) onAppend(a ledger.Append) (client string) {
	b, p := a.Data, a.Replica.Partition
	s := span{partition{p.Name, p.TP.Partition}, b.BaseOffset(), b.NextOffset()}
	w, isKnown := h.writers[b.CRC()]
	e := Entry{Kind: EntryProduce, Client: w.client, Broker: int(a.Replica.Node), spans: []span{s}}
	e.exchange, e.batch, e.weakAcks = w.exchange, a.Batch, isKnown && w.acks != -1
	delete(h.writers, b.CRC())
	txn := openTransaction{s.partition, b.ProducerID()}
	if m, ok := b.Marker(); ok {
		h.onMarker(e.Broker, txn, m.Commit)
		return ""
	}
	if b.Transactional() {
		written := s
		if earlier, ok := h.transactions[txn]; ok {
			written.from = earlier.from
		}
		h.transactions.set(txn, written)
	}
	if metadata.IsCoordinatorTopic(p.Name) {
		return ""
	}
	e.Text = fmt.Sprintf("writes %s: %s", s, h.sample(b))
	if e.weakAcks {
		e.Text += fmt.Sprint(", with acks=", w.acks)
	}
	switch {
	case b.Transactional():
		h.producers.set(b.ProducerID(), e.Client)
		e.Text += ", in a transaction of " + describeProducer(b)
	case b.ProducerID() < 0:
		e.Text += ", without idempotence"
	default:
		e.Text += ", as " + describeProducer(b)
	}
	h.add(e)
	return e.Client
}

// describeProducer returns the numbers by which a leader recognizes a retry. They show why it accepted a duplicate.
func describeProducer(b record.Batch) string {
	text := fmt.Sprintf("producer %d, epoch %d, sequence %d", b.ProducerID(), b.ProducerEpoch(), b.BaseSequence())
	if b.LastSequence() != b.BaseSequence() {
		text += fmt.Sprint(" to ", b.LastSequence())
	}
	return text
}

// sample shows the first records of a batch.
func (h *history) sample(b record.Batch) string {
	records, _ := h.cluster.records.decode(&ledger.Partition{}, storedBatch{data: b}, listed) // only a hint
	var list []string
	for _, r := range records {
		if r.Key != nil {
			list = append(list, quote(string(r.Key))+"="+quote(string(r.Value)))
		} else {
			list = append(list, quote(string(r.Value)))
		}
	}
	if int(b.Count()) > len(records) {
		list = append(list, "...")
	}
	return strings.Join(list, " ")
}

func (h *history) onMarker(broker int, txn openTransaction, commit bool) {
	written, ok := h.transactions[txn]
	if !ok {
		return
	}
	delete(h.transactions, txn)
	e, what := Entry{Client: h.producers[txn.producer], Broker: broker, spans: []span{written}}, written.String()
	if txn.topic == metadata.OffsetsTopic {
		what = "its offsets"
	}
	e.Kind, e.Text = EntryAbort, "has its transaction aborted, which discards "+what
	if commit {
		e.Kind, e.Text = EntryCommit, "has its transaction committed for "+what
		e.exchange = h.endings[txn.producer]
	}
	h.add(e)
}
