package backup

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottle_PacesMoreThanABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for rate, want := range map[int64]time.Duration{0: 0, 1: 2049 * time.Second, 1000: 1950 * time.Millisecond} {
			began := time.Now()
			err := newThrottle(rate).wait(t.Context(), 2050)
			if got := time.Since(began).Round(time.Millisecond); err != nil || got != want {
				t.Errorf("%d bytes per second: waited %s with error %v, want %s", rate, got, err, want)
			}
		}
	})
}
