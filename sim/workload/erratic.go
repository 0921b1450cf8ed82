package workload

import (
	"cmp"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations of erratic clients. Each sends one request of its subject, which Op.Variant selects.
const (
	DoUseGroup        = "use-group"
	DoUseTransaction  = "use-transaction"
	DoUseShareGroup   = "use-share-group"
	DoUseStreamsGroup = "use-streams-group"
	DoUseCluster      = "use-cluster"  // any other request
	DoMoveReplica     = "move-replica" // to a log directory
	DoChangeACLs      = "change-acls"
)

// The names that erratic clients use. Their groups consume the first topic.
const (
	erraticGroup      = "erratic.group"
	erraticOtherGroup = "erratic.other" // has offsets, but no members
	erraticShareGroup = "erratic.share"
	erraticID         = "erratic.id"
	erraticOtherID    = "erratic.other"
	missingTopic      = "missing"
)

// ErraticTopic is the topic that erratic clients create and delete. It never has records.
const ErraticTopic = "erratic.topic"

// erraticOps is the number of operations of an erratic client.
const erraticOps = 60

// AddErraticClients adds erratic clients to p, and returns their IDs. They share their groups and transactional IDs, so
// each keeps making the others' knowledge outdated. A run uses only some subjects, so that it reaches deep states.
func AddErraticClients(p *fault.Plan) (ids []int) {
	h := &p.Header
	s := fault.NewRand(h.Seed, fault.StreamWorkload, uint64(len(h.Clients))).Seq()
	h.Cleaner = cmp.Or(h.Cleaner, &fault.Cleaner{BackoffMs: 200, MapBytes: 4 << 10})
	h.ACLs = h.ACLs || s.OneIn(4)
	h.Erratic = &fault.ErraticLimits{AllowEveryone: s.OneIn(4), Varied: true, LosesResponses: h.Seed%2 == 1}
	if !h.Groups && h.Share == nil && s.OneIn(3) {
		h.Erratic.MaxMembers = 2
	}
	// Other clients rely on their offsets and transactional IDs until the end of the run.
	if h.Transactions == nil {
		// A producer whose ID expires between two of its requests could never finish a transaction.
		shortest := int64(24 * h.PeerDelay() / event.Millisecond)
		h.Erratic.IDExpirationMs = max(shortest, int64(s.LogBetween(50, 1000)*h.BrokerCount()))
		h.Erratic.FirstEpoch = fault.Pick(s, 0, int16(math.MaxInt16-s.Between(1, 8)))
	}
	if h.Transactions == nil && !h.Groups {
		h.Erratic.OffsetsRetentionMs = int64(s.LogBetween(100, 1000))
	}

	subjects := fault.Pick(s,
		[]string{DoUseGroup}, []string{DoUseGroup}, []string{DoUseGroup, DoUseTransaction},
		[]string{DoUseGroup, DoUseTransaction, DoUseTransaction}, []string{DoUseShareGroup}, []string{DoUseShareGroup})
	protocols := s.Below(3)
	for i := range 3 {
		id, spec := len(h.Clients), memberSpec(h, erraticGroup)
		if subjects[0] == DoUseShareGroup {
			spec.Group = erraticShareGroup
		}
		spec.Role, spec.Static, spec.TxnVersion = fault.Erratic, s.OneIn(2), s.Between(1, 2)
		spec.Cooperative = protocols == 0 || protocols == 1 && i > 0
		h.Clients, ids = append(h.Clients, spec), append(ids, id)
		for range erraticOps {
			op := fault.Op{Client: id, Do: fault.Pick(s, subjects...), Variant: uint32(s.Next())}
			op.Pause = event.Time(s.LogBetween(1, 30*h.BrokerCount())) * event.Millisecond
			if s.OneIn(40) {
				op.Pause = event.Time(s.Between(100, 600)) * event.Millisecond
			}
			p.Ops = append(p.Ops, op)
			if h.LogDirs && s.OneIn(20) {
				p.Ops = append(p.Ops, fault.Op{Client: id, Do: DoMoveReplica, Variant: uint32(s.Next())})
			}
			if h.ACLs && i == 0 {
				do := fault.Pick(s, DoChangeACLs, DoUseCluster, DoUseCluster, DoUseCluster, DoUseCluster, DoUseCluster)
				p.Ops = append(p.Ops, fault.Op{Client: id, Do: do, Variant: uint32(s.Next())})
			}
		}
	}
	if subjects[0] != DoUseShareGroup {
		addContention(p, s, ids)
	}
	if h.ACLs {
		addRevocations(p, s)
	}
	return ids
}

// erratic is the role of a client that follows a protocol well enough to be a current participant, but often makes one
// field of a request outdated. It has one request in flight, never retries, and accepts any error: packages
// coordinators and reference check the responses. If ACLs are enforced, it sends some requests as Tenant.
type erratic struct {
	*script
	*fault.Seq // choices of the current operation
	h          *fault.Header
	ownTopic   bool  // the current operation may name ErraticTopic
	pollOffset int64 // of the next long poll

	group    erraticMember
	producer erraticProducer
	share    erraticShareMember
}

func newErratic(c *Client, h *fault.Header) *erratic {
	e := &erratic{h: h}
	e.script = newScript(c, e.run)
	e.usesMetadata = true
	e.group.classic = !c.spec.Cooperative
	e.producer.current = event.Producer{ID: -1, Epoch: -1}
	e.share.sessions = make([]int32, len(c.conns))
	return e
}

func (e *erratic) run() {
	op := e.takeOp()
	e.Seq = choices(op.Variant)
	e.ownTopic = op.Do == DoUseGroup || op.Do == DoUseTransaction
	e.clientID = ""
	if e.h.ACLs && e.sendsAsTenant(op.Do) {
		e.clientID = Tenant
	}
	switch op.Do {
	case DoContendOffset:
		e.contendOffset()
	case DoLongPoll:
		e.longPoll()
	case DoGrantRead, DoRevokeRead:
		e.setRead(op.Do == DoGrantRead)
	case DoUseGroup:
		e.useGroup()
	case DoUseTransaction:
		e.useTransaction()
	case DoUseShareGroup:
		e.useShareGroup()
	case DoUseStreamsGroup:
		e.useStreamsGroup()
	case DoUseCluster:
		e.useCluster()
	case DoMoveReplica:
		e.moveReplica()
	default:
		e.changeACLs()
	}
}

// sendsAsTenant decides whether an operation is the restricted principal's.
func (e *erratic) sendsAsTenant(do string) bool {
	switch do {
	case DoChangeACLs, DoGrantRead, DoRevokeRead, DoContendOffset:
		return false
	case DoUseCluster, DoLongPoll:
		return true
	}
	return e.OneIn(4)
}

// varies reports true once in n calls, and never unless the plan has fault.ErraticLimits.Varied.
func (e *erratic) varies(n int) bool { return e.h.Erratic.Varied && e.OneIn(n) }

// anyVersion gives req a served version that is at least oldest.
func (e *erratic) anyVersion(req kmsg.Request, oldest int16) kmsg.Request {
	api, _ := kafka.Lookup(kafka.Key(req.Key()))
	req.SetVersion(int16(e.Between(int(max(oldest, api.Served)), int(api.Max))))
	return req
}

// send sends req to a broker, or drops it if that is not connected. It returns the response, or nil.
func (e *erratic) send(broker int, req kmsg.Request) kmsg.Response {
	o := e.exchange(broker, req)
	if o.unreachable {
		e.backOff()
		clear(e.brokers)
	}
	return o.resp
}

// call is send for the coordinator of a key.
func (e *erratic) call(to destination, req kmsg.Request) kmsg.Response {
	o := e.do(request{to: to, msg: req}, e.neverRetry(to))
	if o.inLookup || e.h.Erratic.LosesResponses && advancesEpoch(req, o.resp) && e.OneIn(2) {
		return nil
	}
	return o.resp
}

// advancesEpoch reports whether resp, which may be nil, moves the sender of req from one epoch to a later one. A client
// that misses it is exactly one response behind, which the coordinator has to tell from an outdated client.
func advancesEpoch(req kmsg.Request, resp kmsg.Response) bool {
	var from, to int32
	switch r := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		from, to = req.(*kmsg.ConsumerGroupHeartbeatRequest).MemberEpoch, r.MemberEpoch
	case *kmsg.StreamsGroupHeartbeatResponse:
		from, to = req.(*kmsg.StreamsGroupHeartbeatRequest).MemberEpoch, r.MemberEpoch
	case *kmsg.ShareGroupHeartbeatResponse:
		from, to = req.(*kmsg.ShareGroupHeartbeatRequest).MemberEpoch, r.MemberEpoch
	case *kmsg.InitProducerIDResponse:
		from, to = int32(req.(*kmsg.InitProducerIDRequest).ProducerEpoch), int32(r.ProducerEpoch)
	case *kmsg.EndTxnResponse:
		from, to = int32(req.(*kmsg.EndTxnRequest).ProducerEpoch), int32(r.ProducerEpoch)
	}
	return 0 < from && from < to
}

// tell is call for a response that the client does not read.
func (e *erratic) tell(to destination, req kmsg.Request) {
	e.do(request{to: to, msg: req, check: func(kmsg.Response) event.Code { return event.CodeNone }}, e.neverRetry(to))
}

// neverRetry returns the policy for one request to a coordinator.
func (e *erratic) neverRetry(to destination) retryPolicy {
	_, known := e.brokers[to] // A coordinator that has just been found may not be connected yet.
	return func(o outcome) bool {
		switch {
		case o.unreachable && (known || o.inLookup):
			e.backOff()
			clear(e.brokers)
		case o.inLookup && o.resp != nil, o.code == event.CodeCoordinatorNotAvailable,
			o.code == event.CodeCoordinatorLoadInProgress:
			e.backOff()
		case o.code == event.CodeNotCoordinator:
			delete(e.brokers, to)
		}
		return false
	}
}

// anyTopic returns the name of the first topic, or sometimes of another that may not exist.
func (e *erratic) anyTopic() string {
	if e.ownTopic && e.varies(6) {
		return ErraticTopic
	}
	topics := e.c.topics
	return fault.Pick(e.Seq, topics[0].Name, topics[0].Name, topics[0].Name, topics[len(topics)-1].Name, missingTopic)
}

// anyPartition returns a partition of the first topic.
func (e *erratic) anyPartition() int32 { return int32(e.Below(int(e.c.topics[0].Partitions))) }
