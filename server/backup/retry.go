package backup

import (
	"context"
	"errors"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/objectstore"
)

// repeat calls operation again after each error that passes a filter, for at most r.RetryFor.
func (r *Repository) repeat(ctx context.Context, filter func(error) bool, operation func() error) error {
	giveUp := process.Now(ctx).Add(r.RetryFor)
	return admin.Retry(ctx, backoff, func() (bool, error) {
		err := operation()
		again := err != nil && filter(err) && ctx.Err() == nil && process.Now(ctx).Before(giveUp)
		if again {
			r.report(Progress{Retrying: err})
		}
		return again, err
	})
}

// transfer repeats an operation on a data object while it fails for a reason that may pass. That includes those that
// an operator must repair, such as a full disk.
func (r *Repository) transfer(ctx context.Context, operation func() error) error {
	return r.repeat(ctx, func(err error) bool { return !errors.Is(err, objectstore.ErrNotFound) }, operation)
}

// request repeats an operation while the store is unavailable. Other errors, such as a wrong URL, end it at once.
func (r *Repository) request(ctx context.Context, operation func() error) error {
	return r.repeat(ctx, func(err error) bool { return errors.Is(err, objectstore.ErrUnavailable) }, operation)
}

// get is Store.Get with the retries of request.
func (r *Repository) get(ctx context.Context, key string, offset int64, dst []byte) (n int, err error) {
	err = r.request(ctx, func() error {
		n, err = r.Store.Get(ctx, key, offset, dst)
		return err
	})
	return n, err
}

// list is Store.List from the first key, with the retries of request.
func (r *Repository) list(ctx context.Context, prefix string, limit int) (objects []event.ObjectInfo, err error) {
	err = r.request(ctx, func() error {
		objects, err = r.Store.List(ctx, prefix, "", limit)
		return err
	})
	return objects, err
}

// remove is Store.Delete of one object, with the retries of request.
func (r *Repository) remove(ctx context.Context, key string) error {
	return r.request(ctx, func() error { return r.Store.Delete(ctx, []string{key}) })
}
