package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// checkDirectory verifies that the data directory belongs to this broker (DISK12), or starts cluster discovery if it
// is new or no longer standalone.
func (mm *metadataManager) checkDirectory(out *event.Buf) bool {
	hard := mm.store.Hard()
	formatted := !hard.Cluster.IsZero()
	if reason := mm.identityMismatch(&hard); formatted && reason != "" {
		mm.halt(event.HaltRefused, reason, out)
		return false
	}
	if !formatted || len(hard.BootstrapVoters) == 0 && !mm.standalone() {
		mm.phase, mm.discovery = discovering, newDiscovery(mm.now, mm.node, mm.quorum)
		return true
	}
	mm.phase, mm.awaitedSave = savingIdentity, 0
	if hard.Term < mm.recoveryEpoch { // no log entry may have a later epoch than the hard state
		mm.awaitedSave = mm.store.SaveHard(func(h *store.HardState) {
			h.Term, h.Vote, h.VoteDirectory, h.LostHardState = mm.recoveryEpoch, 0, event.UUID{}, false
		}, out)
	}
	return true
}

// identityMismatch returns why a formatted directory does not match this broker's configuration, or "".
func (mm *metadataManager) identityMismatch(hard *store.HardState) string {
	switch n := int(hard.Shards); {
	case hard.Node != mm.node:
		return fmt.Sprintf("the data directory belongs to broker %d, but this is broker %d. If it is a copy, as on a "+
			"cloned machine, use an empty directory. Only if it is that broker's own disk, start with node.id=%[1]d",
			hard.Node, mm.node)
	case hard.Level > mm.level.supported:
		return mm.level.refusal(hard.Level)
	case hard.ReshardTo != 0:
		return fmt.Sprintf("the data directory is being resharded from %d to %d shards; resharding must finish "+
			"before the broker starts", hard.Shards, hard.ReshardTo)
	case n > mm.shards, n != 0 && n < mm.shards && !mm.registersLayout:
		return shardCountMismatch(n, mm.shards)
	case len(hard.BootstrapVoters) > 0 && mm.standalone():
		return fmt.Sprintf("the data directory belongs to a cluster member, but controller.quorum.voters is not "+
			"set. Set it to the current voters (initially %s)", formatVoters(hard.BootstrapVoters))
	case len(hard.BootstrapVoters) == 0 && !mm.standalone() && !hasNode(mm.quorum, mm.node):
		return "the data directory belongs to a standalone broker and cannot join another cluster. Choose an empty " +
			"directory, or list this broker in controller.quorum.voters to grow its own cluster"
	}
	return ""
}

// saveIdentity persists the cluster ID, node ID, shard count and bootstrap voters.
func (mm *metadataManager) saveIdentity(cluster event.UUID, first []event.Voter, out *event.Buf) {
	mm.awaitedSave = mm.store.SaveHard(func(hard *store.HardState) {
		hard.Cluster, hard.Node, hard.Shards, hard.BootstrapVoters = cluster, mm.node, int32(mm.shards), first
	}, out)
	mm.phase = savingIdentity
}

// joinQuorum opens the metadata log and starts taking part in the quorum.
func (mm *metadataManager) joinQuorum(out *event.Buf) bool {
	if !metalog.StoreReady(mm.store, metadata.LogTP()) {
		return false
	}
	hard := mm.store.Hard()
	mm.lifecycle.TransitionTo(lifecycle.Recovering)
	mm.cluster = hard.Cluster
	self, first := mm.self(), hard.BootstrapVoters
	if len(first) == 0 {
		first = []event.Voter{self}
	}
	mm.image = metadata.New(mm.cluster)
	var err error
	mm.log, err = metalog.New(mm.now, mm.wall, metalog.Config{
		TP: metadata.LogTP(), Cluster: mm.cluster, Self: self.VoterID, BootstrapVoters: first,
		Configured: append([]event.Voter{self}, mm.quorum...), RegisteredAddress: mm.registeredAddress,
		Rand: mm.rng.Split("raft"), RequestCounter: &mm.requestSeq,
		ElectionTimeout: mm.times.election, FetchTimeout: mm.times.fetch, Retry: mm.times.retry,
		SnapshotPiece: mm.snapshotPiece, RecoveryEpoch: mm.recoveryEpoch,
	}, mm.store, out)
	if err != nil {
		mm.haltOnMetadata(damagedLog(err.Error()), out)
		return false
	}
	mm.active.Start(mm.log)
	if code, reason := mm.log.Partition().Offline(); code != event.CodeNone {
		mm.haltOnMetadata(damagedLog(reason), out)
		return false
	}
	mm.phase = catchingUp
	return true
}

// damagedLog returns the halt reason for a metadata log with missing or corrupt data.
func damagedLog(reason string) store.Refusal {
	return store.Refusal{
		Code: event.HaltLost,
		Text: fmt.Sprintf("the metadata log is damaged: %s. Restore the data directory from a backup", reason),
	}
}

// caughtUp reports whether the image includes everything that an earlier incarnation could have seen, and every shard
// has recovered. Both must hold before registering, which asserts that no data was lost.
func (mm *metadataManager) caughtUp() bool {
	current := mm.log.IsCaughtUp(mm.image.Offset()+1, mm.image.Epoch())
	if mutant.Enabled(mutant.ServeBehind) {
		current = true
	}
	return current && !slices.Contains(mm.ready, nil)
}

// saveIncarnations validates the stores and records each shard's incarnation in the metadata store. The shards have
// persisted theirs already, so a crash never leaves the metadata store ahead (K-8).
func (mm *metadataManager) saveIncarnations(out *event.Buf) bool {
	if reason := mm.storeMismatch(); reason != "" {
		mm.halt(event.HaltRefused, reason, out)
		return false
	}
	if mm.stopForUnknownLogs(out) {
		return false
	}
	mm.warnIfReplaced(out)
	mm.rolledBack = mm.isRolledBack()
	if mm.rolledBack {
		out.Hit("broker/rolled-back")
	}
	if me := mm.image.Broker(mm.node); me != nil && mm.gainsShards(me) {
		out.Hit("broker/shards-added")
	}
	incarnations := make([]uint64, len(mm.ready))
	copy(incarnations, mm.store.Hard().ShardIncarnations)
	for i, ready := range mm.ready {
		incarnations[i] = cmp.Or(ready.Incarnation, incarnations[i]) // a missing shard has none
	}
	mm.awaitedSave = mm.store.SaveHard(func(hard *store.HardState) {
		hard.ShardIncarnations = incarnations
		if hard.Shards != 0 || mm.shards > 1 { // 0 stands for one shard
			hard.Shards = int32(mm.shards)
		}
	}, out)
	mm.phase = savingIncarnations
	return true
}
