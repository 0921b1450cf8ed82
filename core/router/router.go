package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wait"
)

// Config configures a Router.
type Config struct {
	Machine  event.Machine // this router's address
	Node     event.NodeID
	Shards   int // number of shards in the broker
	Settings *metadata.Settings
	LogDirs  []event.LogDir // each shard is in exactly one
	// StartWait is how long a request may wait for the broker to become ready. MaxParked limits the number of
	// requests that wait for an image.
	StartWait event.Time
	MaxParked int
	// CreateWait is how long a Metadata request waits for topic auto-creation.
	CreateWait event.Time
	// IDWait is how long an InitProducerID request waits for a block of IDs.
	IDWait event.Time
	// MaxSessionEntries limits the fetch session cache, in units of SessionEntryBytes. Rand generates session IDs.
	MaxSessionEntries int
	Rand              Rand
	// SessionIdle is how long a session must be idle before it can be evicted.
	SessionIdle event.Time
	// Pools divides the fetch session cache, and the producer IDs of the shards, among principals.
	Pools fair.Policy
}

// Router is the state machine that handles the client requests of one worker.
type Router struct {
	cfg       Config
	now       event.Time      // of the current step
	image     *metadata.Image // nil until the broker is ready (F-4)
	imageSeq  uint64          // counts the images so far
	startup   requestQueue
	ahead     requestQueue           // requests with a newer leader epoch than the image
	purgatory wait.Purgatory[waiter] // requests in progress
	ids       producerIDs
	singles   []singleProduce // unused part of the current slab

	identities map[event.ConnID]*event.Identity // of the open connections
	guard      *acl.Guard                       // nil if ACLs are not enforced
	stale      *staleClients
	screened   map[event.RequestID]acl.Decision // of requests in the purgatory

	selectsByRack bool // a leader may redirect a consumer to a follower
	limitsBulk    bool // the bandwidth is set, as of image

	watches   messagePool[event.ShardWatch, *event.ShardWatch]
	reads     messagePool[event.ShardRead, *event.ShardRead]
	sessions  sessions
	poolShare fair.Share            // as of image
	sharing   map[event.ConnID]bool // connections that may have share sessions
	jumps     wallClockJumps        // used only by a mutant
}

// waiter is a request in the purgatory.
type waiter interface {
	// expire is called after the request is removed because its deadline passed.
	expire(rt *Router, out *event.Buf)
	// cancel is called after the request is removed because its connection closed.
	cancel(rt *Router, out *event.Buf)
}

// New returns a router, which starts serving at its first ImageUpdate.
func New(cfg Config) *Router {
	return &Router{
		cfg: cfg, identities: make(map[event.ConnID]*event.Identity),
		guard: acl.NewGuard(cfg.Settings), screened: make(map[event.RequestID]acl.Decision),
		sharing:       make(map[event.ConnID]bool),
		selectsByRack: cfg.Settings.String(metadata.ReplicaSelector) == metadata.RackAwareSelector,
	}
}

// Ready reports whether requests are served.
func (rt *Router) Ready() bool { return rt.image != nil }

// Image returns the image that requests are served from, or nil if the router is not ready.
func (rt *Router) Image() *metadata.Image { return rt.image }

// Step applies one event.
func (rt *Router) Step(ev *event.Event, out *event.Buf) {
	first := out.Len()
	rt.now = ev.Now
	switch ev.Kind {
	case event.KindRequest:
		rt.onRequest(ev, out)
	case event.KindMessage:
		rt.onMessage(ev, out)
	case event.KindConnClosed:
		rt.onConnClosed(ev.RequestID.Conn, out)
	case event.KindStart, event.KindTick:
	default:
		invariant.Violated("F-0: router got unexpected event kind %d", ev.Kind)
	}
	now := ev.Now
	if mutant.Enabled(mutant.WaitByWall) {
		now += rt.jumps.since(ev)
		rt.now = now
	}
	rt.expire(now, out)
	rt.finishScreened(out.Effects()[first:])
	rt.stale.noteFetches(out.Effects()[first:])
}

// NextDeadline returns when the next KindTick is due.
func (rt *Router) NextDeadline() event.Time {
	return min(rt.purgatory.NextDeadline(), rt.startup.next(), rt.ahead.next())
}

// expire ends every wait whose deadline has passed.
func (rt *Router) expire(now event.Time, out *event.Buf) {
	rt.startup.expire(now, out)
	if rt.ahead.next() <= now {
		rt.serveCaughtUp(now, out)
	}
	if rt.purgatory.NextDeadline() > now {
		return
	}
	for _, left := range slices.Clone(rt.purgatory.Expire(now)) {
		left.Payload.expire(rt, out)
	}
}

// onRequest serves a client request, or queues it until the image is recent enough.
func (rt *Router) onRequest(ev *event.Event, out *event.Buf) {
	req, ok := ev.Body.(event.Request)
	if !ok {
		invariant.Violated("F-0: %T is not a request", ev.Body)
	}
	if ev.Client != rt.identity(ev.RequestID) {
		rt.identities[ev.RequestID.Conn] = ev.Client
	}
	if rt.image == nil {
		rt.startup.park(rt, ev.Now, ev.RequestID, req, out)
		return
	}
	if len(rt.ahead.parked) < rt.cfg.MaxParked && rt.imageIsStale(ev.RequestID, req) {
		rt.ahead.parked = append(rt.ahead.parked, queuedRequest{ev.RequestID, req, ev.Now + staleImageWait})
		return
	}
	rt.serve(ev.Now, ev.RequestID, req, out)
}

// serve authorizes a request and dispatches it along its declared route.
func (rt *Router) serve(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	req = rt.authorize(t, req, out)
	if req == nil {
		return
	}
	switch req.Descriptor().Route {
	case event.RouteLocal:
		rt.serveLocal(now, t, req, out)
	case event.RouteShards:
		rt.serveFromShards(now, t, req, out)
	case event.RouteGroups:
		if allowed := rt.rejectReserved(t, req, out); allowed != nil {
			rt.sendToCoordinators(metadata.OffsetsTopic, t, allowed, out)
		}
	case event.RouteTransactions:
		rt.sendToCoordinators(metadata.TransactionsTopic, t, req, out)
	case event.RouteController:
		if allowed := rt.rejectReserved(t, req, out); allowed != nil {
			rt.sendToController(now, t, allowed, out)
		}
	default:
		invariant.Violated("F-0: %T declares no route", req)
	}
}

func (rt *Router) serveLocal(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	switch req := req.(type) {
	case *event.Metadata:
		rt.metadata(now, t, req, out)
		if len(req.Topics) > 0 { // tools that inspect a broken cluster ask for all topics, or for none
			rt.stale.countLookup(now, t.Conn, out)
		}
	case *event.DescribeTopicPartitions:
		out.Reply(t, rt.describeTopicPartitions(req, out))
	case *event.DescribeConfigs:
		out.Reply(t, rt.describeConfigs(req))
	case *event.DescribeMirrors:
		out.Reply(t, describeMirrors(rt.image, req))
	case *event.ListFences:
		out.Reply(t, listFences(rt.image))
	case *event.DescribeOrigins:
		out.Reply(t, describeOrigins(rt.image, req))
	case *event.ListAutoCreatedTopics:
		out.Reply(t, &event.ListAutoCreatedTopicsReply{Topics: rt.image.AutoCreatedTopics(req.Name)})
	case *event.ListDeletedTopics:
		settings := rt.cfg.Settings.At(rt.image, rt.cfg.Node)
		out.Reply(t, &event.ListDeletedTopicsReply{Topics: settings.DescribeTrash(rt.image, req.Name)})
	case *event.ListConfigResources:
		out.Reply(t, listConfigResources(rt.image, req.Types))
	case *event.DescribeCredentials:
		out.Reply(t, rt.describeCredentials(req))
	case *event.DescribeACLs:
		out.Reply(t, rt.describeACLs(req))
	case *event.DescribeQuotas:
		out.Reply(t, rt.describeQuotas(req))
	case *event.CheckIdentity:
		out.Reply(t, req.Reply(rt.image.ClusterID(), rt.cfg.Node))
	case *event.AlterReplicaLogDirs:
		rt.alterReplicaLogDirs(now, t, req, out)
	case *event.DescribeCluster:
		out.Reply(t, rt.describeCluster(t, req))
	case *event.DescribeNode:
		out.Reply(t, &event.DescribeNodeReply{})
	case *event.DescribePrincipal:
		out.Reply(t, &event.DescribePrincipalReply{Principal: rt.principal(t.Conn)})
	case event.Diagnostic:
		const reason = "A simulated broker has no diagnostics."
		out.Reply(t, req.ErrorReply(event.Failure{Code: event.CodeUnsupportedVersion, Reason: reason}))
	case *event.ListPartitionReassignments:
		out.Reply(t, rt.listReassignments(req))
	case *event.FindCoordinator:
		rt.findCoordinator(now, t, req, out)
		rt.stale.countLookup(now, t.Conn, out)
	case *event.InitProducerID:
		rt.initProducerID(now, t, out)
	default:
		invariant.Violated("F-0: no local handler for %T", req)
	}
}

func (rt *Router) serveFromShards(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	switch req := req.(type) {
	case *event.Produce:
		rt.produce(now, t, req, out)
	case *event.WriteTxnMarkers:
		rt.writeTxnMarkers(t, req, out)
	case *event.Fetch:
		if rt.stale.admitFetch(now, t.Conn, out) {
			rt.fetch(now, t, req, out)
		}
	case *event.ShareFetch:
		if req.MaxRecords == 0 || rt.stale.admitFetch(now, t.Conn, out) { // Acknowledgements alone are always served.
			rt.shareFetch(t, req, out)
		}
	case *event.ListOffsets:
		rt.listOffsets(t, req, out)
	case *event.DescribeLogDirs:
		rt.describeLogDirs(t, req, out)
	case *event.DescribeProducers:
		rt.describeProducers(t, req, out)
	case *event.OffsetForLeaderEpoch:
		rt.findEpochEnds(t, req, out)
	case *event.DeleteRecords:
		rt.deleteRecords(now, t, req, out)
	default:
		invariant.Violated("F-0: no shard handler for %T", req)
	}
}

// onMessage handles a message from a shard or the metadata manager.
func (rt *Router) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ImageUpdate:
		rt.onImage(ev.Now, m.Image.(*metadata.Image), out)
		out.SendMachine(ev.From, event.RequestID{}, &event.ImageAdopted{})
	case *event.ImageStale:
		rt.onImageStale(ev.Now, m)
	case *event.ImageConfirmed:
		deliver(rt, ev, out, (*confirmWait).onConfirmed, m)
	case *event.PIDBlock:
		rt.onPIDBlock(m, out)
	case *event.ShardProduced:
		deliver(rt, ev, out, (*produceWait).onProduced, m)
	case *event.ShardListedOffsets:
		deliver(rt, ev, out, (*listOffsetsWait).onListed, m)
	case *event.ShardDescribedSizes:
		deliver(rt, ev, out, (*logDirsWait).onDescribed, m)
	case *event.ShardDescribedProducers:
		deliver(rt, ev, out, (*producersWait).onDescribed, m)
	case *event.ShardFoundEpochEnds:
		deliver(rt, ev, out, (*epochEndsWait).onFound, m)
	case *event.ShardDeletedRecords:
		deliver(rt, ev, out, (*deleteRecordsWait).onDeleted, m)
	case *event.ShardState:
		deliver(rt, ev, out, (*fetchWait).onState, m)
	case *event.ShardData:
		deliver(rt, ev, out, (*fetchWait).onData, m)
	case *event.AutoCreated:
		deliver(rt, ev, out, autoCreateWaiter.onCreated, m)
	case *event.CoordinatorResult:
		deliver(rt, ev, out, (*coordinatorWait).onResult, m)
	case event.ControllerReply:
		deliver(rt, ev, out, (*controllerWait).onReply, m)
	default:
		invariant.Violated("F-0: router got unexpected message %T", ev.Body)
	}
}

// deliver passes m to its request's waiter. If the request is gone, it drops m and returns any buffers.
func deliver[W waiter, M event.Body](rt *Router, ev *event.Event, out *event.Buf,
	on func(W, *Router, *event.Event, M, *event.Buf), m M) {
	parked, _ := rt.purgatory.Payload(ev.RequestID)
	w, ok := parked.(W)
	if !ok {
		out.Hit("router/late-message")
		if late, isData := ev.Body.(*event.ShardData); isData && len(late.Held) > 0 {
			out.SendMachine(ev.From, ev.RequestID, &event.ReturnBuffers{Held: late.Held})
		}
		if late, isResult := ev.Body.(*event.CoordinatorResult); isResult {
			event.Return(event.HeldBy(late.Reply), func(e event.Event) { out.SendMachine(e.To, ev.RequestID, e.Body) })
		}
		return
	}
	on(w, rt, ev, m, out)
}

// onImage adopts a new image. The first one makes the router ready.
func (rt *Router) onImage(now event.Time, im *metadata.Image, out *event.Buf) {
	if rt.image != nil && im.Offset() < rt.image.Offset() {
		invariant.Violated("F-4: image offset decreased from %d to %d", rt.image.Offset(), im.Offset())
	}
	rt.image = im
	rt.imageSeq++
	rt.poolShare = rt.cfg.Pools.At(im)
	rt.limitsBulk = rt.cfg.Settings.At(im, rt.cfg.Node).Int64(metadata.NetworkBandwidth) > 0
	rt.startup.serve(rt, now, out)
	rt.serveCaughtUp(now, out)
}

// onConnClosed drops the requests and fetch sessions of connection c.
func (rt *Router) onConnClosed(c event.ConnID, out *event.Buf) {
	rt.startup.drop(c)
	rt.ahead.drop(c)
	rt.dropSessions(c, out)
	rt.closeShareSessions(c, out)
	delete(rt.identities, c)
	rt.stale.forget(c)
	for _, left := range slices.Clone(rt.purgatory.Drop(c)) {
		out.Hit("router/cancelled")
		delete(rt.screened, left.RequestID)
		left.Payload.cancel(rt, out)
	}
	for i := 0; rt.limitsBulk && i < rt.cfg.Shards; i++ {
		out.SendMachine(rt.shard(i), event.RequestID{Conn: c}, &event.ReaderGone{})
	}
}

// finish removes a request from the purgatory and sends its response.
func (rt *Router) finish(t event.RequestID, body event.Body, out *event.Buf) {
	rt.unpark(t)
	out.Reply(t, body)
}

// unpark removes a request from the purgatory, before its response.
func (rt *Router) unpark(t event.RequestID) {
	if _, parked := rt.purgatory.Take(t); !parked {
		invariant.Violated("F-1: second response to request %d of connection %d", t.Seq, t.Conn)
	}
}

// shard returns the address of shard i.
func (rt *Router) shard(i int) event.Machine {
	return event.Machine{Role: event.RoleShard, Index: uint8(i)}
}
