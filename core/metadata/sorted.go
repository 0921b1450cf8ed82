package metadata

import (
	"iter"
	"slices"
	"sort"
)

// leafMax is the number of entries at which a leaf is split.
const leafMax = 64

// token identifies the edit that created a leaf or spine and may modify it in place. Its size is nonzero so that
// tokens have distinct addresses.
type token struct{ _ byte }

// sorted is a map in key order whose copies are cheap: a spine of leaves, shared between images. An edit copies the
// spine once and each touched leaf once (M-2).
//
//	spine   [ leaf | leaf | leaf ]        2 levels: with 64 entries to a leaf, 100,000 entries make a spine of 12 KiB
//	           |
//	        keys   a b c ... ; values alongside
type sorted[K, V any] struct {
	cmp   func(a, b K) int
	owner *token
	spine []*leaf[K, V]
	count int
}

type leaf[K, V any] struct {
	owner *token
	keys  []K
	vals  []V
}

// find returns the index of the leaf for k, and k's position or insertion point in it.
func (s *sorted[K, V]) find(k K) (at, i int, found bool) {
	if len(s.spine) == 0 {
		return 0, 0, false
	}
	at = sort.Search(len(s.spine)-1, func(i int) bool { return s.cmp(s.spine[i+1].keys[0], k) > 0 })
	keys := s.spine[at].keys
	for end := len(keys); i < end; { // unlike slices.BinarySearchFunc, this stops at an equal key
		middle := (i + end) / 2
		switch order := s.cmp(keys[middle], k); {
		case order < 0:
			i = middle + 1
		case order > 0:
			end = middle
		default:
			return at, middle, true
		}
	}
	return at, i, false
}

func (s *sorted[K, V]) get(k K) (v V, ok bool) {
	at, i, found := s.find(k)
	if !found {
		return v, false
	}
	return s.spine[at].vals[i], true
}

// getNumbered returns the value of k, or the zero value. It needs no search if the keys are consecutive, as partition
// numbers always are and broker IDs usually are.
func getNumbered[K ~int32, V any](s *sorted[K, V], k K) V {
	if at := int(k / leafMax); k >= 0 && at < len(s.spine) {
		l := s.spine[at]
		if i := int(k) - int(l.keys[0]); i >= 0 && i < len(l.keys) && l.keys[i] == k {
			return l.vals[i]
		}
	}
	v, _ := s.get(k)
	return v
}

// all yields the values in key order.
func (s *sorted[K, V]) all() iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, l := range s.spine {
			for _, v := range l.vals {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// differences yields the old and the new value of each key that has changed, in key order. A missing key has the zero
// value. It skips the leaves that the maps share.
func differences[K any, V comparable](old, now *sorted[K, V]) iter.Seq2[V, V] {
	return func(yield func(V, V) bool) {
		var i, j entry
		var none V
		for {
			for i.leaf < len(old.spine) && j.leaf < len(now.spine) && old.spine[i.leaf] == now.spine[j.leaf] {
				i, j = entry{leaf: i.leaf + 1}, entry{leaf: j.leaf + 1}
			}
			oldKey, a, afterI, inOld := old.entry(i)
			key, b, afterJ, inNow := now.entry(j)
			switch {
			case !inOld && !inNow:
				return
			case !inNow || inOld && now.cmp(oldKey, key) < 0:
				i, b = afterI, none
			case !inOld || now.cmp(oldKey, key) > 0:
				j, a = afterJ, none
			default:
				i, j = afterI, afterJ
			}
			if a != b && !yield(a, b) {
				return
			}
		}
	}
}

// seek returns the position of the first key >= k.
func (s *sorted[K, V]) seek(k K) entry {
	at, i, _ := s.find(k)
	if at < len(s.spine) && i == len(s.spine[at].keys) {
		return entry{at + 1, 0}
	}
	return entry{at, i}
}

// before returns the value of the last key < k.
func (s *sorted[K, V]) before(k K) (v V, ok bool) {
	at, i, _ := s.find(k)
	if i == 0 {
		at--
		if at < 0 {
			return v, false
		}
		i = len(s.spine[at].keys)
	}
	return s.spine[at].vals[i-1], true
}

// mutableLeaf returns leaf at, first copying it and the spine unless edit t already owns them.
func (s *sorted[K, V]) mutableLeaf(t *token, at int) *leaf[K, V] {
	if s.owner != t {
		s.spine, s.owner = slices.Clone(s.spine), t
	}
	l := s.spine[at]
	if l.owner != t {
		l = &leaf[K, V]{owner: t, keys: slices.Clone(l.keys), vals: slices.Clone(l.vals)}
		s.spine[at] = l
	}
	return l
}

// put sets k to v.
func (s *sorted[K, V]) put(t *token, k K, v V) {
	if len(s.spine) == 0 {
		s.owner, s.count = t, 1
		s.spine = []*leaf[K, V]{{owner: t, keys: []K{k}, vals: []V{v}}}
		return
	}
	at, i, found := s.find(k)
	l := s.mutableLeaf(t, at)
	if found {
		l.vals[i] = v
		return
	}
	l.keys, l.vals = slices.Insert(l.keys, i, k), slices.Insert(l.vals, i, v)
	s.count++
	if len(l.keys) <= leafMax {
		return
	}
	half := leafMax / 2
	if i == leafMax { // keep leaves full when keys ascend, as partition numbers do
		half = leafMax
	}
	right := &leaf[K, V]{owner: t, keys: slices.Clone(l.keys[half:]), vals: slices.Clone(l.vals[half:])}
	clear(l.keys[half:])
	clear(l.vals[half:])
	l.keys, l.vals = l.keys[:half], l.vals[:half]
	s.spine = slices.Insert(s.spine, at+1, right)
}

// remove deletes k if it is present.
func (s *sorted[K, V]) remove(t *token, k K) {
	at, i, found := s.find(k)
	if !found {
		return
	}
	l := s.mutableLeaf(t, at)
	l.keys, l.vals = slices.Delete(l.keys, i, i+1), slices.Delete(l.vals, i, i+1)
	s.count--
	if len(l.keys) == 0 {
		s.spine = slices.Delete(s.spine, at, at+1)
		return
	}
	if at+1 < len(s.spine) && len(l.keys)+len(s.spine[at+1].keys) <= leafMax/2 {
		next := s.spine[at+1]
		l.keys, l.vals = append(l.keys, next.keys...), append(l.vals, next.vals...)
		s.spine = slices.Delete(s.spine, at+1, at+2)
	}
}
