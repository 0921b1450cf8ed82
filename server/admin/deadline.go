package admin

import (
	"context"
	"math"
	"time"

	"github.com/highwater-log/highwater/server/admin/process"
)

// TimeoutMillis returns the timeout of a request that lets the broker wait until shortly before the deadline of ctx, so
// that the broker's response still arrives in time. Without a deadline, it is 15 s. A broker waits at most
// event.DefaultTimeout for the controller, whatever the request allows.
func TimeoutMillis(ctx context.Context) int32 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 15_000
	}
	left := deadline.Sub(process.Now(ctx))
	left -= min(left/10, time.Second)
	return int32(min(max(left.Milliseconds(), 1), math.MaxInt32))
}
