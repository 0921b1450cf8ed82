package replication

import "github.com/highwater-log/highwater/core/event"

// link limits the size of a fetcher's responses on a slow network. A follower drops the records that its store cannot
// take at once, and fetches them again. That is cheap on a fast network. On a slow one, every response would carry the
// whole backlog, and the time to catch up would grow with its square.
type link struct {
	sentAt event.Time // time of the last request
	window window
}

// slowResponse is the response time from which a network counts as slow. The leader's wait explains at most half of it.
const slowResponse = 2 * fetchMaxWait

// onRequest records that a request is being sent, and lowers its size to the window.
func (l *link) onRequest(now event.Time, size int64) int64 {
	l.sentAt = now
	return l.window.limit(size)
}

// onResponse shrinks the window after a slow response that was mostly dropped, and grows it after one that was
// appended in full.
func (l *link) onResponse(now event.Time, received, appended int64) {
	wasteful := now-l.sentAt >= slowResponse && appended < received/2
	if wasteful || appended >= received {
		l.window.adapt(received, appended)
	}
}

// responseBytes returns the size of all records in m.
func responseBytes(m *event.ReplicaFetched) (n int64) {
	for i := range m.Partitions {
		n += recordBytes(&m.Partitions[i])
	}
	return n
}
