package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// An uploader holds at most uploads+1 objects in memory.
const (
	objectBytes = 16 << 20
	uploads     = 4
	// smallObjectBytes is the size from which an object gets a buffer of objectBytes.
	smallObjectBytes = 1 << 20
)

// uploader packs batches into data objects, and writes several at once. One goroutine may use it.
type uploader struct {
	ctx        context.Context
	repository *Repository
	prefix     string // of this run's objects
	rate       int64

	number  int
	current []byte
	free    chan []byte // has a buffer, which may be nil, for each upload that may start
	running *process.Group

	mu  sync.Mutex
	err error // of the first upload that failed
}

func newUploader(ctx context.Context, r *Repository, bytesPerSecond int64) *uploader {
	u := &uploader{
		ctx: ctx, repository: r, rate: bytesPerSecond, free: make(chan []byte, uploads),
		running: process.NewGroup(ctx),
		prefix:  dataPrefix + process.Now(ctx).UTC().Format(idLayout) + "-" + randomName(ctx, 10) + "/",
	}
	for range uploads {
		u.free <- nil
	}
	return u
}

func (u *uploader) key() string { return fmt.Sprintf("%s%08d", u.prefix, u.number) }

// add appends size bytes of batches to an object.
func (u *uploader) add(batches [][]byte, size int) (backup.Location, error) {
	if len(u.current)+size > objectBytes {
		u.send()
	}
	if err := u.failure(); err != nil {
		return backup.Location{}, err
	}
	if len(u.current)+size > smallObjectBytes {
		u.current = slices.Grow(u.current, max(objectBytes-len(u.current), 0))
	}
	at := backup.Location{Object: u.key(), At: int64(len(u.current))}
	for _, b := range batches {
		u.current = append(u.current, b...)
	}
	return at, nil
}

// send starts to upload the current object, unless it is empty.
func (u *uploader) send() {
	if len(u.current) == 0 {
		return
	}
	key, data, options := u.key(), u.current, objectstore.PutOptions{}
	if u.rate > 0 {
		options.Spread = min(time.Duration(len(data))*time.Second/time.Duration(u.rate), time.Second)
	}
	u.number++
	u.current = process.Wait(u.ctx, u.free)
	u.running.Go(func() {
		err := u.repository.transfer(u.ctx, func() error { return u.repository.Store.Put(u.ctx, key, data, options) })
		u.mu.Lock()
		u.err = cmp.Or(u.err, err)
		u.mu.Unlock()
		u.free <- data[:0]
	})
}

func (u *uploader) failure() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.err
}

// flush makes everything that has been added durable.
func (u *uploader) flush() error {
	u.send()
	u.running.Wait()
	return u.failure()
}

// throttle limits the bytes per second of all its users.
type throttle struct{ limiter *rate.Limiter }

// newThrottle returns a throttle that gives credit for 100 ms of idle time. A rate of 0 is no limit.
func newThrottle(bytesPerSecond int64) throttle {
	if bytesPerSecond <= 0 {
		return throttle{rate.NewLimiter(rate.Inf, math.MaxInt)}
	}
	return throttle{rate.NewLimiter(rate.Limit(bytesPerSecond), int(max(bytesPerSecond/10, 1)))}
}

// wait pauses for the time that size bytes take.
func (t throttle) wait(ctx context.Context, size int) error {
	// The limiter grants at most one burst at a time. WaitN would fail ahead of a deadline, with an error of its own.
	var delay time.Duration
	for burst := t.limiter.Burst(); size > 0; size -= burst {
		now := process.Now(ctx)
		delay = t.limiter.ReserveN(now, min(size, burst)).DelayFrom(now)
	}
	if delay == 0 {
		return ctx.Err()
	}
	return retry.Sleep(ctx, delay)
}
