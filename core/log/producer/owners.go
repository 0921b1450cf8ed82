package producer

import (
	"slices"

	"github.com/highwater-log/highwater/core/fair"
)

// OwnedBytes is the approximate memory of a producer in a Table and in its Owners.
const OwnedBytes = 350

// Owners records which principal first wrote with each producer ID of a Table, through this broker. Batches name no
// principal, so producers that were copied from another leader or recovered have no owner until they write again. The
// zero value is empty.
//
// Its methods keep a second pool up to date, which counts the owned producers of all tables of a shard.
type Owners struct {
	claims []claim
	owned  map[int64]struct{}
	counts fair.Pool
}

type claim struct {
	producer  int64
	principal string
}

// Room returns how many producers principal may add to t, if a leader keeps t within limit. It also returns how many
// the principal has.
func (o *Owners) Room(t *Table, limit int, share fair.Share, principal string) (room, held int64) {
	used, held := int64(t.Len()), o.counts.Held(principal)
	held = min(held, used) // a truncation removes producers before Prune is called
	return share.RoomWithUnowned(principal, int64(limit), used, held, used-o.counts.Used()), held
}

// Claim makes principal the owner of a producer ID, unless that has one.
func (o *Owners) Claim(id int64, principal string, total *fair.Pool) {
	if _, owned := o.owned[id]; owned {
		return
	}
	if o.owned == nil {
		o.owned = map[int64]struct{}{}
	}
	o.owned[id] = struct{}{}
	o.claims = append(o.claims, claim{id, principal})
	o.counts.Add(principal, 1)
	total.Add(principal, 1)
}

// Prune forgets the producers that are no longer in t, or all of them if t is nil.
func (o *Owners) Prune(t *Table, total *fair.Pool) {
	o.claims = slices.DeleteFunc(o.claims, func(c claim) bool {
		if t != nil && t.Has(c.producer) {
			return false
		}
		delete(o.owned, c.producer)
		o.counts.Add(c.principal, -1)
		total.Add(c.principal, -1)
		return true
	})
	if len(o.claims) >= cap(o.claims)/4 {
		return
	}
	// Neither a slice nor a map releases the memory of removed elements.
	o.claims = append([]claim(nil), o.claims...)
	o.owned = make(map[int64]struct{}, len(o.claims))
	for _, c := range o.claims {
		o.owned[c.producer] = struct{}{}
	}
}
