package backup

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/server/objectstore"
)

func lockDirectory(t *testing.T) *lock {
	store, err := objectstore.Open(objectstore.Config{URL: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	l, err := (&Repository{Store: store}).lock(t.Context(), "create")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// The process that has removed a lock may have pruned the holder's objects.
func TestLock_StaysLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lockDirectory(t)
		defer l.release(t.Context())
		time.Sleep(2*lockValidity + time.Second)
		if err := l.confirm(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := l.repository.Store.Delete(t.Context(), []string{l.key}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * lockRenewal)
		if l.confirm(t.Context()) == nil {
			t.Error("the renewal has brought back a lock that was removed")
		}
	})
}

func TestLock_OtherContainerIsAlive(t *testing.T) {
	l := lockDirectory(t)
	defer l.release(t.Context())
	other := l.holder
	other.PID, other.Renewed = math.MaxInt32, time.Now()
	if !other.isDead(t.Context()) {
		t.Error("a process that does not exist holds a lock")
	}
	other.Namespace = "pid:[1]"
	if other.isDead(t.Context()) {
		t.Error("a process in another PID namespace counts as dead")
	}
}
