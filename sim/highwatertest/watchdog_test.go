package highwatertest

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

func TestWatchdog_NamesTheBlockedGoroutine(t *testing.T) {
	var mu sync.Mutex
	var err error
	started := make(chan *watchdog, 1)
	mu.Lock()
	go func() {
		defer mu.Unlock()
		w := <-started
		for i := 0; i < 10_000 && err == nil; i++ {
			runtime.Gosched()
			err = w.check()
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		w := &watchdog{bubble: New(t, Config{Brokers: 1}).watchdog.bubble}
		if stacks := w.blockers(); stacks != nil {
			t.Errorf("a running bubble is blocked by %s", stacks)
		}
		started <- w
		mu.Lock()
	})
	if err == nil || !strings.Contains(err.Error(), "[sync.Mutex.Lock") || strings.Contains(err.Error(), "(durable)") {
		t.Errorf("got %v, want only the goroutine that waits for the mutex", err)
	}
}
