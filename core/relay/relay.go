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

// Relay is the state machine that routes the transaction messages of one worker. It has no timers: the receivers and
// the inter-broker connections enforce the timeouts.
type Relay struct {
	cfg    Config
	image  *metadata.Image // nil until the broker is ready
	lastID uint64
	local  map[uint64]callback // requests in progress on this broker

	links    map[linkKey]*link
	ready    []*link // have requests to send at the end of the turn
	inFlight map[uint64]flight
	latest   map[source]event.RelayOrigin // the last markers accepted from each remote relay (RL-2)

	// The current step.
	now  event.Time
	wall int64
	out  *event.Buf
}

type callback func(event.TxnResult)

// maxPending limits the requests in progress on this broker, and those queued for each link.
const maxPending = 1 << 16

// New returns a relay, which fails all requests until its first ImageUpdate.
func New(cfg Config) *Relay {
	return &Relay{
		cfg: cfg, local: map[uint64]callback{}, links: map[linkKey]*link{}, inFlight: map[uint64]flight{},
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
		r.onRequest(ev.RequestID, ev.Body.(*event.RelayTxn))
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
	case *event.VerifyTxn, *event.WriteMarker:
		r.route(m.(event.Rejectable), true, func(res event.TxnResult) { r.out.SendMachine(from, id, &res) })
	case *event.CoordinatorCall: // one marker of an operator's request
		r.route(m.Request, false, func(res event.TxnResult) {
			r.out.SendMachine(from, id, &event.CoordinatorResult{Index: m.Index, Reply: &res})
		})
	case *event.CoordinatorResult:
		res := *m.Reply.(*event.TxnResult)
		if res.Code == event.CodeNotCoordinator || res.Code == event.CodeCoordinatorLoadInProgress {
			res.Code = event.CodeCoordinatorNotAvailable
		}
		r.complete(id, res)
	case *event.ShardProduced:
		r.complete(id, event.TxnResult{Code: m.Results[0].Code})
	default:
		invariant.Violated("RL-1: relay received unexpected message %T", body)
	}
}

// route passes req to the leader of its partition. Unless forward is set, that must be this broker.
func (r *Relay) route(req event.Rejectable, forward bool, done callback) {
	if v, ok := req.(*event.VerifyTxn); ok && len(v.TransactionalID) > math.MaxInt16 {
		done(event.TxnResult{Code: event.CodeInvalidProducerIDMapping}) // too long to exist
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
	t := r.image.TopicNamed(metadata.TransactionsTopic)
	if t == nil {
		return nil, nil
	}
	return t, t.PartitionFor(req.(*event.VerifyTxn).CoordinatorKey())
}

// unreachable returns the retriable error for req.
func unreachable(req event.Rejectable) event.TxnResult {
	if _, ok := req.(*event.WriteMarker); ok {
		return event.TxnResult{Code: event.CodeNotLeaderOrFollower}
	}
	return event.TxnResult{Code: event.CodeCoordinatorNotAvailable}
}

// internalRequest marks the sequence number of a request that no client sent.
const internalRequest = 1 << 63

// deliver sends req to a state machine of this broker.
func (r *Relay) deliver(req event.Rejectable, t *metadata.Topic, p *metadata.Partition, done callback) {
	to := event.Machine{Index: metadata.ShardOf(event.TP{Topic: t.ID, Partition: p.Number}, r.cfg.Shards)}
	var body event.Body
	switch m, isMarker := req.(*event.WriteMarker); {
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
	r.local[id] = done
	r.out.SendMachine(to, event.RequestID{Seq: id}, body)
}

func (r *Relay) complete(id event.RequestID, res event.TxnResult) {
	done := r.local[id.Seq]
	if done == nil {
		invariant.Violated("RL-1: second result for request %s", id)
	}
	delete(r.local, id.Seq)
	done(res)
}

// nextID returns an increasing number that also identifies this relay.
func (r *Relay) nextID() uint64 {
	r.lastID++
	return uint64(event.NewIOID(event.Machine{Role: event.RoleRelay, Index: r.cfg.Worker}, r.lastID))
}
