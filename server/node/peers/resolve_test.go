package peers

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestResolver_KeepsAddressesWhileNameServersHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		address, delay, failure := netip.MustParseAddr("10.0.0.1"), 5*time.Second, error(nil)
		p := &Peers{}
		p.resolver.lookup = func(ctx context.Context, _, _ string) ([]netip.Addr, error) {
			select {
			case <-time.After(delay):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			if failure != nil {
				return nil, failure
			}
			return []netip.Addr{address}, nil
		}
		check := func(when string, resolves, problem bool) {
			t.Helper()
			began := time.Now()
			got, err := p.resolver.resolve(t.Context(), "broker")
			if (err == nil) != resolves || (p.DNSProblem() != "") != problem || time.Since(began) > lookupWait {
				t.Errorf("%s: %v, %v after %s, problem %q", when, got, err, time.Since(began), p.DNSProblem())
			}
			time.Sleep(lookupTimeout)
			synctest.Wait()
		}
		check("during a slow first lookup", false, false)
		delay = time.Hour
		check("after that has finished", true, false)
		check("after a timeout", true, true)
		delay, failure = 0, &net.DNSError{IsNotFound: true}
		check("after the name is removed", false, false)
	})
}
