package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// The holder of a lock renews it every lockRenewal, and relies on it for lockValidity. Others ignore it after
// lockExpiry. The difference allows for clocks that disagree.
const (
	lockRenewal  = 10 * time.Second
	lockValidity = time.Minute
	lockExpiry   = 3 * time.Minute
	lockAttempts = 3
	// lockRelease limits the attempts to delete the lock, for which even an interrupted command waits.
	lockRelease = 10 * time.Second
	lockSuffix  = ".json"
)

// ErrLocked is wrapped by the error for a repository that another process is changing.
var ErrLocked = errors.New("the location is locked")

// lockHolder is the content of a lock object.
type lockHolder struct {
	Operation string `json:"operation"`
	process.Identity
	Renewed time.Time `json:"renewed"`
}

// lock excludes other changes to a repository. Each contender writes an object of its own and then lists them all, so
// the store needs no conditional writes.
type lock struct {
	repository *Repository
	key        string
	holder     lockHolder
	renewed    atomic.Int64 // Unix nanoseconds
	stop       func()
}

// lock acquires the lock of r for an operation. The caller must release it.
func (r *Repository) lock(ctx context.Context, operation string) (*lock, error) {
	l := &lock{
		repository: r, key: lockPrefix + randomName(ctx, 26) + lockSuffix, stop: func() {},
		holder: lockHolder{Operation: operation, Identity: process.Self(ctx)},
	}
	for attempt := 1; ; attempt++ {
		err := r.patient().Repeat(ctx, func() error {
			l.renewed.Store(process.Now(ctx).UnixNano())
			return l.write(ctx)
		})
		if err == nil {
			err = l.checkAlone(ctx)
		}
		if err == nil {
			l.keepRenewing(ctx)
			return l, nil
		}
		l.release(ctx)
		// Two contenders may have seen each other.
		pause := time.Duration(process.Random(ctx, 1)[0]) * time.Millisecond
		if !errors.Is(err, ErrLocked) || attempt == lockAttempts || retry.Sleep(ctx, pause) != nil {
			return nil, err
		}
	}
}

func (l *lock) write(ctx context.Context) error {
	holder := l.holder
	holder.Renewed = process.Now(ctx)
	data, err := json.Marshal(holder)
	if err != nil {
		return err
	}
	return l.repository.Store.Put(ctx, l.key, data, objectstore.PutOptions{})
}

// checkAlone returns an error if another live process has a lock object. It removes those of the dead.
func (l *lock) checkAlone(ctx context.Context) error {
	objects, err := l.repository.patient().List(ctx, lockPrefix, "", 0)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if o.Key == l.key || !ownKey.MatchString(o.Key) || !strings.HasSuffix(o.Key, lockSuffix) {
			continue
		}
		var other lockHolder
		data := make([]byte, maxSummary)
		n, err := l.repository.patient().Get(ctx, o.Key, 0, data)
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			continue
		case err != nil:
			return err
		case json.Unmarshal(data[:n], &other) != nil:
			return fmt.Errorf("%w by the unreadable object %s: delete it if no backup or prune is running",
				ErrLocked, o.Key)
		case !other.isDead(ctx):
			return fmt.Errorf("%w by highwater backup %s on %s (process %d): wait for it to end; if it has died, its "+
				"lock %s expires at %s", ErrLocked, other.Operation, other.Host, other.PID, o.Key,
				other.Renewed.Add(lockExpiry).Format(time.RFC3339))
		}
		if err := l.repository.patient().Delete(ctx, []string{o.Key}); err != nil {
			return err
		}
	}
	return nil
}

func (h *lockHolder) isDead(ctx context.Context) bool {
	return process.Since(ctx, h.Renewed) > lockExpiry || process.HasExited(ctx, h.Identity)
}

func (l *lock) keepRenewing(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	l.stop = func() {
		cancel()
		process.Wait(ctx, stopped)
	}
	process.Go(ctx, func() {
		defer close(stopped)
		for retry.Sleep(ctx, lockRenewal) == nil {
			began := process.Now(ctx)
			// A lock that another process has removed must stay lost, because that process may have pruned.
			if l.whileHeld(ctx, func() error { return l.write(ctx) }) == nil && l.isValid(ctx) {
				l.renewed.Store(began.UnixNano())
			}
		}
	})
}

// isValid uses the wall clock, which also runs while the machine is suspended.
func (l *lock) isValid(ctx context.Context) bool {
	return process.Since(ctx, time.Unix(0, l.renewed.Load())) < lockValidity
}

// whileHeld runs an operation that relies on the lock, and repeats it while the store is unavailable. It confirms the
// lock before each attempt.
func (l *lock) whileHeld(ctx context.Context, operation func() error) error {
	return l.repository.patient().Repeat(ctx, func() error {
		if err := l.confirm(ctx); err != nil {
			return err
		}
		return operation()
	})
}

// confirm returns an error unless the lock is still held.
func (l *lock) confirm(ctx context.Context) error {
	if !l.isValid(ctx) {
		return fmt.Errorf("the lock %s could not be renewed for %s, and may have expired: repeat the command",
			l.key, lockValidity)
	}
	_, err := l.repository.Store.Get(ctx, l.key, 0, make([]byte, 1))
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("another process has removed the lock %s: repeat the command", l.key)
	}
	return err
}

func (l *lock) release(ctx context.Context) {
	l.stop()
	ctx, cancel := process.WithTimeout(context.WithoutCancel(ctx), lockRelease)
	defer cancel()
	_ = l.repository.patient().Delete(ctx, []string{l.key}) // otherwise it expires
}
