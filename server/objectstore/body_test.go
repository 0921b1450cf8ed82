package objectstore

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// The times are virtual.
func TestBodyReader_SpreadsReadsUntilCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := bytes.Repeat([]byte("0123456789"), 10)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for _, c := range []struct {
			ctx          context.Context
			spread, want time.Duration
		}{
			{t.Context(), 0, 0},
			{t.Context(), time.Second, 990 * time.Millisecond}, // the first byte does not wait
			{cancelled, time.Second, 0},
		} {
			begun := time.Now()
			got, err := io.ReadAll(iotest.OneByteReader(newBodyReader(c.ctx, data, c.spread)))
			took := time.Since(begun).Round(time.Millisecond)
			if err != nil || !bytes.Equal(got, data) || took != c.want {
				t.Errorf("spread %s: got %q, %v after %s, want all bytes after %s", c.spread, got, err, took, c.want)
			}
		}
	})
}

func TestBodyReader_EndsWhenRevoked(t *testing.T) {
	r := newBodyReader(t.Context(), []byte("data"), 0)
	r.revoke()
	if got, _ := io.ReadAll(r); len(got) > 0 {
		t.Errorf("read %q from a buffer that the caller owns again", got)
	}
}
