package console

import (
	"slices"
	"strconv"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// describeBackups returns what backups have reported to the cluster. It does not list them: only the backup command
// has the location and the credentials of their store, and a caller must not choose what a broker reads.
func (c *console) describeBackups(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its backups"); err != nil {
		return nil, err
	}
	var backups struct {
		// Times are in Unix milliseconds, and 0 for never. Ages must not depend on the browser's clock.
		Now       int64 `json:"now"`
		Completed int64 `json:"completed"`
		Attempted int64 `json:"attempted"`
		// Restoring names the mirrors of unfinished restores, if the caller may see mirrors.
		Restoring []string `json:"restoring"`
	}
	backups.Now = time.Now().UnixMilli()
	if im := c.Broker.Image(); im != nil {
		backups.Completed = im.LastBackupMs()
		attempt := im.Override(event.ResourceBackup, metadata.BackupResource, metadata.BackupAttempt)
		backups.Attempted, _ = strconv.ParseInt(attempt, 10, 64) // the controller has validated it
		if r.Allowed(event.ACLCluster, event.ACLClusterName, event.ACLDescribeConfigs) {
			backups.Restoring = slices.DeleteFunc(im.Configured(event.ResourceMirror), func(name string) bool {
				return im.Override(event.ResourceMirror, name, metadata.MirrorState) != metadata.MirrorRestoring
			})
		}
	}
	return backups, nil
}
