package metrics

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestPrincipals_IdleOnesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Principals
		connected, _ := p.Attach("User:connected")
		for i := range maxPrincipals {
			p.Of(fmt.Sprint("User:", i))
		}
		if p.Of("User:new") != &p.other {
			t.Error("a new principal got its own series, want other while all were active recently")
		}
		time.Sleep(principalIdleTime)
		if p.Of("User:new") == &p.other || p.Of("User:connected") != connected {
			t.Error("want series for the new principal and the connected one, in place of the idle ones")
		}
	})
}
