package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

// A broker of the source has currentAttempts, currentPause apart, to fetch the metadata that was committed before.
const (
	currentAttempts = 5
	currentPause    = 100 * time.Millisecond
)

// checkCurrent returns an error if node, to which broker sends, lacks committed metadata. A broker that is cut off from
// the controller keeps serving old users, ACLs and quotas, which would bring back those that were deleted. A source
// that does not show its metadata quorum to the mirror's user, or does not list node there, is taken to be current.
func checkCurrent(ctx context.Context, broker kmsg.Requestor, node int32) error {
	// A broker lists nothing for a client that does not name its software (KIP-511).
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "highwater-mirror", "1"
	versions, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return kmsg.Key(k.ApiKey) == kmsg.DescribeQuorum
	}) {
		return nil
	}
	committed, attempts := int64(-1), 0
	return retry.Do(ctx, retry.Every(currentPause), func() (bool, error) {
		attempts++
		q, err := admin.DescribeQuorum(ctx, broker)
		switch {
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return false, nil
		case err != nil:
			return false, err
		case q.Leader < 0:
			return false, fmt.Errorf("it reaches no controller: %s", q.Error)
		case committed < 0:
			committed = q.HighWatermark
		}
		// A node with a new data directory is listed twice.
		listed, end := false, int64(-1)
		for _, m := range q.Members {
			if m.Node == node {
				listed, end = true, max(end, m.End)
			}
		}
		if listed && end < committed {
			return attempts < currentAttempts, fmt.Errorf("it has %d of %d metadata records", max(end, 0), committed)
		}
		return false, nil
	})
}
