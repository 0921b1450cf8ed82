package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/sim/fault"
)

var errStore = fmt.Errorf("the object store has failed a request: %w", objectstore.ErrUnavailable)

// store is the objectstore.Store of the backups, as one process uses it. If proc is nil, it neither waits nor fails.
type store struct {
	objects map[string][]byte
	proc    *proc
}

// request runs effect after a delay. A request that fails may yet have had its effect.
func (s store) request(ctx context.Context, effect func()) error {
	p := s.proc
	if p == nil {
		effect()
		return nil
	}
	p.step()
	if p.rand.OneIn(8) { // Each delay is an event of the run, so most requests have none.
		_ = retry.Sleep(ctx, fault.Pick[time.Duration](p.rand, 1, 1, 1, 10, 10, 100)*time.Millisecond) // See below.
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	fails := p.operator.hasFaults() && p.rand.Below(100) < p.operator.plan.Header.Operator.StoreErrors
	if !fails || p.rand.OneIn(2) {
		effect()
	}
	p.step()
	if fails {
		p.command.Disturbed = true
		return errStore
	}
	return nil
}

// Get implements objectstore.Store.
func (s store) Get(ctx context.Context, key string, offset int64, dst []byte) (n int, err error) {
	var data []byte
	if err := s.request(ctx, func() { data = s.objects[key] }); err != nil {
		return 0, err
	}
	if data == nil {
		return 0, objectstore.ErrNotFound
	}
	return copy(dst, data[min(offset, int64(len(data))):]), nil
}

// Put implements objectstore.Store.
func (s store) Put(ctx context.Context, key string, data []byte, options objectstore.PutOptions) error {
	return s.request(ctx, func() {
		if s.objects[key] == nil || !options.IfAbsent {
			s.objects[key] = append([]byte{}, data...)
			s.proc.command.Written = append(s.proc.command.Written, key)
		}
	})
}

// keys returns the keys with a prefix, in order.
func (s store) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool {
		return !strings.HasPrefix(key, prefix)
	})
}

// List implements objectstore.Store.
func (s store) List(ctx context.Context, prefix, after string, limit int) (found []event.ObjectInfo, err error) {
	err = s.request(ctx, func() {
		for _, key := range s.keys(prefix) {
			if key > after && (limit == 0 || len(found) < limit) {
				found = append(found, event.ObjectInfo{Key: key, Size: int64(len(s.objects[key]))})
			}
		}
	})
	return found, err
}

// Directories implements objectstore.Store.
func (s store) Directories(ctx context.Context, prefix string) (names []string, err error) {
	err = s.request(ctx, func() {
		for _, key := range s.keys(prefix) {
			if name, _, ok := strings.Cut(key[len(prefix):], "/"); ok && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	})
	return names, err
}

// Delete implements objectstore.Store.
func (s store) Delete(ctx context.Context, keys []string) error {
	return s.request(ctx, func() {
		for _, key := range keys {
			if s.objects[key] != nil {
				delete(s.objects, key)
				s.proc.command.Deleted = append(s.proc.command.Deleted, key)
			}
		}
	})
}
