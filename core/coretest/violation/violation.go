// Package violation tests that invariants are checked.
package violation

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/invariant"
)

// Expect fails the test unless f violates the invariant with the given number, such as "S-2".
func Expect(t testing.TB, number string, f func()) {
	t.Helper()
	defer func() {
		t.Helper()
		got := recover()
		if v, _ := got.(invariant.Violation); !strings.HasPrefix(v.Text, number+":") {
			t.Errorf("got %v, want a violation of %s", got, number)
		}
	}()
	f()
}
