package broker

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// newActiveController returns the controller of mm, which is started when the metadata log is open.
func newActiveController(cfg *Config, mm *metadataManager) *active.Controller {
	return active.New(active.Config{
		Decisions: controller.Config{
			Node: cfg.Node, Settings: mm.settings, Rand: cfg.Rand, MaxBytes: mm.maxBatch - record.HeaderSize,
			MaxPartitions: cfg.MaxPartitions, FirstUser: cfg.FirstUser, MaxTopics: cfg.MaxTopics, MinISR: cfg.minISR(),
			Voters: len(cfg.Quorum), NodeCertificates: cfg.NodeCertificates,
		},
		ErrorRand:         mm.rng.Split("rejections"),
		ChangesPerStep:    cfg.changesPerStep(),
		QuorumRecovered:   cfg.RecoveryEpoch != 0,
		HeartbeatInterval: mm.times.heartbeat,
		SessionTimeout:    mm.times.session,
		FetchTimeout:      mm.times.fetch,
	}, mm)
}

// controllerInput returns what the active controller needs to know of this broker.
func (mm *metadataManager) controllerInput() active.Input {
	local := active.LocalStatus{
		Serving: mm.phase == serving, DiskFull: mm.store.Full(), Unreachable: mm.suspects.unreachable(&mm.times),
		Outages: mm.load.outages, LeaderAcks: mm.heartbeats.leaderAcks, Stop: mm.heartbeats.stop,
	}
	if local.Serving {
		local.Offline = mm.offlineStores()
	}
	return active.Input{Now: mm.now, WallMs: mm.wall, Doubt: mm.clocks.local.Doubt(), Image: mm.image, Local: local}
}

// runController polls the active controller, and reports whether it made progress. If it cannot append or read because
// the metadata disk hangs, another voter must lead. Until the journal fills up or a record is needed that is not in
// memory, the other voters commit without this disk.
func (mm *metadataManager) runController(out *event.Buf) bool {
	progress := mm.active.Poll(mm.controllerInput(), out)
	switch {
	case progress != active.Advanced && mm.now >= mm.resignationTime():
		out.Hit("broker/hung-controller-resigns")
	case progress == active.Degraded:
		out.Hit("broker/degraded-controller-resigns")
	default:
		return progress == active.Advanced
	}
	mm.log.Resign(mm.now, out)
	mm.heartbeats.resigned = true
	return true
}

// resignationTime returns when runController resigns unless the disk lets the controller go on by then, or Never.
func (mm *metadataManager) resignationTime() event.Time {
	since := mm.log.ReadingSince()
	if mutant.Enabled(mutant.HungReadKeepsController) {
		since = event.Never
	}
	if blocked := mm.active.BlockedSince(); blocked != event.Never && !mm.store.Full() {
		since = min(since, blocked, mm.store.StalledSince())
	}
	if _, leads := mm.log.Leads(); !leads || since == event.Never || len(mm.log.Voters()) < 3 {
		return event.Never
	}
	return since + mm.times.stall
}

// Respond implements active.Owner. A remote broker gets the response immediately, and a local state machine once offset
// is published (K-3).
func (mm *metadataManager) Respond(q active.Request, reply event.ControllerReply, offset int64, out *event.Buf) {
	registered, isRegistration := reply.(*event.RegisterBrokerReply)
	if isRegistration {
		registered.Offset = offset
	}
	switch {
	case q.From == mm.node && isRegistration:
		mm.onRegistered(registered, out)
	case q.From == mm.node:
		mm.held = append(mm.held, heldResponse{
			localRequest: localRequest{from: q.Origin, requestID: q.ID}, reply: reply, offset: offset,
		})
	case isRegistration:
		out.Reply(q.ID, registered)
	default:
		out.Reply(q.ID, &event.Forwarded{Offset: offset, Reply: reply})
	}
}

// Reject implements active.Owner. A local request is queued for a retry, and a remote one gets NOT_CONTROLLER.
func (mm *metadataManager) Reject(q active.Request, out *event.Buf) {
	switch _, isRegistration := q.Body.(*event.RegisterBroker); {
	case q.From == mm.node && q.Origin == event.MetadataManager: // Registration and eviction have their own retries.
	case q.From == mm.node:
		mm.submit(q.Origin, q.ID, q.Client, q.Body.(event.Request))
	case isRegistration:
		out.Reply(q.ID, &event.RegisterBrokerReply{Code: event.CodeNotController, Epoch: -1})
	default:
		out.Reply(q.ID, &event.Forwarded{Code: event.CodeNotController, Offset: -1})
	}
}

// Ping implements active.Owner.
func (mm *metadataManager) Ping(n event.NodeID, announce bool, out *event.Buf) (seq uint64) {
	if announce {
		mm.log.AnnounceLeader(n, out)
	}
	return mm.log.SendRequest(n, &event.Introduce{Self: mm.self(), Cluster: mm.cluster}, out)
}

// RequestTick implements active.Owner.
func (mm *metadataManager) RequestTick() { mm.moreWork = true }

// OnReset implements active.Owner. An unfinished registration is sent again, because the controller has changed.
func (mm *metadataManager) OnReset() {
	if mm.phase == registering && !mm.registration.committed {
		mm.registration.next = mm.now
	}
}
