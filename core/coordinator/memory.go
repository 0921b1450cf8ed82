package coordinator

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/mutant"
)

// Account is the memory of one object of a State. It counts against the principal that last changed the object, its
// owner. A loaded object whose records name no owner counts against none until it is changed.
type Account struct {
	bytes     int
	principal string
	isKey     bool // it is counted in charges.keys
}

// Bytes returns the account's current charge.
func (a *Account) Bytes() int { return a.bytes }

// Owner returns the principal that the account counts against, or "".
func (a *Account) Owner() string { return a.principal }

// charges is what the State of one Partition has charged.
type charges struct {
	actor string           // the principal of the current operation, or ""
	bytes map[string]int64 // by principal; no entry is 0
	keys  fair.Pool
}

// ActFor makes the sender of c the owner of the accounts that are charged in the rest of the current operation. A State
// calls it for requests that change objects.
func (p *Partition) ActFor(c *Call) { p.charges.actor = c.principal }

// Charge sets the memory of one object of the State to the given bytes.
func (p *Partition) Charge(a *Account, bytes int) { p.charge(a, bytes, a.isKey && bytes > 0) }

// ChargeKey is Charge for an object that CanAddKey has admitted, or that was loaded.
func (p *Partition) ChargeKey(a *Account, bytes int) { p.charge(a, bytes, bytes > 0) }

func (p *Partition) charge(a *Account, bytes int, isKey bool) {
	next := Account{bytes: bytes, principal: cmp.Or(p.charges.actor, a.principal), isKey: isKey}
	if next != *a {
		p.count(&next, 1)
		p.count(a, -1)
		*a = next
	}
}

// count adds a to the totals if sign is 1, and subtracts it if sign is -1.
func (p *Partition) count(a *Account, sign int64) {
	p.rt.memory.Add(a.principal, sign*int64(a.bytes))
	p.charges.bytes[a.principal] += sign * int64(a.bytes)
	if p.charges.bytes[a.principal] == 0 {
		delete(p.charges.bytes, a.principal)
	}
	if a.isKey {
		p.charges.keys.Add(a.principal, sign)
	}
}

// releaseCharges frees the memory of a State that is discarded.
func (p *Partition) releaseCharges() {
	for _, principal := range slices.Sorted(maps.Keys(p.charges.bytes)) {
		p.rt.memory.Add(principal, -p.charges.bytes[principal])
	}
	p.charges = charges{bytes: map[string]int64{}}
}

// HasRoomFor reports whether an object may grow by the given bytes, within Config.MaxBytes and its principal's share.
// Only requests are subject to the limit: whatever is in the log is loaded.
func (p *Partition) HasRoomFor(a *Account, bytes int) bool {
	memory := &p.rt.memory
	if bytes <= 0 || memory.Limit == 0 {
		return true
	}
	principal := cmp.Or(p.charges.actor, a.principal)
	held := memory.Held(principal)
	if principal != a.principal {
		held += int64(a.bytes)
	}
	return int64(bytes) <= p.rt.room(memory, principal, held)
}

// CanGrow is HasRoomFor for a caller that refuses the request otherwise. It records the shortage.
func (p *Partition) CanGrow(a *Account, bytes int) bool {
	fits := p.HasRoomFor(a, bytes)
	if !fits {
		p.rt.memory.RecordShortage(cmp.Or(p.charges.actor, a.principal))
	}
	return fits
}

// HasFreeKey reports whether the principal of the current operation may have another of the partition's limit keys.
func (p *Partition) HasFreeKey(limit int) bool {
	keys := &p.charges.keys
	keys.Limit = int64(limit)
	return p.rt.room(keys, p.charges.actor, keys.Held(p.charges.actor)) >= 1
}

// HasMemoryForKey reports whether that principal has the memory for another key. The last quarter of its memory is kept
// for its existing ones, so that a flood of new keys does not stop them.
func (p *Partition) HasMemoryForKey() bool {
	memory := &p.rt.memory
	held := memory.Held(p.charges.actor)
	if p.rt.share.IsWhole() {
		held = memory.Used()
	}
	return memory.Limit == 0 || p.rt.room(memory, p.charges.actor, held) > held/3
}

// CanAddKey reports whether the State may add a group or transactional ID, given that the partition may have limit of
// them. If not, it records the shortage.
func (p *Partition) CanAddKey(limit int) bool {
	keys, principal := &p.charges.keys, p.charges.actor
	switch {
	case !p.HasFreeKey(limit):
		p.rt.keyShortage.Record(principal, keys.Limit, keys.Used(), keys.Held(principal))
	case !p.HasMemoryForKey():
		p.rt.memory.RecordShortage(principal)
	default:
		return true
	}
	return false
}

// Reclaimable returns the owners whose objects in the partition from the current operation of p may delete to make
// room. A principal with a share can take only its own objects and those without an owner, unless the memory is nearly
// exhausted, as after a failover. Its share would not help it then.
func (p *Partition) Reclaimable(from *Partition) []string {
	memory := &p.rt.memory
	exhausted := memory.Limit > 0 && memory.Used() > memory.Limit-memory.Limit/8
	if p.rt.share.Limits(p.charges.actor) && !exhausted {
		return []string{p.charges.actor, ""}
	}
	return slices.Sorted(maps.Keys(from.charges.bytes))
}

// Neighbors returns the loaded partitions that share their memory with p, including p.
func (p *Partition) Neighbors() iter.Seq[*Partition] { return p.rt.Loaded() }

// Warn logs a warning, unless a partition of this runtime has logged one in the last hour.
func (p *Partition) Warn(message, detail string) {
	if p.rt.now >= p.rt.nextWarning {
		p.rt.nextWarning = p.rt.now + 3600*event.Second
		p.rt.out.Audit(event.Audit{Request: message, Detail: detail})
	}
}

// room returns how much more of pool a principal that holds held may take.
func (r *Runtime) room(pool *fair.Pool, principal string, held int64) int64 {
	if mutant.Enabled(mutant.PoolShareIgnored) {
		return pool.Limit - pool.Used()
	}
	return r.share.RoomWithUnowned(principal, pool.Limit, pool.Used(), held, pool.Held(""))
}

// Shortages returns the latest refusals for lack of memory, and for the number of keys in a partition.
func (r *Runtime) Shortages() (memory, keys fair.Shortage) {
	return r.memory.LastingShortage(), r.keyShortage
}
