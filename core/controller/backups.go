package controller

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// alterBackup stores what a backup reports (ADR 0081). It writes a record even for an unchanged value, because the
// backup relies on the commit.
func alterBackup(r *event.ConfigAlteration) ([]metadata.Record, *rejection) {
	switch {
	case r.Name != metadata.BackupResource || len(r.Ops) != 1:
		return nil, reject(event.CodeInvalidRequest, "A backup sets one config of the resource %q.",
			metadata.BackupResource)
	}
	op := r.Ops[0]
	ms, err := strconv.ParseInt(op.Value, 10, 64)
	known := op.Key == metadata.BackupAttempt || op.Key == metadata.BackupCompleted
	if !known || op.Op != event.ConfigSet || err != nil || ms < 0 {
		return nil, reject(event.CodeInvalidConfig, "A backup can only set %s or %s to a time in milliseconds.",
			metadata.BackupAttempt, metadata.BackupCompleted)
	}
	return []metadata.Record{
		&metadata.ConfigRecord{Type: r.Type, Name: r.Name, Key: op.Key, Value: strconv.FormatInt(ms, 10)},
	}, nil
}

// checkRestoring validates a mirror that is or was in the state metadata.MirrorRestoring. It has no source, and can
// only be promoted.
func checkRestoring(old, next *metadata.Mirror) *rejection {
	switch {
	case old.State != "" && old.State != metadata.MirrorRestoring:
		return reject(event.CodePolicyViolation, "Mirror %q has a source, and cannot restore a backup.", next.Name)
	case next.State != metadata.MirrorRestoring && next.State != metadata.MirrorPromoted:
		return reject(event.CodePolicyViolation, "%q is an unfinished restore. Repeat highwater backup restore to "+
			"finish it, or delete its topics and then the mirror.", next.Name)
	}
	return nil
}
