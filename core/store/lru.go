package store

// lruList is a list of cached items in order of their last use.
type lruList[T any] struct {
	oldest, newest *lruEntry[T]
	bytes          int64
}

// lruEntry is the part of an item that links it into an lruList.
type lruEntry[T any] struct {
	item         T
	list         *lruList[T] // nil if the item is in none
	older, newer *lruEntry[T]
	bytes        int64
}

// push moves x to the end of l, with the given size.
func (l *lruList[T]) push(x *lruEntry[T], bytes int64) {
	x.unlink()
	x.list, x.older, x.bytes = l, l.newest, bytes
	if l.newest == nil {
		l.oldest = x
	} else {
		l.newest.newer = x
	}
	l.newest = x
	l.bytes += bytes
}

// touch moves x to the end of its list, if any.
func (x *lruEntry[T]) touch() {
	if x.list != nil && x.newer != nil {
		x.list.push(x, x.bytes)
	}
}

// unlink removes x from its list, if any.
func (x *lruEntry[T]) unlink() {
	l := x.list
	if l == nil {
		return
	}
	if x.older == nil {
		l.oldest = x.newer
	} else {
		x.older.newer = x.newer
	}
	if x.newer == nil {
		l.newest = x.older
	} else {
		x.newer.older = x.older
	}
	l.bytes -= x.bytes
	x.list, x.older, x.newer = nil, nil, nil
}
