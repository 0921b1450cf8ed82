package objectstore

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Opening a FIFO blocks like a file on a hung mount.
func TestDirectory_HungOperationHasDeadline(t *testing.T) {
	d := &directory{root: t.TempDir(), deadlines: deadlines{timeout: 20 * time.Millisecond}}
	if err := errors.Join(syscall.Mkfifo(d.path("hung"), 0o600), os.WriteFile(d.path("ok"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"hung", "ok"} {
		if _, err := d.Get(t.Context(), key, 0, nil); err == nil || !strings.Contains(err.Error(), "no response") {
			t.Fatalf("get %s: %v, want no response", key, err)
		}
		d.deadlines.timeout = time.Hour
	}
	if err := d.Put(t.Context(), "other", []byte("x"), PutOptions{}); err != nil {
		t.Fatalf("put during a hung get: %v", err)
	}
	release := func() {
		if err := os.WriteFile(d.path("hung"), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	release()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := d.Get(t.Context(), "ok", 0, nil); err == nil {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("get after the hang: %v", err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := d.Get(ctx, "hung", 0, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("get with a canceled context: %v", err)
	}
	release()
}

func TestDirectory_AbandonedOperationLeavesBuffersAlone(t *testing.T) {
	d := &directory{root: t.TempDir()}
	body := newBodyReader(t.Context(), []byte("data"), 0)
	body.revoke()
	if err := d.put("key", body, 4, false); err == nil {
		t.Error("a revoked body was stored")
	}
	if _, err := os.Stat(d.path("key")); err == nil {
		t.Error("a truncated object exists")
	}
	dst := []byte("old")
	w := &bodyWriter{rest: dst}
	w.revoke()
	if _, err := w.Write([]byte("new")); err == nil || string(dst) != "old" {
		t.Errorf("a revoked buffer holds %q after a write that returned %v", dst, err)
	}
}
