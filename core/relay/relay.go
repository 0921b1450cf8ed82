package relay

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// Config configures a Relay.
type Config struct {
	Node         event.NodeID
	Worker       uint8
	Shards       int
	WriteTimeout event.Time // how long a marker may take to commit
}

// Relay is the state machine that routes the coordinators' messages of one worker. It has no timers: the receivers and
// the inter-broker connections enforce the timeouts.
type Relay struct {
	cfg    Config
	image  *metadata.Image // nil until the broker is ready
	lastID uint64
	local  map[uint64]request // requests in progress on this broker

	links    map[linkKey]*link
	ready    []*link // have requests to send at the end of the turn
	inFlight map[uint64]flight
	latest   map[source]event.RelayOrigin // the last markers accepted from each remote relay (RL-2)

	// The current step.
	now  event.Time
	wall int64
	out  *event.Buf
}

// callback receives a *event.TxnResult or, for a ShareOp, a *event.ShareResult.
type callback func(event.Body)

// maxPending limits the requests in progress on this broker, and those queued for each link.
const maxPending = 1 << 16

// New returns a relay, which fails all requests until its first ImageUpdate.
func New(cfg Config) *Relay {
	return &Relay{
		cfg: cfg, local: map[uint64]request{}, links: map[linkKey]*link{}, inFlight: map[uint64]flight{},
		latest: map[source]event.RelayOrigin{},
	}
}

// Step applies one event. The last event of a turn sends the requests for other brokers.
func (r *Relay) Step(ev *event.Event, out *event.Buf) {
	r.now, r.wall, r.out = ev.Now, ev.Wall, out
	switch ev.Kind {
	case event.KindMessage:
		r.onMessage(ev.From, ev.RequestID, ev.Body)
	case event.KindRequest:
		if m, ok := ev.Body.(*event.RelayShare); ok {
			r.onShareRequest(ev.RequestID, m)
		} else {
			r.onRequest(ev.RequestID, ev.Body.(*event.RelayTxn))
		}
	case event.KindResponse:
		r.onResponse(ev)
	}
	if !ev.More {
		r.flush()
	}
}

func (r *Relay) onMessage(from event.Machine, id event.RequestID, body event.Body) {
	switch m := body.(type) {
	case *event.ImageUpdate:
		r.image = m.Image.(*metadata.Image)
	case *event.VerifyTxn, *event.WriteMarker, *event.ShareOp:
		r.route(m.(event.Rejectable), true, func(res event.Body) { r.out.SendMachine(from, id, res) })
	case *event.CoordinatorCall: // one marker of an operator's request
		r.route(m.Request, false, func(res event.Body) {
			r.out.SendMachine(from, id, &event.CoordinatorResult{Index: m.Index, Reply: res})
		})
	case *event.CoordinatorResult:
		res, ok := m.Reply.(*event.TxnResult)
		if ok && (res.Code == event.CodeNotCoordinator || res.Code == event.CodeCoordinatorLoadInProgress) {
			res.Code = event.CodeCoordinatorNotAvailable
		}
		r.take(id).done(m.Reply)
	case *event.ShardProduced:
		req := r.take(id)
		req.done(req.body.ErrorReply(event.Failure{Code: m.Results[0].Code, Reason: m.Results[0].Reason}))
	case *event.ShardListedOffsets:
		r.take(id).done(&event.ShareResult{Failure: event.Failure{Code: m.Results[0].Code}, End: m.Results[0].Offset})
	default:
		invariant.Violated("RL-1: relay received unexpected message %T", body)
	}
}

// route passes req to the leader of its partition. Unless forward is set, that must be this broker.
func (r *Relay) route(req event.Rejectable, forward bool, done callback) {
	if v, ok := req.(*event.VerifyTxn); ok && len(v.TransactionalID) > math.MaxInt16 {
		done(&event.TxnResult{Code: event.CodeInvalidProducerIDMapping}) // too long to exist
		return
	}
	switch t, p := r.destination(req); {
	case p != nil && p.Leader == r.cfg.Node && len(r.local) < maxPending:
		r.deliver(req, t, p, done)
	case p != nil && p.Leader != r.cfg.Node && forward:
		r.enqueue(p.Leader, request{req, done})
	default:
		done(unreachable(req))
	}
}

// destination returns the partition whose leader serves req, or nil.
func (r *Relay) destination(req event.Rejectable) (*metadata.Topic, *metadata.Partition) {
	if r.image == nil {
		return nil, nil
	}
	if m, ok := req.(*event.WriteMarker); ok {
		return r.image.Partition(m.TP)
	}
	if op, ok := req.(*event.ShareOp); ok {
		return r.shareDestination(op)
	}
	return r.coordinator(metadata.TransactionsTopic, req.(*event.VerifyTxn))
}

func (r *Relay) coordinator(topic string, req event.KeyedRequest) (*metadata.Topic, *metadata.Partition) {
	t := r.image.TopicNamed(topic)
	if t == nil {
		return nil, nil
	}
	return t, t.PartitionFor(req.CoordinatorKey())
}

// unreachable returns the retriable error for req.
func unreachable(req event.Rejectable) event.Body {
	if _, ok := req.(*event.VerifyTxn); ok {
		return &event.TxnResult{Code: event.CodeCoordinatorNotAvailable}
	}
	return req.ErrorReply(event.Failure{Code: event.CodeNotLeaderOrFollower})
}

// internalRequest marks the sequence number of a request that no client sent.
const internalRequest = 1 << 63

// deliver sends req to a state machine of this broker.
func (r *Relay) deliver(req event.Rejectable, t *metadata.Topic, p *metadata.Partition, done callback) {
	to := event.Machine{Index: metadata.ShardOf(event.TP{Topic: t.ID, Partition: p.Number}, r.cfg.Shards)}
	var body event.Body
	op, isShare := req.(*event.ShareOp)
	switch m, isMarker := req.(*event.WriteMarker); {
	case isShare:
		to, body = r.shareMessage(op, p, to.Index)
	case !isMarker:
		to.Role, body = event.RoleTransactions, &event.CoordinatorCall{Partition: p.Number, Request: req}
	case t.Name == metadata.OffsetsTopic:
		to.Role, body = event.RoleGroups, &event.CoordinatorCall{Partition: p.Number, Request: req}
	default:
		to.Role, body = event.RoleShard, &event.ShardProduce{
			Acks: -1, Wait: r.cfg.WriteTimeout, Deadline: r.now + r.cfg.WriteTimeout,
			Items: []event.ShardProduceItem{{
				TP: m.TP, Batch: record.NewMarker(m.Marker, r.wall), Internal: true, LeaderEpoch: m.LeaderEpoch,
				Marker: &m.Marker,
			}},
		}
	}
	id := internalRequest | r.nextID()
	r.local[id] = request{req, done}
	r.out.SendMachine(to, event.RequestID{Seq: id}, body)
}

// take ends a request in progress on this broker.
func (r *Relay) take(id event.RequestID) request {
	req, ok := r.local[id.Seq]
	if !ok {
		invariant.Violated("RL-1: second result for request %s", id)
	}
	delete(r.local, id.Seq)
	return req
}

// nextID returns an increasing number that also identifies this relay.
func (r *Relay) nextID() uint64 {
	r.lastID++
	return uint64(event.NewIOID(event.Machine{Role: event.RoleRelay, Index: r.cfg.Worker}, r.lastID))
}
