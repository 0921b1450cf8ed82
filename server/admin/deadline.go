package admin

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// withDeadline returns a client whose next request lets the broker wait until shortly before the deadline of ctx, so
// that the broker's response still arrives in time. Without a deadline, kadm's default of 15 s applies. A broker waits
// at most event.DefaultTimeout for the controller, whatever the request allows.
func withDeadline(ctx context.Context, cl *kgo.Client) *kadm.Client {
	adm := kadm.NewClient(cl)
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		left -= min(left/10, time.Second)
		adm.SetTimeoutMillis(int32(min(max(left.Milliseconds(), 1), math.MaxInt32)))
	}
	return adm
}
