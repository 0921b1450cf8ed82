package metadata

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
)

// BackupResource is the name of the only resource of type event.ResourceBackup.
const BackupResource = "cluster"

// Configs of BackupResource. Their values are Unix milliseconds.
const (
	// BackupAttempt is written while a backup is in progress. The broker that acknowledges the write has current
	// metadata.
	BackupAttempt = "backup.attempt.ms"
	// BackupCompleted is the time of the cut of the last complete backup.
	BackupCompleted = "backup.completed.ms"
)

// LastBackupMs returns the value of BackupCompleted, or 0 if no backup has been completed.
func (im *Image) LastBackupMs() int64 {
	text, _ := valueOf(im.Configs(event.ResourceBackup, BackupResource), BackupCompleted)
	ms, _ := strconv.ParseInt(text, 10, 64) // the controller has validated it
	return ms
}

// IsRestoring reports whether a topic is read-only because a backup is being restored into it.
func (im *Image) IsRestoring(topic string) bool {
	o, role := im.Origin(topic)
	return role == event.Mirrored && im.IsRestore(o)
}

// IsRestore reports whether the mirror that o names is in the state MirrorRestoring.
func (im *Image) IsRestore(o Origin) bool {
	state, _ := valueOf(im.Configs(event.ResourceMirror, o.Mirror), MirrorState)
	return state == MirrorRestoring && im.IsActive(o)
}
