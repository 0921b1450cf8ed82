package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// failBack truncates a topic and makes it part of mirror m, in one batch (ADR 0082). text is a metadata.Failback.
//
// Each leader becomes the only electable replica, as in an unclean election. The others join the ISR again once their
// logs match its log, so the replicas agree even if some cannot truncate theirs in place.
func failBack(im *metadata.Image, m *metadata.Mirror, name, text string) ([]metadata.Record, *rejection) {
	f, ok := metadata.ParseFailback(text)
	if !ok {
		return nil, reject(event.CodeInvalidConfig, "The failback of topic %.255q is malformed.", name)
	}
	t := im.TopicNamed(name)
	if rej := checkFailback(im, m, t, &f); rej != nil {
		return nil, rej
	}

	f.Origin.Mirror, f.Origin.MirrorID = m.Name, m.ID
	records := []metadata.Record{
		&metadata.ConfigRecord{
			Type: event.ResourceTopic, Name: name, Key: metadata.OriginConfig, Value: f.Origin.String(),
		},
		&metadata.ConfigRecord{
			Type: event.ResourceMirror, Name: m.Name, Key: metadata.MirrorRevision, Value: nextRevision(im, m),
		},
	}
	minISR := im.MinISR()
	for p := range t.Partitions() {
		truncation := f.Partitions[p.Number]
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

// checkFailback validates a failback of t, which may be nil, except for its partitions.
func checkFailback(im *metadata.Image, m *metadata.Mirror, t *metadata.Topic, f *metadata.Failback) *rejection {
	const code = event.CodePolicyViolation
	switch {
	case m.State != metadata.MirrorRunning && m.State != metadata.MirrorPaused:
		return reject(code, "A failback needs a mirror that is running or paused.")
	case t == nil || t.ID != f.Topic || int(t.Count()) != len(f.Partitions):
		return reject(event.CodeInvalidUpdateVersion, "The topic has changed since it was examined: retry.")
	case im.IsMirrored(t.Name):
		return reject(code, "Topic %q is already written by a mirror.", t.Name)
	case im.IsProtected(t.Name):
		return reject(code, "Topic %q has %s=true: set that to false first.", t.Name, metadata.DeletionProtection)
	case metadata.InternalTopic(t.Name) && t.Name != metadata.SchemasTopic:
		return reject(code, "Topic %q is internal, and cannot be mirrored.", t.Name)
	case slices.Contains(f.Origin.Clusters, im.ClusterID()):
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
