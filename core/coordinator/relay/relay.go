package relay

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wait"
)

// Config configures a Relay.
type Config struct {
	Node         event.NodeID
	Worker       uint8
	Shards       int
	WriteTimeout event.Time    // how long a marker may take to commit
	Configured   []event.Voter // their addresses override the registered ones
}

// Relay is the state machine that routes the coordinators' messages of one worker. It has no timers: the receivers and
// the inter-broker connections enforce the timeouts.
type Relay struct {
	cfg      Config
	image    *metadata.Image // nil until the broker is ready
	calls    *wait.Calls     // to state machines of this broker, and to other brokers
	local    int             // requests in progress on this broker
	creating bool            // a request to create __transaction_state is in progress

	links  map[linkKey]*link
	ready  []*link                      // have requests to send at the end of the turn
	sent   []*sentBatch                 // in flight on all links, oldest first
	latest map[source]event.RelayOrigin // the last markers accepted from each remote relay (RL-2)

	// The current step.
	now  event.Time
	wall int64
	out  *event.Buf
}

// request is a VerifyTxn, WriteMarker or ShareOp in progress.
type request struct {
	body event.Rejectable
	// done is called exactly once (RL-1), with a *event.TxnResult or, for a ShareOp, a *event.ShareResult.
	done func(result event.Body)
}

// fail ends the request with the retriable error for a destination that cannot be reached.
func (req request) fail() {
	if _, ok := req.body.(*event.VerifyTxn); ok {
		req.done(&event.TxnResult{Code: event.CodeCoordinatorNotAvailable})
		return
	}
	req.done(req.body.ErrorReply(event.Failure{Code: event.CodeNotLeaderOrFollower}))
}

// maxPending limits the requests in progress on this broker, and those queued for each link.
const maxPending = 1 << 16

// New returns a relay, which fails all requests until its first ImageUpdate.
func New(cfg Config) *Relay {
	return &Relay{
		cfg:    cfg,
		calls:  wait.NewCalls(event.Machine{Role: event.RoleRelay, Index: cfg.Worker}),
		links:  map[linkKey]*link{},
		latest: map[source]event.RelayOrigin{},
	}
}

// Step applies one event. The last event of a turn sends the requests for other brokers.
func (r *Relay) Step(ev *event.Event, out *event.Buf) {
	r.now = ev.Now
	r.wall = ev.Wall
	r.out = out

	switch ev.Kind {
	case event.KindMessage:
		r.onMessage(ev.From, ev.RequestID, ev.Body)
	case event.KindRequest:
		if batch, ok := ev.Body.(*event.RelayShare); ok {
			r.serveRelayShare(ev.RequestID, batch)
		} else {
			r.serveRelayTxn(ev.RequestID, ev.Body.(*event.RelayTxn))
		}
	case event.KindResponse:
		r.calls.Complete(ev.RequestID, ev.Body)
	}
	if !ev.More {
		r.flush()
	}
}

func (r *Relay) onMessage(from event.Machine, id event.RequestID, body event.Body) {
	switch m := body.(type) {
	case *event.ImageUpdate:
		previous := r.image
		r.image = m.Image.(*metadata.Image)
		r.abandonFenced(previous)
	case *event.VerifyTxn, *event.WriteMarker, *event.ShareOp:
		respond := func(result event.Body) { r.out.SendMachine(from, id, result) }
		r.route(request{m.(event.Rejectable), respond}, anyBroker)
	case *event.CoordinatorCall: // The router sends one for each marker of an operator's request.
		respond := func(result event.Body) {
			r.out.SendMachine(from, id, &event.CoordinatorResult{Index: m.Index, Reply: result})
		}
		r.route(request{m.Request, respond}, thisBroker)
	default:
		r.calls.Complete(id, body)
	}
}

// reach tells where a request may be served.
type reach int8

const (
	// thisBroker is for a request whose sender has chosen the broker. Forwarding it again could make it loop.
	thisBroker reach = iota
	anyBroker
)

// route passes req to the leader of its partition, or fails it.
func (r *Relay) route(req request, allowed reach) {
	if verify, ok := req.body.(*event.VerifyTxn); ok && len(verify.TransactionalID) > math.MaxInt16 {
		req.done(&event.TxnResult{Code: event.CodeInvalidProducerIDMapping}) // No coordinator can have such an ID.
		return
	}

	topic, partition := r.destination(req.body)
	switch {
	case partition == nil:
		if _, verifies := req.body.(*event.VerifyTxn); verifies {
			r.createTransactionsTopic()
		}
		req.fail()
	case partition.Leader == r.cfg.Node && r.local < maxPending:
		r.deliver(req, topic, partition)
	case partition.Leader != r.cfg.Node && allowed == anyBroker:
		r.enqueue(partition.Leader, req)
	default:
		req.fail()
	}
}

// createTransactionsTopic requests the topic that FindCoordinator usually creates. A producer that has moved here from
// another cluster sends none, and would retry forever unless a coordinator tells it that its ID is unknown. The relay
// cannot say so itself, because its image may be behind.
func (r *Relay) createTransactionsTopic() {
	if r.creating || r.image == nil || r.image.TopicNamed(metadata.TransactionsTopic) != nil {
		return
	}
	r.creating = true
	create := &event.AutoCreate{Names: []string{metadata.TransactionsTopic}}
	wait.Send(r.calls, r.out, event.MetadataManager, create, func(event.Body) { r.creating = false })
}

// destination returns the partition whose leader serves body, or nil.
func (r *Relay) destination(body event.Rejectable) (*metadata.Topic, *metadata.Partition) {
	if r.image == nil {
		return nil, nil
	}
	switch body := body.(type) {
	case *event.WriteMarker:
		return r.image.StoredPartition(body.TP)
	case *event.ShareOp:
		return r.shareDestination(body)
	default:
		return r.coordinator(metadata.TransactionsTopic, body.(*event.VerifyTxn))
	}
}

// coordinator returns the partition of an internal topic that has the key of req, or nil.
func (r *Relay) coordinator(name string, req event.KeyedRequest) (*metadata.Topic, *metadata.Partition) {
	topic := r.image.TopicNamed(name)
	if topic == nil {
		return nil, nil
	}
	return topic, topic.PartitionFor(req.CoordinatorKey())
}

// deliver sends req to the state machine of this broker that serves the partition.
func (r *Relay) deliver(req request, topic *metadata.Topic, partition *metadata.Partition) {
	to, message := r.localMessage(req.body, topic, partition)
	r.local++
	wait.Send(r.calls, r.out, to, message, func(reply event.Body) {
		r.local--
		req.done(resultOf(req.body, reply))
	})
}

// localMessage returns the message that carries out body, and its receiver.
func (r *Relay) localMessage(
	body event.Rejectable, topic *metadata.Topic, partition *metadata.Partition,
) (to event.Machine, message event.Body) {
	shard := r.image.ShardOf(r.cfg.Node, r.cfg.Shards, topic.ID, partition)
	role := event.RoleTransactions
	switch body := body.(type) {
	case *event.ShareOp:
		return r.shareMessage(body, partition, shard)
	case *event.WriteMarker:
		if topic.Name != metadata.OffsetsTopic {
			return event.Machine{Role: event.RoleShard, Index: shard}, r.appendMarker(body)
		}
		role = event.RoleGroups // The group coordinator must also apply or discard the transaction's offsets.
	}
	return event.Machine{Role: role, Index: shard}, &event.CoordinatorCall{Partition: partition.Number, Request: body}
}

func (r *Relay) appendMarker(write *event.WriteMarker) *event.ShardProduce {
	return r.newProduce(event.ShardProduceItem{
		TP: write.TP, Batch: record.NewMarker(write.Marker, r.wall), Internal: true, LeaderEpoch: write.LeaderEpoch,
		Marker: &write.Marker,
	})
}

// newProduce returns a request that succeeds once item is committed.
func (r *Relay) newProduce(item event.ShardProduceItem) *event.ShardProduce {
	return &event.ShardProduce{
		Acks: -1, Wait: r.cfg.WriteTimeout, Deadline: r.now + r.cfg.WriteTimeout, Items: []event.ShardProduceItem{item},
	}
}

// resultOf converts the response to the message of localMessage into the result of body.
func resultOf(body event.Rejectable, reply event.Body) event.Body {
	switch reply := reply.(type) {
	case *event.CoordinatorResult:
		// The sender does not know which broker is the coordinator, so these errors would tell it nothing more.
		result, ok := reply.Reply.(*event.TxnResult)
		if ok && (result.Code == event.CodeNotCoordinator || result.Code == event.CodeCoordinatorLoadInProgress) {
			result.Code = event.CodeCoordinatorNotAvailable
		}
		return reply.Reply
	case *event.ShardProduced:
		result := &reply.Results[0]
		return body.ErrorReply(event.Failure{Code: result.Code, Reason: result.Reason})
	case *event.ShardListedOffsets:
		result := &reply.Results[0]
		return &event.ShareResult{Failure: event.Failure{Code: result.Code}, End: result.Offset}
	}
	invariant.Violated("RL-1: %T is not a result of %T", reply, body)
	return nil
}
