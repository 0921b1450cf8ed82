package sasl

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestPlain_DoesNotWaitBehindTheBacklogOfAnotherHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, busyHost := newAuthenticator(t), netip.MustParseAddr("192.0.2.2")
		a.hashing = newHashQueue(2)
		ctx, cancel := context.WithCancel(t.Context())
		var backlog sync.WaitGroup
		for range 100 {
			backlog.Go(func() {
				a.hashing.run(ctx, busyHost, func() error {
					time.Sleep(time.Second)
					return nil
				})
			})
		}
		synctest.Wait()

		begun := time.Now()
		must(login(t, a.NewSession(clientHost), plain.Auth{User: "alice", Pass: password}.AsMechanism()))
		if waited := time.Since(begun); waited != time.Second {
			t.Errorf("the login waited for %s, want the 1s of the hashes in progress", waited)
		}
		cancel()
		backlog.Wait()
		if len(a.hashing.hosts) != 0 || len(a.hashing.cores) != 0 {
			t.Errorf("%d hosts and %d cores are still in use", len(a.hashing.hosts), len(a.hashing.cores))
		}
	})
}
