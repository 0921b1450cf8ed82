package timeline

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/cluster"
)

// onEvent records the arrival of Produce requests. Other requests appear with their responses.
func (r *Recorder) onEvent(_ *cluster.Cluster, node int, ev *event.Event) {
	r.node, r.step = node, r.cl.Event()
	req, ok := ev.Body.(*event.Produce)
	if !ok || ev.Kind != event.KindRequest {
		return
	}
	for i := range req.Partitions {
		if p := &req.Partitions[i]; p.Rejected == event.CodeNone {
			r.add(node, r.partition(p.Name, p.ID, p.Partition), KindClient, "receives %s", describeProduce(req, p))
		}
	}
}

func (r *Recorder) onReply(_ *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
	if key := coordinatorKey(request); key != "" {
		r.onCoordinatorReply(node, key, request, reply)
		return
	}
	switch resp := reply.(type) {
	case *event.GroupBatchReply:
		if req, ok := request.(*event.GroupBatch); ok {
			for i := range min(len(req.Items), len(resp.Items)) {
				r.onCoordinatorReply(node, coordinatorKey(req.Items[i]), req.Items[i], resp.Items[i])
			}
		}
	case *event.ShareFetchReply:
		if req, ok := request.(*event.ShareFetch); ok {
			r.onShareReply(node, req, resp)
		}
	case *event.ProduceReply:
		if req, ok := request.(*event.Produce); ok {
			r.onProduceReply(node, req, resp)
		}
	case *event.FetchReply:
		if req, ok := request.(*event.Fetch); ok {
			r.onFetchReply(node, req, resp)
		}
	case *event.MetadataReply: // frequent, and changes nothing
	case event.Response:
		r.add(node, "", KindClient, "responds to %s: %s", typeName(request), codeName(cluster.FirstError(reply)))
	}
}

func typeName(body event.Body) string { return reflect.TypeOf(body).Elem().Name() }

// The prefixes of Entry.Key. A group and a transactional ID may have the same name.
const (
	groupPrefix       = "group "
	transactionPrefix = "transactional ID "
)

// coordinatorKey returns the Entry.Key of a request to a coordinator, or "" for another request.
func coordinatorKey(request event.Body) string {
	if req, ok := request.(*event.InitProducerID); ok && req.Transactional {
		return transactionPrefix + req.TransactionalID
	}
	keyed, ok := request.(event.KeyedRequest)
	switch {
	case !ok:
		return ""
	case keyed.Descriptor().Route == event.RouteTransactions:
		return transactionPrefix + keyed.CoordinatorKey()
	}
	return groupPrefix + keyed.CoordinatorKey()
}

func (r *Recorder) onProduceReply(node int, req *event.Produce, resp *event.ProduceReply) {
	for i := range min(len(req.Partitions), len(resp.Partitions)) {
		p, result := &req.Partitions[i], &resp.Partitions[i]
		name := r.partition(p.Name, p.ID, p.Partition)
		if result.Code != event.CodeNone {
			r.add(node, name, KindClient, "responds to Produce: %s", codeName(result.Code))
		} else if req.Acks != 0 {
			e := r.add(node, name, KindClient, "acknowledges offset %d to %s",
				result.BaseOffset, describeProduce(req, p))
			e.offsets = []span{{result.BaseOffset, result.BaseOffset + int64(record.Batch(p.Batch).Count())}}
		}
	}
}

func describeProduce(req *event.Produce, p *event.ProducePartition) string {
	b, acks := record.Batch(p.Batch), fmt.Sprint(req.Acks)
	if req.Acks == -1 {
		acks = "all"
	}
	text := fmt.Sprintf("Produce acks=%s records=%d", acks, b.Count())
	if b.ProducerID() >= 0 {
		text += fmt.Sprintf(" producer=%d/%d seq=%d", b.ProducerID(), b.ProducerEpoch(), b.BaseSequence())
	}
	return text
}

func (r *Recorder) onFetchReply(node int, req *event.Fetch, resp *event.FetchReply) {
	asked := cluster.FetchedPartitions(req, resp)
	for i := range min(len(asked), len(resp.Partitions)) {
		p, result := &asked[i], &resp.Partitions[i]
		returned, text := span{p.Offset, p.Offset}, "no records"
		for b := range record.Batches(result.Records) {
			returned.to = b.NextOffset()
			text = "records " + returned.String()
		}
		text += fmt.Sprintf(", high watermark %d", result.HighWatermark)
		if req.ReadCommitted {
			text += fmt.Sprintf(", last stable %d", result.LastStable)
		}
		if req.ReadCommitted && len(result.Aborted) == 0 {
			text += ", no aborted transactions"
		}
		for _, aborted := range result.Aborted {
			text += fmt.Sprintf(", producer %d aborted from %d", aborted.ProducerID, aborted.First)
		}
		if result.Code != event.CodeNone {
			text = codeName(result.Code)
		}
		name := r.partition(p.Name, p.ID, p.Partition)
		e := r.add(node, name, KindClient, "responds to Fetch at %d: %s", p.Offset, text)
		e.offsets, e.fetch = []span{returned}, true
	}
}

// partition returns the name of a partition that a request identifies by topic name or ID.
func (r *Recorder) partition(topic string, id event.UUID, partition int32) string {
	return partitionName(cmp.Or(r.topics[id.String()], topic, id.String()), partition)
}

func codeName(code event.Code) string {
	if code == event.CodeNone {
		return "ok"
	}
	return code.String()
}

// describeOp says what the client learned from op.
func describeOp(op *history.Op) string {
	text := fmt.Sprintf("%s %s: ", op.Kind, op.ID())
	switch {
	case op.Outcome == history.Unknown:
		return text + "outcome unknown"
	case op.Outcome == history.Fail && op.Kind == history.Transaction:
		return text + "aborted"
	case op.Outcome == history.Fail:
		return text + codeName(event.Code(op.Code))
	case op.Kind == history.Transaction:
		return text + "committed"
	case op.Kind == history.Produce && len(op.Values) > 0:
		return text + fmt.Sprintf("value %v is at offset %d", op.Values[0], op.Offset)
	case op.Kind == history.Fetch, op.Kind == history.ReadCommitted:
		return text + fmt.Sprintf("%d records from %d, high watermark %d", len(op.Records), op.Offset, op.HighWatermark)
	}
	return text + fmt.Sprintf("offset %d", op.Offset)
}
