package shard

import "testing"

// A follower whose store takes only part of each response must not spend its rate on the rest.
func TestThrottles_FetchSizeFollowsTheStore(t *testing.T) {
	const size = 1 << 20
	th := throttles{follower: pacer{rate: size}}
	copyRounds := func(capacity int64) (fetched, appended int64) {
		for range 100 {
			n := th.fetchSize(size)
			th.onApplied(n, min(n, capacity))
			fetched += n
			appended += min(n, capacity)
		}
		return fetched, appended
	}
	if fetched, appended := copyRounds(32 << 10); fetched > 2*appended {
		t.Errorf("fetched %d bytes to append %d", fetched, appended)
	}
	copyRounds(size)
	if got := th.fetchSize(size); got != size {
		t.Errorf("the fetch size is %d once the store keeps up, want %d", got, size)
	}
}
