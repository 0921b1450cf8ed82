package timer

import "github.com/highwater-log/highwater/core/event"

// Heap is a min-heap of deadlines with unique keys. The zero value is empty.
type Heap struct {
	items []item
	index map[uint64]int // key -> index in items
}

type item struct {
	at  event.Time
	key uint64
}

func (a item) before(b item) bool { return a.at < b.at || a.at == b.at && a.key < b.key }

// Len returns the number of armed keys.
func (h *Heap) Len() int { return len(h.items) }

// Set sets or replaces the deadline of key. event.Never cancels it.
func (h *Heap) Set(key uint64, at event.Time) {
	if at == event.Never {
		h.Cancel(key)
		return
	}
	if h.index == nil {
		h.index = make(map[uint64]int)
	}
	i, ok := h.index[key]
	if !ok {
		i = len(h.items)
		h.items = append(h.items, item{})
	}
	h.put(i, item{at: at, key: key})
	h.down(h.up(i))
}

// Cancel disarms key and reports whether it was armed.
func (h *Heap) Cancel(key uint64) bool {
	i, ok := h.index[key]
	if !ok {
		return false
	}
	delete(h.index, key)
	last := len(h.items) - 1
	moved := h.items[last]
	h.items = h.items[:last]
	if i < last {
		h.put(i, moved)
		h.down(h.up(i))
	}
	return true
}

// Next returns the earliest deadline, or event.Never.
func (h *Heap) Next() event.Time {
	if len(h.items) == 0 {
		return event.Never
	}
	return h.items[0].at
}

// First returns the key with the earliest deadline. The heap must not be empty.
func (h *Heap) First() uint64 { return h.items[0].key }

// Get returns the deadline of key, and whether it is armed.
func (h *Heap) Get(key uint64) (at event.Time, armed bool) {
	i, armed := h.index[key]
	if !armed {
		return 0, false
	}
	return h.items[i].at, true
}

// Pop removes and returns the first key that is due at now, ordered by deadline and then key.
func (h *Heap) Pop(now event.Time) (key uint64, ok bool) {
	if len(h.items) == 0 || h.items[0].at > now {
		return 0, false
	}
	key = h.items[0].key
	h.Cancel(key)
	return key, true
}

func (h *Heap) put(i int, it item) {
	h.items[i] = it
	h.index[it.key] = i
}

// up sifts item i towards the root and returns its new index.
func (h *Heap) up(i int) int {
	it := h.items[i]
	for i > 0 {
		parent := (i - 1) / 2
		if !it.before(h.items[parent]) {
			break
		}
		h.put(i, h.items[parent])
		i = parent
	}
	h.put(i, it)
	return i
}

// down sifts item i towards the leaves.
func (h *Heap) down(i int) {
	it := h.items[i]
	for {
		child := 2*i + 1
		if child >= len(h.items) {
			break
		}
		if child+1 < len(h.items) && h.items[child+1].before(h.items[child]) {
			child++
		}
		if !h.items[child].before(it) {
			break
		}
		h.put(i, h.items[child])
		i = child
	}
	h.put(i, it)
}
