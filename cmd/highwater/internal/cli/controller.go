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

// explainTimeout adds the cause and the remedy to a timeout if the cluster has no active controller. A broker holds a
// request that changes metadata until there is one, so the timeout itself does not show that. d may be nil.
func explainTimeout(ctx context.Context, err error, d *Dialer, address string) error {
	if errors.Is(err, admin.ErrNoController) {
		return fmt.Errorf("%w\n%s", err, controllerRemedy)
	}
	if d == nil || !isTimeout(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	cl, invalid := d.clientFor(ctx, address)
	if invalid != nil {
		return err
	}
	defer cl.Close()
	hung := time.AfterFunc(probeWait, cancel) // The broker itself may be what has timed out.
	silent := cl.Ping(ctx)
	hung.Stop()
	if silent != nil {
		return err
	}

	switch q, failure := admin.DescribeQuorum(ctx, cl.SeedBrokers()[0]); {
	case isDenial(failure):
		return fmt.Errorf("%w\nA change of metadata also times out if the cluster has no active controller. "+
			"A user with DESCRIBE on the cluster can check that with: highwater cluster quorum", err)
	case failure == nil && q.Leader < 0:
		return fmt.Errorf("%w\nThe broker at %s has no active controller: %s.\n%s",
			err, address, finding.NoController.Meaning, controllerRemedy)
	}
	return err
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
