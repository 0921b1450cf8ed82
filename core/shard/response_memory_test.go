package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

func TestResponseMemory_CountsEachBufferOnce(t *testing.T) {
	l := responseMemory{limit: 100}
	a, b := event.NewBuffer(make([]byte, 60), event.Shard0), event.NewBuffer(make([]byte, 30), event.Shard0)
	l.pin([]*event.Buffer{a, b, a})
	l.pin([]*event.Buffer{a})
	l.reserved = 5
	if l.pinned != 90 || l.available(50) != 5 || l.available(3) != 3 {
		t.Errorf("got %d bytes pinned and %d available, want 90 and 5", l.pinned, l.available(50))
	}
	l.pin([]*event.Buffer{event.NewBuffer(make([]byte, 40), event.Shard0)}) // a first batch may exceed the limit
	if l.available(50) != 0 {
		t.Errorf("over the limit: got %d bytes available, want 0", l.available(50))
	}
	l.unpin([]*event.Buffer{a, b, a})
	if l.pinned != 100 {
		t.Errorf("one reference left: got %d bytes pinned, want 100", l.pinned)
	}
	l.unpin([]*event.Buffer{a})
	if l.pinned != 40 {
		t.Errorf("got %d bytes pinned, want 40", l.pinned)
	}
	defer func() {
		if _, broken := recover().(invariant.Violation); !broken {
			t.Error("unpinning an unreferenced buffer did not violate an invariant")
		}
	}()
	l.unpin([]*event.Buffer{a})
}
