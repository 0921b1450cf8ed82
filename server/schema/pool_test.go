package schema

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/fair"
)

func threeQuarters() fair.Share { return 75 }

// poolUsers records the order in which a Pool admits work.
type poolUsers struct {
	*Pool
	admitted chan string
}

func (u poolUsers) ask(ctx context.Context, principal string, n int64) {
	go func() {
		if u.Acquire(ctx, principal, n) == nil {
			u.admitted <- principal
		}
	}()
	synctest.Wait()
}

func (u poolUsers) expect(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	var got []string
	for len(u.admitted) > 0 {
		got = append(got, <-u.admitted)
	}
	slices.Sort(got)
	if strings.Join(got, "") != want {
		t.Errorf("admitted %q, want %q", got, want)
	}
}

func TestPool_LeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan fair.Shortage, 1)
		u := poolUsers{NewPool(100, threeQuarters, func(s fair.Shortage) { reports <- s }), make(chan string, 9)}
		for range 4 {
			u.ask(t.Context(), "a", 25)
		}
		u.ask(t.Context(), "b", 15)
		u.expect(t, "aaab")
		time.Sleep(longWait)
		if s := <-reports; s.Principal != "a" || s.Held != 75 || s.Used != 90 {
			t.Errorf("reported %+v", s)
		}
		u.Release("b", 15)
		u.expect(t, "")
		u.Release("a", 25)
		u.expect(t, "a")
	})
}

func TestPool_PrincipalsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := poolUsers{NewPool(1, nil, nil), make(chan string, 9)}
		for _, principal := range "aaaab" {
			u.ask(t.Context(), string(principal), 1)
		}
		for _, principal := range "aabaa" {
			u.expect(t, string(principal))
			u.Release(string(principal), 1)
		}
	})
}

func TestPool_LargeWorkKeepsItsTurnUntilCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := poolUsers{NewPool(100, threeQuarters, nil), make(chan string, 9)}
		ctx, cancel := context.WithCancel(t.Context())
		u.ask(t.Context(), "a", 10)
		u.ask(ctx, "b", 75)
		u.ask(t.Context(), "a", 10)
		u.expect(t, "a")
		cancel()
		u.expect(t, "a")
		u.Release("a", 20)
		if u.held.Used() != 0 || len(u.queues)+len(u.turns) > 0 {
			t.Errorf("%d units and the queues %v remain", u.held.Used(), u.turns)
		}
	})
}

func TestWorkspace_OnePrincipalCannotTakeAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWorkspace(smallWorkspace, threeQuarters, nil)
		a, most := w.For("a"), w.memory.Most("a")
		if err := a.with(t.Context(), most+1, nil); !errors.Is(err, ErrMemory) {
			t.Errorf("got %v for more than the share", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = a.with(ctx, most, func() error { // it cannot fail
			_, otherErr := w.For("b").Compile(ctx, ordinarySchemas(100)[0], nil)
			_, ownErr := a.Compile(ctx, ordinarySchemas(100)[0], nil)
			if otherErr != nil || !errors.Is(ownErr, context.DeadlineExceeded) {
				t.Errorf("got %v for another principal, and %v for the same one", otherErr, ownErr)
			}
			return nil
		})
		// An expensive validation reserves all that it may.
		s := mustCompile(t, JSON, `{"items":{"type":"integer"}}`)
		p := Payload{Data: []byte("[" + repeat(12_000, "0", ",") + "]")}
		expect(t, "expensive", a.Validate(t.Context(), s, p), "")
	})
}
