package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// reportBackup writes a record even for an unchanged time, because the backup relies on the commit.
func reportBackup(im *metadata.Image, req *event.ReportBackup) ([]metadata.Record, *rejection) {
	status := metadata.BackupRecord(im.Backups())
	switch {
	case req.TimeMs < 0:
		return nil, reject(event.CodeInvalidRequest, "The time of a backup is %d ms: check the clock.", req.TimeMs)
	case req.Completed:
		status.CompletedMs = req.TimeMs
	default:
		status.AttemptedMs = req.TimeMs
	}
	return []metadata.Record{&status}, nil
}
