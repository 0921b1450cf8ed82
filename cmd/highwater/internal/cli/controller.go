package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// quorumTimeout limits the request for the active controller. A broker without one responds after 3 s.
const quorumTimeout = 5 * time.Second

var controllerRemedy = finding.NoController.Remedy + " List them with: highwater cluster quorum"

// waitGrace is how long after the end of --wait a command may still complete its error.
const waitGrace = 250 * time.Millisecond

// commandWait is the --wait of a command.
type commandWait struct {
	ctx    context.Context // ends waitGrace after the wait
	cancel context.CancelFunc
	timer  *time.Timer // starts the search for the cause of a timeout
	cause  chan string // receives the result of that search
}

// BeginWait declares that the command of ctx ends within wait. No time is left then to find the cause of a timeout, so
// that search runs during the last seconds of the wait. A command calls it at most once.
func BeginWait(ctx context.Context, wait time.Duration) {
	ds, w := denialsOf(ctx), &commandWait{cause: make(chan string, 1)}
	w.ctx, w.cancel = context.WithDeadline(ctx, time.Now().Add(wait).Add(waitGrace))
	// The search needs a broker that has responded to the command.
	w.timer = time.AfterFunc(max(wait-quorumTimeout, probeWait), func() { w.cause <- ds.findTimeoutCause(w.ctx) })
	ds.wait = w
}

// explainTimeout adds the cause and the remedy to a timeout if the cluster has no active controller. A broker holds a
// request that changes metadata until there is one, so the timeout itself does not show that.
func (ds *denials) explainTimeout(ctx context.Context, err error) error {
	isSearching := ds.wait != nil && !ds.wait.timer.Stop()
	var cause string
	switch {
	case errors.Is(err, admin.ErrNoController):
		cause = controllerRemedy
	case !isTimeout(err):
	case isSearching:
		cause = <-ds.wait.cause
	default:
		cause = ds.findTimeoutCause(ctx)
	}
	if cause == "" {
		return err
	}
	return fmt.Errorf("%w\n%s", err, cause)
}

// findTimeoutCause asks a broker that has responded before for the active controller. It returns the lines to add to a
// timeout, or "".
func (ds *denials) findTimeoutCause(ctx context.Context) string {
	d, address := ds.broker()
	if d == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	cl, invalid := d.clientFor(ctx, address)
	if invalid != nil {
		return ""
	}
	defer cl.Close()
	hung := time.AfterFunc(probeWait, cancel) // The broker itself may be what has timed out.
	silent := cl.Ping(ctx)
	hung.Stop()
	if silent != nil {
		return ""
	}

	switch q, failure := admin.DescribeQuorum(ctx, cl.SeedBrokers()[0]); {
	case isDenial(failure):
		return "A change of metadata also times out if the cluster has no active controller. " +
			"A user with DESCRIBE on the cluster can check that with: highwater cluster quorum"
	case failure == nil && q.Leader < 0:
		return fmt.Sprintf("The broker at %s has no active controller: %s.\n%s",
			address, finding.NoController.Meaning, controllerRemedy)
	}
	return ""
}

// isTimeout reports whether a command has failed because it or a broker has given up waiting.
func isTimeout(err error) bool {
	if coded, ok := errors.AsType[*CodedError](err); ok {
		return coded.Code == ExitTimeout
	}
	// The results for single partitions are text.
	return errors.Is(err, context.DeadlineExceeded) ||
		err != nil && strings.Contains(err.Error(), kerr.RequestTimedOut.Message)
}
