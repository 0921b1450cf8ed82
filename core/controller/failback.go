package controller

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// failBack truncates a topic and makes it part of a mirror, in one batch (ADR 0082).
//
// Each leader becomes the only electable replica, as in an unclean election. The others join the ISR again once their
// logs match its log, so the replicas agree even if some cannot truncate theirs in place.
func failBack(im *metadata.Image, req *event.FailBack) ([]metadata.Record, *rejection) {
	m, rej := findMirror(im, req.Origin.Mirror)
	if rej != nil && !req.ValidateOnly {
		return nil, rej
	}
	if m == nil { // A failback creates its mirror only once every topic has passed.
		m = new(metadata.NewMirror(req.Origin.Mirror, event.MirrorDefinition{State: metadata.MirrorRunning}))
	}
	t := im.Topic(req.Topic)
	if rej := cmp.Or(checkOrigin(&req.Origin), checkFailBack(im, m, t, req)); rej != nil {
		return nil, rej
	}

	origin := req.Origin
	origin.MirrorID = m.ID
	records := []metadata.Record{&metadata.OriginRecord{Topic: t.ID, Origin: origin}, reviseMirror(im, m, m.State)}
	minISR := im.MinISR()
	for p := range t.Partitions() {
		truncation := req.Partitions[p.Number]
		if rej := checkTruncation(t, p, truncation); rej != nil {
			return nil, rej
		}
		change := newPartitionChange(minISR, t, p)
		change.setUncleanLeader(p.Leader)
		change.bumpLeaderEpoch = true
		record := change.buildRecord()
		record.Truncation = truncation
		records = append(records, record)
		if mustRestartTier(p, truncation) { // The leader activates tiering again, at the start of its empty log.
			records = append(records, &metadata.TierRecord{
				TP: t.TP(p.Number), State: event.TierState{Version: p.Tier.Version + 1},
			})
		}
	}
	return records, nil
}

// checkFailBack validates a failback of t, which may be nil, except for its partitions.
func checkFailBack(im *metadata.Image, m *metadata.Mirror, t *metadata.Topic, req *event.FailBack) *rejection {
	const code, changed = event.CodePolicyViolation, event.CodeInvalidUpdateVersion
	switch known := m.Status.SourceCluster; {
	case !isRunningOrPaused(m.State):
		return reject(code, "Mirror %q is %s, but a failback needs one that is running or paused.", m.Name, m.State)
	case known != "" && known != req.Origin.SourceCluster():
		return reject(code, "Mirror %q copies from cluster %s, not %.100s: choose another mirror.",
			m.Name, known, req.Origin.SourceCluster())
	case t == nil:
		return reject(changed, "Topic %s has been deleted: plan the failback again.", metadata.IDString(req.Topic))
	case int(t.Count()) != len(req.Partitions):
		return reject(changed, "Topic %q has %d partitions, not %d: plan the failback again.",
			t.Name, t.Count(), len(req.Partitions))
	case im.IsMirrored(t.Name):
		return reject(changed, "Topic %q is already written by a mirror: plan the failback again.", t.Name)
	case im.IsProtected(t.Name):
		return reject(code, "Topic %q has %s=true: set that to false first.", t.Name, metadata.DeletionProtection)
	case metadata.InternalTopic(t.Name) && t.Name != metadata.SchemasTopic:
		return reject(code, "Topic %q is internal, and cannot be mirrored.", t.Name)
	case slices.Contains(req.Origin.Clusters, im.ClusterID()):
		return reject(code, "Topic %q cannot be a copy of its own cluster.", t.Name)
	}
	return nil
}

// mustRestartTier reports whether p is copied again from offset 0, and all of its remote records have been deleted. Its
// tiered state then holds nothing but a log start offset, which the copy may be below.
func mustRestartTier(p *metadata.Partition, truncation event.Truncation) bool {
	return truncation.Offset == 0 && p.Tier.End > 0 && p.Tier.Start == p.Tier.End
}

func checkTruncation(t *metadata.Topic, p *metadata.Partition, truncation event.Truncation) *rejection {
	switch {
	case truncation.Offset < 0:
		return reject(event.CodeInvalidRequest, "%s-%d cannot be truncated to the negative offset %d.",
			t.Name, p.Number, truncation.Offset)
	case p.Leader == metadata.NoLeader || truncation.Epoch != p.LeaderEpoch+1:
		return reject(event.CodeInvalidUpdateVersion, "The leader of %s-%d has changed since it was examined: retry.",
			t.Name, p.Number)
	case p.IsReassigning():
		return reject(event.CodeReassignmentInProgress, "%s-%d is being reassigned: wait for that, or cancel it.",
			t.Name, p.Number)
	case p.Tier.End > 0 && p.Tier.End >= truncation.Offset && !mustRestartTier(p, truncation):
		return reject(event.CodePolicyViolation, "%s-%d is in remote storage up to offset %d, and cannot be "+
			"truncated to offset %d: delete the topic, so that the mirror copies it again.",
			t.Name, p.Number, p.Tier.End, truncation.Offset)
	}
	return nil
}
