package producer

// WindowStart returns an offset below which no batch of a producer is needed to derive its state, even if the log is
// truncated to committed. known is false if the table has no state for the producer.
func (t *Table) WindowStart(id, committed int64) (offset int64, known bool) {
	i, known := t.index[id]
	if !known {
		return 0, false
	}
	if e := &t.entries[i]; e.n > 0 && e.window[e.n-1].end <= committed {
		return e.window[0].base, true
	}
	return 0, true
}

// NeedsMarker reports whether a producer's epochs may have to be derived from its marker at offset.
func (t *Table) NeedsMarker(id, offset int64) bool {
	i, known := t.index[id]
	return known && t.entries[i].txn.markerEnd == offset+1
}
