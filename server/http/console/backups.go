package console

import (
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
		backups.Completed, backups.Attempted = im.Backups().CompletedMs, im.Backups().AttemptedMs
		seesMirrors := r.Allowed(event.ACLCluster, event.ACLClusterName, event.ACLDescribeConfigs)
		for m := range im.Mirrors() {
			if seesMirrors && m.State == metadata.MirrorRestoring {
				backups.Restoring = append(backups.Restoring, m.Name)
			}
		}
	}
	return backups, nil
}
