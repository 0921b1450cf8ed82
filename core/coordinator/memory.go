package coordinator

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/mutant"
)

// Account is the memory of one object of a State. It counts against the principal that last changed the object, its
// owner. A loaded object whose records name no owner counts against none until it is changed (ADR 0068).
type Account struct {
	bytes     int
	principal string
	isKey     bool // it is counted in charges.keys
}

// Bytes returns the account's current charge.
func (a *Account) Bytes() int { return a.bytes }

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

// CanGrow reports whether an object may grow by the given bytes, within Config.MaxBytes and its principal's share. Only
// requests are subject to the limit: whatever is in the log is loaded.
func (p *Partition) CanGrow(a *Account, bytes int) bool {
	memory := &p.rt.memory
	if bytes <= 0 || memory.Limit == 0 {
		return true
	}
	principal := cmp.Or(p.charges.actor, a.principal)
	held := memory.Held(principal)
	if principal != a.principal {
		held += int64(a.bytes)
	}
	fits := int64(bytes) <= p.rt.room(memory, principal, held)
	if !fits {
		memory.RecordShortage(principal)
	}
	return fits
}

// CanAddKey reports whether the State may add a group or transactional ID, given that the partition may have limit of
// them. The last quarter of a principal's memory is kept for its existing ones, so that a flood of new keys does not
// stop them.
func (p *Partition) CanAddKey(limit int) bool {
	keys, memory, principal := &p.charges.keys, &p.rt.memory, p.charges.actor
	keys.Limit = int64(limit)
	if p.rt.room(keys, principal, keys.Held(principal)) < 1 {
		p.rt.keyShortage.Record(principal, keys.Limit, keys.Used(), keys.Held(principal))
		return false
	}
	if memory.Limit == 0 {
		return true
	}
	held := memory.Held(principal)
	if p.rt.share.IsWhole() {
		held = memory.Used()
	}
	fits := p.rt.room(memory, principal, held) > held/3
	if !fits {
		memory.RecordShortage(principal)
	}
	return fits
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
