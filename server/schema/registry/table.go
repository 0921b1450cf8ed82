package registry

import (
	"iter"

	"github.com/tidwall/btree"
)

// table is an ordered map whose copies share memory, so that a change costs the same in a registry of any size.
type table[K, V any] struct{ rows *btree.BTreeG[row[K, V]] }

type row[K, V any] struct {
	key   K
	value V
}

func newTable[K, V any](compare func(a, b K) int) table[K, V] {
	less := func(a, b row[K, V]) bool { return compare(a.key, b.key) < 0 }
	return table[K, V]{btree.NewBTreeGOptions(less, btree.Options{Degree: 8, NoLocks: true})}
}

// clone may run while others read t.
func (t table[K, V]) clone() table[K, V] { return table[K, V]{t.rows.Copy()} }

func (t table[K, V]) lookup(key K) (V, bool) {
	r, found := t.rows.Get(row[K, V]{key: key})
	return r.value, found
}

// get returns the zero value for a missing key.
func (t table[K, V]) get(key K) V {
	value, _ := t.lookup(key)
	return value
}

func (t table[K, V]) set(key K, value V) { t.rows.Set(row[K, V]{key, value}) }
func (t table[K, V]) delete(key K)       { t.rows.Delete(row[K, V]{key: key}) }

func (t table[K, V]) all(yield func(K, V) bool) {
	t.rows.Scan(func(r row[K, V]) bool { return yield(r.key, r.value) })
}

func (t table[K, V]) keys(yield func(K) bool) {
	t.all(func(key K, _ V) bool { return yield(key) })
}

// from yields the values from the key first on, as long as the keys match.
func (t table[K, V]) from(first K, matches func(K) bool) iter.Seq[V] {
	return func(yield func(V) bool) {
		t.rows.Ascend(row[K, V]{key: first}, func(r row[K, V]) bool { return matches(r.key) && yield(r.value) })
	}
}
