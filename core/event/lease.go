package event

// Lease marks a message whose memory its sender uses again after it has come back. With the zero value, the sender
// uses it only once.
type Lease struct {
	Request RequestID // on whose behalf the message is sent
	Ended   bool      // the message has come back, and no request may use it
}

// LeasedTo reports whether request t may use the message.
func (l *Lease) LeasedTo(t RequestID) bool {
	return !l.Ended && (l.Request == t || l.Request == RequestID{})
}

// Reset empties m and keeps its memory.
func (m *ShardWatch) Reset(l Lease) {
	*m = ShardWatch{Lease: l, Items: Emptied(m.Items), State: ShardState{Items: m.State.Items[:0]}}
}

// Capacity returns the number of partitions for which m has memory.
func (m *ShardWatch) Capacity() int { return max(cap(m.Items), cap(m.State.Items)) }

// Reset empties m and keeps its memory.
func (m *ShardRead) Reset(l Lease) {
	d := &m.Data
	*m = ShardRead{
		Lease: l, Items: Emptied(m.Items),
		Data: ShardData{Index: d.Index[:0], Results: Emptied(d.Results), Held: Emptied(d.Held)},
	}
}

// Capacity returns the number of partitions for which m has memory. It counts 16 buffers as one.
func (m *ShardRead) Capacity() int {
	return max(cap(m.Items), cap(m.Data.Results), cap(m.Data.Held)/16)
}

// Reset empties r and keeps the memory of its partitions. Held stays intact for those who have copied the slice.
func (r *FetchReply) Reset() {
	*r = FetchReply{Partitions: Emptied(r.Partitions), Named: Emptied(r.Named)}
}

// Emptied returns list without its elements, which it zeroes so that they keep nothing alive.
func Emptied[T any](list []T) []T {
	clear(list)
	return list[:0]
}
