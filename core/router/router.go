package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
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
	// StartWait is how long a request may wait for the broker to become ready. MaxParked limits the number of
	// requests that wait for an image.
	StartWait event.Time
	MaxParked int
	// CreateWait is how long a Metadata request waits for topic auto-creation.
	CreateWait event.Time
	// IDWait is how long an InitProducerID request waits for a block of IDs.
	IDWait event.Time
	// MaxSessions and MaxSessionPartitions limit the fetch session cache. Rand generates session IDs.
	MaxSessions, MaxSessionPartitions int
	Rand                              Rand
	// SessionIdle is how long a session must be idle before it can be evicted.
	SessionIdle event.Time
}

// Router is the state machine that handles the client requests of one worker.
type Router struct {
	cfg   Config
	image *metadata.Image // nil until the broker is ready (F-4)
	early earlyQueue
	ahead earlyQueue        // requests with a newer leader epoch than the image
	room  wait.Room[waiter] // requests in progress
	ids   producerIDs
	lones []loneProduce // unused part of the current slab

	sessions sessions
	jumps    jumps // used only by a mutant
}

// waiter is a request in the purgatory.
type waiter interface {
	// expire is called after the request is removed because its deadline passed.
	expire(f *Router, out *event.Buf)
	// cancel is called after the request is removed because its connection closed.
	cancel(f *Router, out *event.Buf)
}

// New returns a router, which starts serving at its first ImageUpdate.
func New(cfg Config) *Router {
	return &Router{cfg: cfg}
}

// Ready reports whether requests are served.
func (f *Router) Ready() bool { return f.image != nil }

// Step applies one event.
func (f *Router) Step(ev *event.Event, out *event.Buf) {
	switch ev.Kind {
	case event.KindRequest:
		f.onRequest(ev, out)
	case event.KindMessage:
		f.onMessage(ev, out)
	case event.KindConnClosed:
		f.onConnClosed(ev.RequestID.Conn, out)
	case event.KindStart, event.KindTick:
	default:
		invariant.Violated("F-0: router got unexpected event kind %d", ev.Kind)
	}
	now := ev.Now
	if mutant.Enabled(mutant.WaitByWall) {
		now += f.jumps.since(ev)
	}
	f.expire(now, out)
}

// NextDeadline returns when the next KindTick is due.
func (f *Router) NextDeadline() event.Time {
	return min(f.room.NextDeadline(), f.early.next(), f.ahead.next())
}

// expire ends every wait whose deadline has passed.
func (f *Router) expire(now event.Time, out *event.Buf) {
	f.early.expire(now, out)
	if f.ahead.next() <= now {
		f.serveCaughtUp(now, out)
	}
	if f.room.NextDeadline() > now {
		return
	}
	for _, left := range slices.Clone(f.room.Expire(now)) {
		left.Payload.expire(f, out)
	}
}

// onRequest serves a client request, or queues it until the image is recent enough.
func (f *Router) onRequest(ev *event.Event, out *event.Buf) {
	req, ok := ev.Body.(event.Request)
	if !ok {
		invariant.Violated("F-0: %T is not a request", ev.Body)
	}
	if f.image == nil {
		f.early.park(f, ev.Now, ev.RequestID, req, out)
		return
	}
	if len(f.ahead.parked) < f.cfg.MaxParked && f.behind(req) {
		f.ahead.parked = append(f.ahead.parked, earlyRequest{ev.RequestID, req, ev.Now + catchUp})
		return
	}
	f.serve(ev.Now, ev.RequestID, req, out)
}

// serve dispatches a request along its declared route.
func (f *Router) serve(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	switch req.Descriptor().Route {
	case event.RouteLocal:
		f.serveLocal(now, t, req, out)
	case event.RouteShards:
		f.serveFromShards(now, t, req, out)
	case event.RouteController:
		f.sendToController(now, t, req, out)
	default:
		invariant.Violated("F-0: %T declares no route", req)
	}
}

func (f *Router) serveLocal(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	switch req := req.(type) {
	case *event.Metadata:
		f.metadata(now, t, req, out)
	case *event.DescribeTopicPartitions:
		out.Reply(t, f.describeTopicPartitions(req, out))
	case *event.DescribeConfigs:
		out.Reply(t, f.describeConfigs(req))
	case *event.DescribeCluster:
		out.Reply(t, f.describeCluster(req))
	case *event.ListPartitionReassignments:
		out.Reply(t, f.listReassignments(req))
	case *event.FindCoordinator: // no coordinators are implemented, so none is ever ready
		turnAway(t, req, out)
	case *event.InitProducerID:
		f.initProducerID(now, t, req, out)
	default:
		invariant.Violated("F-0: no local handler for %T", req)
	}
}

func (f *Router) serveFromShards(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	switch req := req.(type) {
	case *event.Produce:
		f.produce(now, t, req, out)
	case *event.Fetch:
		f.fetch(now, t, req, out)
	case *event.ListOffsets:
		f.listOffsets(t, req, out)
	case *event.OffsetForLeaderEpoch:
		f.findEpochEnds(t, req, out)
	case *event.DeleteRecords:
		f.deleteRecords(now, t, req, out)
	default:
		invariant.Violated("F-0: no shard handler for %T", req)
	}
}

// onMessage handles a message from a shard or the metadata manager.
func (f *Router) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ImageUpdate:
		f.onImage(ev.Now, m.Image.(*metadata.Image), out)
		out.SendMachine(ev.From, event.RequestID{}, &event.ImageAdopted{})
	case *event.PIDBlock:
		f.onPIDBlock(m, out)
	case *event.ShardProduced:
		answer(f, ev, out, (*produceWait).onProduced, m)
	case *event.ShardListedOffsets:
		answer(f, ev, out, (*listOffsetsWait).onListed, m)
	case *event.ShardFoundEpochEnds:
		answer(f, ev, out, (*epochEndsWait).onFound, m)
	case *event.ShardDeletedRecords:
		answer(f, ev, out, (*deleteRecordsWait).onDeleted, m)
	case *event.ShardState:
		answer(f, ev, out, (*fetchWait).onState, m)
	case *event.ShardData:
		answer(f, ev, out, (*fetchWait).onData, m)
	case *event.AutoCreated:
		answer(f, ev, out, (*metadataWait).onCreated, m)
	case event.ControllerReply:
		answer(f, ev, out, (*controllerWait).onReply, m)
	default:
		invariant.Violated("F-0: router got unexpected message %T", ev.Body)
	}
}

// deliver passes m to its request's waiter. If the request is gone, it drops m and returns any buffers.
func answer[W waiter, M event.Body](f *Router, ev *event.Event, out *event.Buf,
	on func(W, *Router, *event.Event, M, *event.Buf), m M) {
	parked, _ := f.room.Payload(ev.RequestID)
	w, ok := parked.(W)
	if !ok {
		out.Hit("front/late-message")
		if late, isData := ev.Body.(*event.ShardData); isData && len(late.Held) > 0 {
			out.SendMachine(ev.From, ev.RequestID, &event.ReturnBuffers{Held: late.Held})
		}
		return
	}
	on(w, f, ev, m, out)
}

// onImage adopts a new image. The first one makes the router ready.
func (f *Router) onImage(now event.Time, im *metadata.Image, out *event.Buf) {
	if f.image != nil && im.Offset() < f.image.Offset() {
		invariant.Violated("F-4: image offset decreased from %d to %d", f.image.Offset(), im.Offset())
	}
	f.image = im
	f.early.serve(f, now, out)
	f.serveCaughtUp(now, out)
}

// onConnClosed drops the requests and fetch sessions of connection c.
func (f *Router) onConnClosed(c event.ConnID, out *event.Buf) {
	f.early.drop(c)
	f.ahead.drop(c)
	f.sessions.drop(c)
	for _, left := range slices.Clone(f.room.Drop(c)) {
		out.Hit("front/cancelled")
		left.Payload.cancel(f, out)
	}
}

// finish removes a request from the purgatory and sends its response.
func (f *Router) finish(t event.RequestID, body event.Body, out *event.Buf) {
	if _, parked := f.room.Take(t); !parked {
		invariant.Violated("F-1: second response to request %d of connection %d", t.Seq, t.Conn)
	}
	out.Reply(t, body)
}

// shard returns the address of shard i.
func (f *Router) shard(i int) event.Machine {
	return event.Machine{Role: event.RoleShard, Index: uint8(i)}
}
