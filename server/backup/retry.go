package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

func (r *Repository) policy() retry.Policy {
	report := func(err error) { r.report(Progress{Retrying: err}) }
	return retry.Policy{For: r.RetryFor, Backoff: backoff, OnRetry: report}
}

// patient returns the store, with retries while it is unavailable.
func (r *Repository) patient() objectstore.Patient {
	return objectstore.Patient{Store: r.Store, Policy: r.policy()}
}

// transfer repeats an operation on a data object while it fails for a reason that may pass. That includes those that
// an operator must repair, such as a full disk.
func (r *Repository) transfer(ctx context.Context, operation func() error) error {
	return r.policy().Do(ctx, func(err error) bool { return !errors.Is(err, objectstore.ErrNotFound) }, operation)
}

// retry calls attempt, with a timeout, until it succeeds, fails for good, or has failed for r.RetryFor.
func (r *Repository) retry(ctx context.Context, c Cluster, attempt func(context.Context) error) error {
	err := r.policy().Do(ctx, mayPass, func() error {
		limited, cancel := process.WithTimeout(ctx, c.Timeout)
		defer cancel()
		return attempt(limited)
	})
	if err != nil && mayPass(err) && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", backup.ErrUnavailable, err)
	}
	return err
}

// mayPass reports whether the cluster may not repeat an error.
func mayPass(err error) bool {
	code, isCode := errors.AsType[*kerr.Error](err)
	return (!isCode || code.Retriable) && !errors.Is(err, access.ErrNoExport) &&
		!errors.Is(err, backup.ErrOtherCluster) && !errors.Is(err, admin.ErrNotHighwater)
}
