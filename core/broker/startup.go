package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metalog"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// checkDirectory verifies that the data directory belongs to this broker (DISK12), or starts cluster discovery if it
// is new.
func (mm *metadataManager) checkDirectory(out *event.Buf) bool {
	hard := mm.store.Hard()
	if hard.Cluster.IsZero() {
		mm.phase = discovering
		mm.discovery = discovery{next: mm.now}
		return true
	}
	if reason := mm.identityMismatch(&hard); reason != "" {
		mm.halt(event.HaltRefused, reason, out)
		return false
	}
	mm.phase, mm.awaitedSave = savingIdentity, 0
	return true
}

// identityMismatch returns why a formatted directory does not match this broker's configuration, or "".
func (mm *metadataManager) identityMismatch(hard *store.HardState) string {
	switch n := int(hard.Shards); {
	case hard.Node != mm.node:
		return fmt.Sprintf("the data directory belongs to broker %d, but this is broker %d. Start with node.id=%d, "+
			"or choose another directory",
			hard.Node, mm.node, hard.Node)
	case hard.ReshardTo != 0:
		return fmt.Sprintf("the data directory is being resharded from %d to %d shards; resharding must finish "+
			"before the broker starts", hard.Shards, hard.ReshardTo)
	case n != 0 && n != mm.shards:
		return shardCountMismatch(n, mm.shards)
	case len(hard.BootstrapVoters) > 1 && len(mm.quorum) == 0:
		return fmt.Sprintf("the data directory belongs to a cluster member, but controller.quorum.voters is not "+
			"set. Set it as before (%s)",
			formatVoters(hard.BootstrapVoters))
	case len(hard.BootstrapVoters) <= 1 && len(mm.quorum) > 1:
		return "the data directory belongs to a standalone broker and cannot join a cluster. Start without " +
			"controller.quorum.voters, or choose an empty directory"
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
	mm.lifecycle.TransitionTo(mm.now, lifecycle.Recovering)
	mm.cluster = hard.Cluster
	self := event.VoterID{Node: mm.node, Directory: hard.Directory}
	first := slices.Clone(hard.BootstrapVoters)
	if len(first) == 0 {
		first = []event.Voter{{VoterID: self}}
	}
	for i := range first {
		for _, v := range mm.quorum {
			if v.Node == first[i].Node {
				first[i].Address = v.Address // the configured address overrides the stored one
			}
		}
	}
	mm.image = metadata.New(mm.cluster)
	var err error
	mm.log, err = metalog.New(mm.now, mm.wall, metalog.Config{
		TP: metadata.LogTP(), Cluster: mm.cluster, Self: self, BootstrapVoters: first, Rand: mm.rng.Split("raft"),
		RequestCounter:  &mm.requestSeq,
		ElectionTimeout: mm.times.election, FetchTimeout: mm.times.fetch, Retry: mm.times.retry,
		SnapshotPiece: snapshotFetchBytes,
	}, mm.store, out)
	if err != nil {
		r := damagedLog(err.Error())
		mm.halt(r.Code, r.Text, out)
		return false
	}
	if code, reason := mm.log.Partition().Offline(); code != event.CodeNone {
		r := damagedLog(reason)
		mm.halt(r.Code, r.Text, out)
		return false
	}
	mm.phase = catchingUp
	return true
}

// snapshotFetchBytes is the maximum payload of a FetchSnapshot response.
const snapshotFetchBytes = 1 << 20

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
	incarnations := make([]uint64, len(mm.ready))
	for i, ready := range mm.ready {
		incarnations[i] = ready.Incarnation
	}
	mm.awaitedSave = mm.store.SaveHard(func(hard *store.HardState) { hard.ShardIncarnations = incarnations }, out)
	mm.phase = savingIncarnations
	return true
}
