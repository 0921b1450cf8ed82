package lifecycle

import (
	"testing"

	"github.com/highwater-log/highwater/core/invariant"
)

func TestLifecycle_StatesFollowEachOther(t *testing.T) {
	l := New(Identity{Node: 1})
	for _, s := range []State{Recovering, Registering, Running, Stopping} {
		l.TransitionTo(s)
		if l.State() != s {
			t.Errorf("got %s, want %s", l.State(), s)
		}
	}
	l.Stop()
	l.Stop()
	if l.State() != Stopped {
		t.Errorf("%+v", l)
	}
}

func TestLifecycle_MayStopFromAnywhere(t *testing.T) {
	for _, upTo := range []State{Starting, Recovering, Registering, Running} {
		l := New(Identity{})
		for s := Recovering; s <= upTo; s++ {
			l.TransitionTo(s)
		}
		l.TransitionTo(Stopping)
	}
}

func TestLifecycle_NoStateIsSkippedOrEnteredAgain(t *testing.T) {
	for _, bad := range []State{Starting, Registering, Running} {
		func() {
			defer func() {
				if _, broken := recover().(invariant.Violation); !broken {
					t.Errorf("transition from starting to %s did not violate Y-1", bad)
				}
			}()
			New(Identity{}).TransitionTo(bad)
		}()
	}
}
