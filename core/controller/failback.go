package controller

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// fenceTopic makes a topic read-only. Each partition begins a leader epoch, so a leader that responds in the
// current epoch of a fenced topic has appended nothing but markers in it.
func fenceTopic(im *metadata.Image, fence event.Fence) ([]metadata.Record, *rejection) {
	t := im.Topic(fence.Topic)
	if reason := metadata.BadTopicName(fence.Mirror); reason != "" {
		return nil, reject(event.CodeInvalidRequest, "Mirror names follow the rules for topics: %s.", reason)
	}
	if rej := checkCanFailBack(im, fence.Topic); rej != nil {
		return nil, rej
	}
	if p := t.Partition(0); p == nil || p.Leader == metadata.NoLeader || fence.Epoch != p.LeaderEpoch+1 {
		return nil, reject(event.CodeInvalidUpdateVersion, "The leader of %s-0 is changing: retry.", t.Name)
	}

	records := []metadata.Record{new(metadata.FenceRecord(fence))}
	minISR := im.MinISR()
	for p := range t.Partitions() {
		if p.Leader != metadata.NoLeader { // Otherwise its election begins the epoch.
			change := newPartitionChange(minISR, t, p)
			change.bumpLeaderEpoch = true
			records = append(records, change.buildRecord())
		}
	}
	return records, nil
}

// removeFences includes the topics in the trash, so that they are writable if they are undeleted.
func removeFences(im *metadata.Image, mirror string) (records []metadata.Record) {
	for t := range im.StoredTopics() {
		if t.IsFenced() && t.Fence().Mirror == mirror {
			records = append(records, &metadata.FenceRecord{Topic: t.ID})
		}
	}
	return records
}

// failBack truncates a fenced topic and makes it part of a mirror, in one batch.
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
	return append(records, &metadata.FenceRecord{Topic: t.ID}), nil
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
	}
	if rej := checkCanFailBack(im, req.Topic); rej != nil {
		return rej
	}
	switch fence := (event.Fence{Topic: t.ID, Mirror: m.Name, Epoch: req.FenceEpoch}); {
	case int(t.Count()) != len(req.Partitions):
		return reject(changed, "Topic %q has %d partitions, not %d: plan the failback again.",
			t.Name, t.Count(), len(req.Partitions))
	case slices.Contains(req.Origin.Clusters, im.ClusterID()):
		return reject(code, "Topic %q cannot be a copy of its own cluster.", t.Name)
	case t.Fence() != fence && !req.ValidateOnly:
		return reject(changed, "Topic %q has not been read-only since it was examined: plan the failback again.",
			t.Name)
	}
	return nil
}

// checkCanFailBack returns why no failback may fence or truncate a topic, or nil.
func checkCanFailBack(im *metadata.Image, id event.UUID) *rejection {
	const code, changed = event.CodePolicyViolation, event.CodeInvalidUpdateVersion
	switch t := im.Topic(id); {
	case t == nil:
		return reject(changed, "Topic %s has been deleted: plan the failback again.", metadata.IDString(id))
	case im.IsMirrored(t.Name):
		return reject(changed, "Topic %q is already written by a mirror: plan the failback again.", t.Name)
	case im.IsProtected(t.Name):
		return reject(code, "Topic %q has %s=true: set that to false first.", t.Name, metadata.DeletionProtection)
	case metadata.InternalTopic(t.Name) && t.Name != metadata.SchemasTopic:
		return reject(code, "Topic %q is internal, and cannot be mirrored.", t.Name)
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
