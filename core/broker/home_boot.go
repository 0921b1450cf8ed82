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

// claim checks whose directory this is (DISK12). A new one has to find its cluster first, where there may be one.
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

// foreign says why a directory that has a cluster is not this broker's, "" if it is.
func (h *home) foreign(hard *store.Hard) string {
	switch n := int(hard.Shards); {
	case hard.Node != h.node:
		return fmt.Sprintf("the data directory belongs to broker %d, this is broker %d. Start with node.id=%d, or choose another directory",
			hard.Node, h.node, hard.Node)
	case hard.Moving != 0:
		return fmt.Sprintf("the data directory is being changed from %d to %d shards, and this start does not finish that", hard.Shards, hard.Moving)
	case n != 0 && n != h.shards:
		return otherShards(n, h.shards)
	case len(hard.First) > 1 && len(h.quorum) == 0:
		return fmt.Sprintf("the data directory belongs to a member of a cluster of several brokers: start with controller.quorum.voters, as before (%s)",
			listed(hard.First))
	case len(hard.First) <= 1 && len(h.quorum) > 1:
		return "the data directory belongs to a broker that is alone: it cannot join others. Start without controller.quorum.voters, or choose an " +
			"empty directory"
	}
	return ""
}

// found makes durable which cluster this directory is of, and who founded it.
func (h *home) found(cluster event.UUID, first []event.Voter, out *event.Buf) {
	h.saves = h.store.SaveHard(func(hard *store.Hard) {
		hard.Cluster, hard.Node, hard.Shards, hard.First = cluster, h.node, int32(h.shards), first
	}, out)
	h.phase = claiming
}

// begin takes part in the quorum, from the log as it is.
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
				first[i].Address = v.Address // brokers may move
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

// snapshotPiece is how much of a snapshot one answer carries, in bytes.
const snapshotPiece = 1 << 20

// damagedLog is why no broker can start on a metadata log of which a part is lost or rotten.
func damagedLog(reason string) store.Refusal {
	return store.Refusal{Code: event.HaltLost, Text: fmt.Sprintf("the metadata log is damaged: %s. Restore the data directory from a copy", reason)}
}

// caughtUp reports whether the image has everything that an earlier life of this broker can have known, and every shard has recovered: a
// registration says that nothing was lost.
func (h *home) caughtUp() bool {
	return (h.log.Current(h.image.Offset()+1, h.image.Epoch()) || mutant.Enabled(mutant.ServeBehind)) && !slices.Contains(h.ready, nil)
}

// remember makes durable which lives the shards are in, unless the directory is not whole. They are already, in the shards: so a crash
// leaves home with what they had said before, and never with more (K-8).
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
