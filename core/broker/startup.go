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
func (h *home) claim(out *event.Buf) bool {
	hard := h.store.Hard()
	if hard.Cluster.IsZero() {
		h.phase = joining
		h.join = join{next: h.now}
		return true
	}
	if reason := h.foreign(&hard); reason != "" {
		h.halt(event.HaltRefused, reason, out)
		return false
	}
	h.phase, h.saves = claiming, 0
	return true
}

// identityMismatch returns why a formatted directory does not match this broker's configuration, or "".
func (h *home) foreign(hard *store.Hard) string {
	switch n := int(hard.Shards); {
	case hard.Node != h.node:
		return fmt.Sprintf("the data directory belongs to broker %d, but this is broker %d. Start with node.id=%d, or choose another directory",
			hard.Node, h.node, hard.Node)
	case hard.Moving != 0:
		return fmt.Sprintf("the data directory is being resharded from %d to %d shards; resharding must finish before the broker starts", hard.Shards, hard.Moving)
	case n != 0 && n != h.shards:
		return otherShards(n, h.shards)
	case len(hard.First) > 1 && len(h.quorum) == 0:
		return fmt.Sprintf("the data directory belongs to a cluster member, but controller.quorum.voters is not set. Set it as before (%s)",
			listed(hard.First))
	case len(hard.First) <= 1 && len(h.quorum) > 1:
		return "the data directory belongs to a standalone broker and cannot join a cluster. Start without controller.quorum.voters, or choose an empty directory"
	}
	return ""
}

// saveIdentity persists the cluster ID, node ID, shard count and bootstrap voters.
func (h *home) found(cluster event.UUID, first []event.Voter, out *event.Buf) {
	h.saves = h.store.SaveHard(func(hard *store.Hard) {
		hard.Cluster, hard.Node, hard.Shards, hard.First = cluster, h.node, int32(h.shards), first
	}, out)
	h.phase = claiming
}

// joinQuorum opens the metadata log and starts taking part in the quorum.
func (h *home) begin(out *event.Buf) bool {
	if !metalog.Settled(h.store, metadata.LogTP()) {
		return false
	}
	hard := h.store.Hard()
	h.life.Become(h.now, lifecycle.Recovering)
	h.cluster = hard.Cluster
	self := event.VoterID{Node: h.node, Directory: hard.Directory}
	first := slices.Clone(hard.First)
	if len(first) == 0 {
		first = []event.Voter{{VoterID: self}}
	}
	for i := range first {
		for _, v := range h.quorum {
			if v.Node == first[i].Node {
				first[i].Address = v.Address // the configured address overrides the stored one
			}
		}
	}
	h.image = metadata.New(h.cluster)
	var err error
	h.log, err = metalog.New(h.now, h.wall, metalog.Config{
		TP: metadata.LogTP(), Cluster: h.cluster, Self: self, First: first, Rand: h.dice.Split("raft"), Asked: &h.asked,
		ElectionTimeout: h.times.election, FetchTimeout: h.times.fetch, Retry: h.times.retry, SnapshotPiece: snapshotPiece,
	}, h.store, out)
	if err != nil {
		r := damagedLog(err.Error())
		h.halt(r.Code, r.Text, out)
		return false
	}
	if code, reason := h.log.Partition().Offline(); code != event.CodeNone {
		r := damagedLog(reason)
		h.halt(r.Code, r.Text, out)
		return false
	}
	h.phase = catching
	return true
}

// snapshotFetchBytes is the maximum payload of a FetchSnapshot response.
const snapshotPiece = 1 << 20

// damagedLog returns the halt reason for a metadata log with missing or corrupt data.
func damagedLog(reason string) store.Refusal {
	return store.Refusal{Code: event.HaltLost, Text: fmt.Sprintf("the metadata log is damaged: %s. Restore the data directory from a backup", reason)}
}

// caughtUp reports whether the image includes everything that an earlier incarnation could have seen, and every shard
// has recovered. Both must hold before registering, which asserts that no data was lost.
func (h *home) caughtUp() bool {
	current := h.log.Current(h.image.Offset()+1, h.image.Epoch())
	if mutant.Enabled(mutant.ServeBehind) {
		current = true
	}
	return current && !slices.Contains(h.ready, nil)
}

// saveIncarnations validates the stores and records each shard's incarnation in the metadata store. The shards have
// persisted theirs already, so a crash never leaves the metadata store ahead (K-8).
func (h *home) remember(out *event.Buf) bool {
	if reason := h.stranger(); reason != "" {
		h.halt(event.HaltRefused, reason, out)
		return false
	}
	lives := make([]uint64, len(h.ready))
	for i, ready := range h.ready {
		lives[i] = ready.Incarnation
	}
	h.saves = h.store.SaveHard(func(hard *store.Hard) { hard.Lives = lives }, out)
	h.phase = remembering
	return true
}
