package objectstore

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"
)

// minPause is the shortest wait of a bodyReader. Shorter ones would cost more in wake-ups than they spread.
const minPause = 2 * time.Millisecond

// bodyReader reads a caller's buffer at an even rate, until it is revoked. net/http may still read a request's body
// after the request has failed.
type bodyReader struct {
	ctx    context.Context
	start  time.Time
	spread time.Duration // for the whole buffer

	mu     sync.Mutex
	reader *bytes.Reader
}

func newBodyReader(ctx context.Context, data []byte, spread time.Duration) *bodyReader {
	return &bodyReader{ctx: ctx, start: time.Now(), spread: spread, reader: bytes.NewReader(data)}
}

func (r *bodyReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	done := 1 - float64(r.reader.Len())/float64(max(r.reader.Size(), 1))
	n, err := r.reader.Read(p)
	r.mu.Unlock()
	if early := time.Duration(done*float64(r.spread)) - time.Since(r.start); n > 0 && early >= minPause {
		select {
		case <-time.After(early):
		case <-r.ctx.Done():
		}
	}
	return n, err
}

func (r *bodyReader) revoke() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reader.Reset(nil)
}

var errRevoked = errors.New("the caller has stopped waiting")

// bodyWriter fills a caller's buffer, until it is revoked.
type bodyWriter struct {
	mu   sync.Mutex
	rest []byte
}

func (w *bodyWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(p) > len(w.rest) {
		return 0, errRevoked
	}
	w.rest = w.rest[copy(w.rest, p):]
	return len(p), nil
}

func (w *bodyWriter) revoke() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = nil
}
