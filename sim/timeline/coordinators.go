package timeline

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/sim/cluster"
)

// coordinatorState is what a Recorder knows about groups and transactions. Its maps are never iterated.
type coordinatorState struct {
	homes            map[string]string           // the partition that holds each group and transactional ID
	transactionalIDs map[int64]string            // by producer ID
	heartbeats       map[string]string           // the text of the last one, by group and member
	open             map[openTransaction][]Entry // what each has written
	serving          Entry                       // the last request that has reached a coordinator or a share manager
}

// openTransaction identifies the transaction of a producer in one partition.
type openTransaction struct {
	partition string
	producer  int64
}

// load is a coordinator's replay of one partition.
type load struct {
	epoch int32
	end   int64 // -1 until it is known
}

// call identifies a request that one state machine of a broker has sent to another.
type call struct {
	id    event.RequestID
	from  event.Machine
	index int
}

var coordinatorTopics = map[event.Role]string{
	event.RoleGroups: metadata.OffsetsTopic, event.RoleTransactions: metadata.TransactionsTopic,
}

// noteServing remembers a request for the case that its step fails, and it gets no response.
func (r *Recorder) noteServing(request event.Body) {
	e := Entry{Time: r.cl.Now(), Event: r.cl.Event(), Broker: r.node, Kind: KindClient, Key: coordinatorKey(request)}
	asked, _, _ := r.describeRequest(request)
	if fetch, ok := request.(*event.ShareFetch); ok {
		e.Key, e.share, asked = groupPrefix+fetch.Group, true, "member="+shortID(fetch.Member)
		for _, p := range fetch.Partitions {
			if text, _ := describeAcks(p.Acks); text != "" {
				asked += fmt.Sprintf(" %s: %s", r.partition("", p.TP.Topic, p.TP.Partition), text)
			}
		}
	}
	e.Text, e.Involved = strings.TrimSpace(fmt.Sprintf("is serving %s %s", typeName(request), asked)), true
	r.coordinators.serving = e
}

// onCoordinatorStep records loads, and the requests that brokers send to a coordinator.
func (r *Recorder) onCoordinatorStep(topic string, ev *event.Event, effects []event.Effect) {
	n := r.nodes[r.node]
	switch m := ev.Body.(type) {
	case *event.CoordinatorCall:
		r.onCoordinatorCall(partitionName(topic, m.Partition), call{ev.RequestID, ev.From, m.Index}, m.Request)
	case *event.ShardListedOffsets:
		r.onLoadProgress(call{id: ev.RequestID, from: ev.To}, &m.Results[0], nil)
	case *event.ShardData:
		r.onLoadProgress(call{id: ev.RequestID, from: ev.To}, nil, &m.Results[0])
	}
	for i := range effects {
		e := &effects[i]
		switch m := e.Body.(type) {
		case *event.ShardListOffsets:
			name, epoch := partitionName(topic, m.TP[0].Partition), m.Items[0].CurrentEpoch
			if old := n.loads[name]; old == nil || old.epoch != epoch {
				n.loads[name] = &load{epoch, -1}
				r.add(r.node, name, KindChange, "coordinator starts loading in epoch %d", epoch)
			}
			n.calls[call{id: e.RequestID, from: ev.To}] = Entry{Partition: name}
		case *event.ShardRead:
			name := partitionName(topic, m.Items[0].Item.TP.Partition)
			n.calls[call{id: e.RequestID, from: ev.To}] = Entry{Partition: name}
		case *event.CoordinatorResult:
			r.onCoordinatorResult(call{e.RequestID, e.Machine, m.Index}, m.Reply)
		}
	}
}

// onLoadProgress handles the log end offset, or else a page, that a loading coordinator receives.
func (r *Recorder) onLoadProgress(c call, end *event.ListOffsetsPartitionReply, page *event.FetchPartitionReply) {
	n := r.nodes[r.node]
	name := n.calls[c].Partition
	delete(n.calls, c)
	l, next := n.loads[name], int64(0)
	switch {
	case l == nil:
		return
	case end != nil && end.Code == event.CodeNone:
		l.end = end.Offset
	case page != nil && len(page.Records) > 0:
		data := page.Records[len(page.Records)-1]
		for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
			next = b.NextOffset()
		}
	}
	if l.end >= 0 && next >= l.end {
		delete(n.loads, name)
		r.add(r.node, name, KindChange, "coordinator has loaded the records below %d in epoch %d", l.end, l.epoch)
	}
}

func (r *Recorder) onCoordinatorCall(partition string, c call, request event.Rejectable) {
	e := Entry{Partition: partition, Key: coordinatorKey(request)}
	if e.Key != "" {
		r.coordinators.homes[e.Key] = partition
	}
	switch req := request.(type) {
	case *event.VerifyTxn:
		e.about = []string{r.partition("", req.TP.Topic, req.TP.Partition)}
		e.Text = fmt.Sprintf("the verification of %s in %s", r.producer(req.Producer), e.about[0])
	case *event.ShareOp:
		e.about = []string{r.partition("", req.TP.Topic, req.TP.Partition)}
		e.Text = fmt.Sprintf("the load of %s in %s", e.about[0], e.Key)
		e.share = true
		if req.Kind != event.ShareLoad {
			e.saved = new(req.State)
			e.Text = fmt.Sprintf("the save of %s in %s (%s)", e.about[0], e.Key, describeShareState(&req.State))
		}
	default:
		return // a client's request appears with its response
	}
	r.nodes[r.node].calls[c] = e
}

func (r *Recorder) onCoordinatorResult(c call, reply event.Body) {
	asked, ok := r.nodes[r.node].calls[c]
	if !ok {
		return
	}
	delete(r.nodes[r.node].calls, c)
	var result string
	switch m := reply.(type) {
	case *event.TxnResult:
		result = codeName(m.Code)
	case *event.ShareResult:
		result = codeName(m.Code)
		if m.State.Token != 0 {
			result, asked.saved = describeShareState(&m.State), new(m.State)
		}
	}
	e := r.add(r.node, asked.Partition, KindClient, "coordinator answers %s: %s", asked.Text, result)
	e.Key, e.about, e.share, e.saved = asked.Key, asked.about, asked.share, asked.saved
}

func describeShareState(s *event.ShareState) string {
	text := fmt.Sprintf("version %04x.%d, start %d, %d more finished", uint16(s.Token), s.Version, s.Start, s.Finished)
	if s.DeadLetters > 0 {
		text += fmt.Sprintf(", %d dead letters due", s.DeadLetters)
	}
	return text
}

// onCoordinatorReply records the response to a client's request about the group or transactional ID key.
func (r *Recorder) onCoordinatorReply(node int, key string, request, reply event.Body) {
	asked, member, about := r.describeRequest(request)
	result, returned := r.describeResult(reply)
	name := strings.TrimPrefix(strings.TrimPrefix(key, groupPrefix), transactionPrefix)
	text := fmt.Sprintf("responds to %s: %s", strings.TrimSpace(typeName(request)+" "+name+" "+asked), result)
	switch request.(type) {
	case *event.Heartbeat, *event.ConsumerHeartbeat, *event.ShareHeartbeat, *event.StreamsHeartbeat:
		if r.coordinators.heartbeats[key+member] == text {
			return
		}
		r.coordinators.heartbeats[key+member] = text
	}
	e := r.add(node, r.coordinators.homes[key], KindClient, "%s", text)
	e.Key, e.about = key, append(about, returned...)
	var topics []event.TopicOffsets
	if fetched, ok := reply.(*event.OffsetFetchReply); ok {
		topics = fetched.Topics
	} else if commit, ok := request.(*event.OffsetCommit); ok {
		topics = commit.Topics
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			e.offsets = append(e.offsets, span{p.Offset, p.Offset + 1})
		}
	}
}

// describeRequest returns the arguments of a request to a coordinator, its member ID, and the partitions that it names.
func (r *Recorder) describeRequest(request event.Body) (text, member string, about []string) {
	switch req := request.(type) {
	case *event.JoinGroup:
		return describeMember(req.Member), req.MemberID, nil
	case *event.SyncGroup:
		return fmt.Sprintf("%s generation=%d", describeMember(req.Member), req.Generation), req.MemberID, nil
	case *event.Heartbeat:
		return fmt.Sprintf("%s generation=%d", describeMember(req.Member), req.Generation), req.MemberID, nil
	case *event.LeaveGroup:
		for _, m := range req.Members {
			text += describeMember(m) + " "
		}
	case *event.ConsumerHeartbeat:
		text, member = fmt.Sprintf("%s epoch=%d", describeMember(req.Member), req.Epoch), req.MemberID
		if req.Owned != nil {
			var owned []string
			for _, tp := range req.Owned {
				owned = append(owned, r.partition("", tp.Topic, tp.Partition))
			}
			text += fmt.Sprintf(" owns=%v", owned)
		}
	case *event.StreamsHeartbeat:
		text, member = fmt.Sprintf("%s epoch=%d", describeMember(req.Member), req.Epoch), req.MemberID
		if req.Owned != nil {
			text += fmt.Sprintf(" active=%v standby=%v", req.Owned.Active, req.Owned.Standby)
		}
	case *event.ShareHeartbeat:
		return fmt.Sprintf("member=%s epoch=%d", shortID(req.MemberID), req.Epoch), req.MemberID, nil
	case *event.OffsetCommit:
		text, about = r.describeOffsets(req.Topics)
		if req.Generation >= 0 {
			text += fmt.Sprintf(" %s generation=%d", describeMember(req.Member), req.Generation)
		}
		if req.RetentionMs > 0 {
			text += fmt.Sprintf(" retention=%dms", req.RetentionMs)
		}
	case *event.TxnOffsetCommit:
		text, member, about = r.describeRequest(&req.OffsetCommit)
		text += " of " + r.producer(req.Producer)
	case *event.OffsetFetch:
		if req.RequireStable {
			text = "stable"
		}
	case *event.OffsetDelete:
		about = r.partitionsOf(req.Topics)
		text = fmt.Sprint(about)
	case *event.AddPartitionsToTxn:
		about = r.partitionsOf(req.Topics)
		text = fmt.Sprintf("producer=%d/%d %v", req.Producer.ID, req.Producer.Epoch, about)
	case *event.AddOffsetsToTxn:
		text = fmt.Sprintf("producer=%d/%d group=%s", req.Producer.ID, req.Producer.Epoch, req.Group)
	case *event.EndTxn:
		text = fmt.Sprintf("producer=%d/%d %s", req.Producer.ID, req.Producer.Epoch, outcome(req.Commit))
	}
	return text, member, about
}

// describeResult returns the content of a coordinator's response, and the partitions whose offsets it has.
func (r *Recorder) describeResult(reply event.Body) (text string, about []string) {
	code := cluster.FirstError(reply)
	switch resp := reply.(type) {
	case *event.OffsetFetchReply:
		text, about = r.describeOffsets(resp.Topics)
	case *event.JoinGroupReply:
		text = fmt.Sprintf("member %s is in generation %d", shortID(resp.MemberID), resp.Generation)
		if len(resp.Members) > 0 {
			text += fmt.Sprintf(", and leads its %d members", len(resp.Members))
		}
	case *event.SyncGroupReply:
		text = "assigned " + describeAssignment(resp.Assignment)
	case *event.ConsumerHeartbeatReply:
		text = fmt.Sprintf("epoch %d", resp.Epoch)
		if resp.Assignment != nil {
			text += fmt.Sprintf(", assigned %v", r.partitionsOf(resp.Assignment))
		}
	case *event.StreamsHeartbeatReply:
		text = fmt.Sprintf("epoch %d", resp.Epoch)
		if resp.Assigned != nil {
			text += fmt.Sprintf(", active %v, standby %v", resp.Assigned.Active, resp.Assigned.Standby)
		}
		for _, status := range resp.Statuses {
			text += "; " + status.Detail
		}
	case *event.InitProducerIDReply:
		text = fmt.Sprintf("producer %d/%d", resp.ProducerID, resp.ProducerEpoch)
	case *event.ShareOffsetsReply:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				about = append(about, r.partition(t.Name, t.ID, p.Partition))
				text += fmt.Sprintf("%s start=%d lag=%d ", about[len(about)-1], p.Start, p.Lag)
			}
		}
	}
	if code != event.CodeNone {
		text = ""
	}
	return cmp.Or(text, codeName(code)), about
}

func describeMember(m event.Member) string {
	text := "member=" + cmp.Or(shortID(m.MemberID), "new")
	if m.InstanceID != "" {
		text += " instance=" + m.InstanceID
	}
	return text
}

// describeAssignment decodes the assignment of a classic consumer. Other protocols are shown in hexadecimal.
func describeAssignment(data []byte) string {
	in := wire.NewReader(data)
	in.Int16() // the version
	var names []string
	for topics := in.Int32(); topics > 0 && in.Err() == nil; topics-- {
		topic := readString(in)
		for n := in.Int32(); n > 0 && in.Err() == nil; n-- {
			names = append(names, partitionName(topic, in.Int32()))
		}
	}
	if in.Err() != nil {
		return fmt.Sprintf("[% x]", data)
	}
	return fmt.Sprint(names)
}

func (r *Recorder) describeOffsets(topics []event.TopicOffsets) (text string, about []string) {
	var offsets []string
	for _, t := range topics {
		for _, p := range t.Partitions {
			name := r.partition(t.Name, t.ID, p.Partition)
			about, offsets = append(about, name), append(offsets, fmt.Sprintf("%s=%d", name, p.Offset))
		}
	}
	return strings.Join(offsets, " "), about
}

func (r *Recorder) partitionsOf(topics []event.TopicPartitions) (names []string) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			names = append(names, r.partition(t.Name, t.ID, p))
		}
	}
	return names
}

var ackVerbs = map[event.AckType]string{
	event.AckGap: "gap", event.AckAccept: "accept", event.AckRelease: "release", event.AckReject: "reject",
	event.AckRenew: "renew",
}

func describeAcks(list []event.Ack) (text string, offsets []span) {
	var acks []string
	for _, a := range list {
		offsets = append(offsets, span{a.First, a.Last + 1})
		acks = append(acks, fmt.Sprintf("%s %s", ackVerbs[a.Type], span{a.First, a.Last + 1}))
	}
	return strings.Join(acks, ", "), offsets
}

// onShareReply records the acknowledgements that a response confirms, and the records that it acquires.
func (r *Recorder) onShareReply(node int, req *event.ShareFetch, resp *event.ShareFetchReply) {
	add := func(tp event.TP, offsets []span, format string, args ...any) {
		name := r.partition("", tp.Topic, tp.Partition)
		e := r.add(node, name, KindRecord, "responds to member %s of %s: "+format,
			append([]any{shortID(req.Member), req.Group}, args...)...)
		e.Key, e.about, e.offsets = groupPrefix+req.Group, []string{name}, offsets
		e.share = true
	}
	for _, p := range req.Partitions {
		code := resp.Code
		for i := range resp.Partitions {
			if resp.Partitions[i].TP == p.TP {
				code = cmp.Or(code, resp.Partitions[i].Ack.Code)
			}
		}
		if text, offsets := describeAcks(p.Acks); text != "" {
			add(p.TP, offsets, "%s: %s", text, codeName(code))
		}
	}
	for i := range resp.Partitions {
		var offsets []span
		var acquired []string
		for _, a := range resp.Partitions[i].Acquired {
			offsets = append(offsets, span{a.First, a.Last + 1})
			acquired = append(acquired, fmt.Sprintf("%s (delivery %d)", span{a.First, a.Last + 1}, a.Deliveries))
		}
		if len(acquired) > 0 {
			add(resp.Partitions[i].TP, offsets, "acquired %s for %d ms", strings.Join(acquired, ", "), resp.LockMs)
		}
	}
}
