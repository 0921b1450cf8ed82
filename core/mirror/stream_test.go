package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestStream_FetchesLessAfterTimeouts(t *testing.T) {
	m := &Manager{cfg: Config{Memory: 4 * maxFetch}}
	s := newLink(m).openStream(0)
	fail := func(after event.Time) {
		sent := &sentFetch{size: s.fetchSize(), at: m.now}
		s.setBusy(nil, true)
		m.buffered += sent.size
		m.now += after
		s.onFetched(sent, nil, "no response")
	}
	expect := func(when string, want int64) {
		t.Helper()
		if got := s.fetchSize(); got != want {
			t.Errorf("after %s, a fetch asks for %d bytes, want %d", when, got, want)
		}
	}

	fail(event.Millisecond)
	expect("a refused connection", minFetch)
	fail(15 * event.Second)
	expect("one timeout", minFetch/4)
	for range 100 {
		fail(15 * event.Second)
	}
	expect("a long outage", 4<<10)
	for range 8 {
		s.adaptSize(&sentFetch{size: s.fetchSize(), at: m.now}, 0)
	}
	expect("the outage has ended", minFetch)
}
