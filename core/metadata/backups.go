package metadata

import "github.com/highwater-log/highwater/core/event"

// Backups returns what backups have reported to the cluster.
func (im *Image) Backups() event.BackupStatus { return im.backup }

// IsRestoring reports whether a topic is read-only because a backup is being restored into it.
func (im *Image) IsRestoring(topic string) bool {
	o, role := im.Origin(topic)
	return role == event.Mirrored && im.IsRestore(o)
}

// IsRestore reports whether the mirror that o names is in the state MirrorRestoring.
func (im *Image) IsRestore(o event.Origin) bool {
	m, found := im.mirrors.get(o.Mirror)
	return found && m.ID == o.MirrorID && m.State == MirrorRestoring
}
