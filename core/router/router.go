package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/wait"
)

// Config is what a front is told about its world.
type Config struct {
	Machine  event.Machine // this front
	Node     event.NodeID
	Shards   int // machines RoleShard 0 .. Shards-1
	Settings *metadata.Settings
	// StartWait is how long a request waits for the broker to be ready, and MaxParked how many do.
	StartWait event.Time
	MaxParked int
	// CreateWait is how long a Metadata request waits for the topics that it makes.
	CreateWait event.Time
	// IDWait is how long a producer waits for its id.
	IDWait event.Time
	// MaxSessions and MaxSessionPartitions bound the fetch sessions; Dice draw their numbers.
	MaxSessions, MaxSessionPartitions int
	Rand                              Rand
	// SessionIdle is how long a session must have been idle to make room for a new one.
	SessionIdle event.Time
}

// Front is one front machine.
type Router struct {
	cfg   Config
	image *metadata.Image // nil until the broker is ready (F-4)
	early earlyQueue
	ahead earlyQueue        // requests of clients that know more than the image
	room  wait.Room[waiter] // requests that are not answered yet
	ids   producerIDs
	lones []loneProduce // room for those that come

	sessions sessions
	jumps    jumps // kept for a canary only
}

// waiter is a parked request of one kind.
type waiter interface {
	// expire ends the wait: the deadline has passed, and the request has left the room.
	expire(f *Router, out *event.Buf)
	// cancel drops the request: its connection has gone, and the request has left the room.
	cancel(f *Router, out *event.Buf)
}

// New makes a front. It serves nothing before its first ImageUpdate.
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
		invariant.Violated("F-0: a front was sent an event of kind %d", ev.Kind)
	}
	f.expire(ev.Now+f.jumps.since(ev), out)
}

// NextDeadline tells when the next Tick is due.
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

// onRequest dispatches a client's request, or parks it until the broker is ready.
func (f *Router) onRequest(ev *event.Event, out *event.Buf) {
	if f.image == nil {
		f.early.park(f, ev.Now, ev.RequestID, ev.Body, out)
		return
	}
	if len(f.ahead.parked) < f.cfg.MaxParked && f.behind(ev.Body) {
		f.ahead.parked = append(f.ahead.parked, earlyRequest{ev.RequestID, ev.Body, ev.Now + catchUp})
		return
	}
	f.serve(ev.Now, ev.RequestID, ev.Body, out)
}

func (f *Router) serve(now event.Time, t event.RequestID, body event.Body, out *event.Buf) {
	switch req := body.(type) {
	case *event.Produce:
		f.produce(now, t, req, out)
	case *event.Fetch:
		f.fetch(now, t, req, out)
	case *event.ListOffsets:
		f.listOffsets(t, req, out)
	case *event.OffsetForLeaderEpoch:
		f.findEpochEnds(t, req, out)
	case *event.Metadata:
		f.metadata(now, t, req, out)
	case *event.CreateTopics:
		f.createTopics(now, t, req, out)
	case *event.DeleteTopics:
		f.deleteTopics(now, t, req, out)
	case *event.CreatePartitions:
		f.createPartitions(now, t, req, out)
	case *event.AlterConfigs:
		f.alterConfigs(now, t, req, out)
	case *event.DeleteRecords:
		f.deleteRecords(now, t, req, out)
	case *event.DescribeTopicPartitions:
		out.Reply(t, f.describeTopicPartitions(req, out))
	case *event.DescribeConfigs:
		out.Reply(t, f.describeConfigs(req))
	case *event.DescribeCluster:
		out.Reply(t, f.describeCluster(req))
	case *event.FindCoordinator:
		out.Reply(t, findCoordinator(req))
	case *event.InitProducerID:
		f.initProducerID(now, t, req, out)
	case *event.DescribeQuorum, *event.AddVoter, *event.RemoveVoter, *event.UpdateFeatures, *event.UnregisterBroker:
		f.askCluster(now, t, req, out)
	case *event.AlterPartitionReassignments:
		f.reassign(now, t, req, out)
	case *event.ElectLeaders:
		f.electLeaders(now, t, req, out)
	case *event.ListPartitionReassignments:
		out.Reply(t, f.listReassignments(req))
	default:
		invariant.Violated("F-0: no request of type %T is served", body)
	}
}

// onMessage takes a message of another machine.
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
	case *event.CreateTopicsReply:
		answer(f, ev, out, (*createWait).onReply, m)
	case *event.DeleteTopicsReply:
		answer(f, ev, out, (*deleteWait).onReply, m)
	case *event.CreatePartitionsReply:
		answer(f, ev, out, (*growWait).onReply, m)
	case *event.AlterConfigsReply:
		answer(f, ev, out, (*alterWait).onReply, m)
	case *event.AlterPartitionReassignmentsReply:
		answer(f, ev, out, (*reassignWait).onReply, m)
	case *event.ElectLeadersReply:
		answer(f, ev, out, (*electWait).onReply, m)
	case *event.Decided:
		answer(f, ev, out, (*clusterWait).onDecided, m)
	case *event.DescribeQuorumReply:
		answer(f, ev, out, (*clusterWait).onQuorum, m)
	default:
		invariant.Violated("F-0: a front was sent a message of type %T", ev.Body)
	}
}

// answer hands a message to the waiter of its ticket, if that still waits for such a message.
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

// onImage adopts a newer image; the first one makes the broker ready.
func (f *Router) onImage(now event.Time, im *metadata.Image, out *event.Buf) {
	if f.image != nil && im.Offset() < f.image.Offset() {
		invariant.Violated("F-4: image goes back from offset %d to %d", f.image.Offset(), im.Offset())
	}
	f.image = im
	f.early.serve(f, now, out)
	f.serveCaughtUp(now, out)
}

// onConnClosed drops everything that the connection waits for.
func (f *Router) onConnClosed(c event.ConnID, out *event.Buf) {
	f.early.drop(c)
	f.ahead.drop(c)
	f.sessions.drop(c)
	for _, left := range slices.Clone(f.room.Drop(c)) {
		out.Hit("front/cancelled")
		left.Payload.cancel(f, out)
	}
}

// finish answers a parked request.
func (f *Router) finish(t event.RequestID, body event.Body, out *event.Buf) {
	if _, parked := f.room.Take(t); !parked {
		invariant.Violated("F-1: request %d of connection %d is answered twice", t.Seq, t.Conn)
	}
	out.Reply(t, body)
}

// shard is the machine that holds a partition.
func (f *Router) shard(i int) event.Machine {
	return event.Machine{Role: event.RoleShard, Index: uint8(i)}
}
