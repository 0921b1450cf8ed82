package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// readOwner returns the ID of the cluster whose backups the location has, or "" if none can be read.
func (r *Repository) readOwner(ctx context.Context, ids []string) (string, error) {
	for _, id := range slices.Backward(ids) {
		if s, err := r.readSummary(ctx, id); !errors.Is(err, ErrDamaged) {
			return s.Cluster, err
		}
	}
	return "", nil
}

// confirmCluster returns an error unless the broker behind to belongs to the cluster that is being backed up.
func (c *creation) confirmCluster(ctx context.Context, to kmsg.Requestor) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return err
	}
	if resp.ClusterID == nil || *resp.ClusterID == "" {
		return errors.New("the broker has not joined a cluster yet")
	}
	return c.manifest.Snapshot.CheckCluster(*resp.ClusterID)
}
