package objectstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/retry"
)

// Patient is a Store for commands, which repeats each operation while another Store is unavailable. Other errors, such
// as a wrong URL, end it at once. A broker does not need it, because core/log/tier repeats what has failed.
type Patient struct {
	Store  Store
	Policy retry.Policy
}

// String names the store in messages.
func (p Patient) String() string { return fmt.Sprint(p.Store) }

// Repeat calls operation, which uses p.Store, as the other methods do.
func (p Patient) Repeat(ctx context.Context, operation func() error) error {
	return p.Policy.Do(ctx, func(err error) bool { return errors.Is(err, ErrUnavailable) }, operation)
}

func repeatFor[T any](ctx context.Context, p Patient, operation func() (T, error)) (result T, err error) {
	err = p.Repeat(ctx, func() error {
		result, err = operation()
		return err
	})
	return result, err
}

// Get implements Store.
func (p Patient) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	return repeatFor(ctx, p, func() (int, error) { return p.Store.Get(ctx, key, offset, dst) })
}

// Put implements Store.
func (p Patient) Put(ctx context.Context, key string, data []byte, options PutOptions) error {
	return p.Repeat(ctx, func() error { return p.Store.Put(ctx, key, data, options) })
}

// List implements Store.
func (p Patient) List(ctx context.Context, prefix, after string, limit int) ([]event.ObjectInfo, error) {
	return repeatFor(ctx, p, func() ([]event.ObjectInfo, error) { return p.Store.List(ctx, prefix, after, limit) })
}

// Directories implements Store.
func (p Patient) Directories(ctx context.Context, prefix string) ([]string, error) {
	return repeatFor(ctx, p, func() ([]string, error) { return p.Store.Directories(ctx, prefix) })
}

// Delete implements Store.
func (p Patient) Delete(ctx context.Context, keys []string) error {
	return p.Repeat(ctx, func() error { return p.Store.Delete(ctx, keys) })
}
