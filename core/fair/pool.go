package fair

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// ShareConfig is the broker config that sets Policy.Share.
const ShareConfig = "principal.max.pool.percent"

// Share is the percentage of a pool that a principal may hold, after subtracting what the others hold. Zero means
// Whole.
type Share int64

// Whole lets one principal fill a pool.
const Whole Share = 100

// IsWhole reports whether s limits no principal.
func (s Share) IsWhole() bool { return s <= 0 || s >= Whole }

// Limits reports whether s keeps principal from filling a pool. It never limits the broker itself, or the empty
// principal, which stands for an unknown one.
func (s Share) Limits(principal string) bool {
	return !s.IsWhole() && principal != "" && principal != event.BrokerPrincipal
}

// Room returns how much more principal may take of limit, if it holds held of the total used. The result is negative if
// it holds too much.
func (s Share) Room(principal string, limit, used, held int64) int64 {
	if !s.Limits(principal) || used >= limit {
		return limit - used
	}
	left, kept := limit-(used-held), int64(Whole-s)
	return limit - used - (left/100*kept + left%100*kept/100) // in two parts, so that the product cannot overflow
}

// smallHolders is how many principals can take their part of the reserve.
const smallHolders = 16

// RoomWithUnowned is Room for a pool of stored state, of which unowned counts against no principal. That may be the
// principal's own state, so it would get its share of the rest each time that owners are lost. While much has no owner,
// half of what the share leaves is therefore reserved for principals that hold little.
func (s Share) RoomWithUnowned(principal string, limit, used, held, unowned int64) int64 {
	room := s.Room(principal, limit, used, held)
	reserve := limit * int64(Whole-s) / 200
	if s.Limits(principal) && unowned > reserve {
		room = min(room, max(limit-reserve-used, reserve/smallHolders-held))
	}
	return room
}

// Policy is a broker's setting for all its pools. The zero value lets one principal fill a pool.
type Policy struct {
	Share Share
	// StoredUsersOnly is set if every client must authenticate as a user that is stored in the cluster.
	StoredUsersOnly bool
}

// Users is the part of the cluster's metadata that a Policy needs.
type Users interface{ HasSeveralUsers() bool }

// At returns the share that applies in a cluster with the given users.
func (p Policy) At(users Users) Share {
	if p.StoredUsersOnly && !users.HasSeveralUsers() {
		return Whole
	}
	return p.Share
}

// Shortage counts the times that a pool had no room for a principal, and describes the latest.
type Shortage struct {
	Count             uint64
	Principal         string
	Held, Used, Limit int64 // by the principal, by all, and at most; in the pool's unit
	Lasts             bool  // see Pool.LastingShortage
}

// Record counts a shortage.
func (s *Shortage) Record(principal string, limit, used, held int64) {
	*s = Shortage{Count: s.Count + 1, Principal: principal, Held: held, Used: used, Limit: limit}
}

// Pool counts what each principal holds of one resource. It has an entry only for those that hold some. It is not safe
// for concurrent use.
type Pool struct {
	Limit    int64
	Shortage Shortage

	used int64
	held map[string]int64
	// excess is what the principal oversized holds beyond its room. It is in neither used nor held.
	excess    int64
	oversized string
}

// Used returns the total that all principals hold.
func (p *Pool) Used() int64 { return p.used + p.excess }

// Held returns what principal holds.
func (p *Pool) Held(principal string) int64 {
	if principal == p.oversized {
		return p.held[principal] + p.excess
	}
	return p.held[principal]
}

// Room returns how much more principal may take; see Share.Room.
func (p *Pool) Room(s Share, principal string) int64 {
	return s.Room(principal, p.Limit, p.used, p.held[principal])
}

// Admit reports whether principal may take n more, and records a shortage if not. It reserves nothing.
func (p *Pool) Admit(s Share, principal string, n int64) bool {
	fits := n <= 0 || n <= p.Room(s, principal)
	if !fits {
		p.RecordShortage(principal)
	}
	return fits
}

// RecordShortage notes that principal was refused, or has waited for long.
func (p *Pool) RecordShortage(principal string) {
	p.Shortage.Record(principal, p.Limit, p.Used(), p.Held(principal))
}

// LastingShortage returns the latest shortage of a pool of stored state, which stays full without further requests. It
// sets Lasts until an eighth of what was in use has been freed. A refusal by a nearly empty pool does not last.
func (p *Pool) LastingShortage() Shortage {
	s := p.Shortage
	s.Lasts = s.Count > 0 && p.Used() >= max(s.Used-s.Used/8, p.Limit/8)
	return s
}

// Add changes what principal holds by n, whatever the limit.
func (p *Pool) Add(principal string, n int64) {
	if n < 0 && principal == p.oversized {
		repaid := min(-n, p.excess)
		p.excess -= repaid
		n += repaid
	}
	if n == 0 {
		return
	}
	held := p.held[principal] + n
	p.used += n
	switch {
	case held < 0:
		invariant.Violated("FA-1: %q releases %d, but holds %d", principal, -n, held-n)
	case held == 0:
		delete(p.held, principal)
	case p.held == nil:
		p.held = map[string]int64{principal: held}
	default:
		p.held[principal] = held
	}
}

// AddOversized is Add for an amount that exceeds the principal's room and must be served all the same. The excess does
// not reduce the room of the others. Only one principal at a time can have an excess: for any other, AddOversized
// returns false and adds nothing.
func (p *Pool) AddOversized(s Share, principal string, n int64) bool {
	if p.excess > 0 && p.oversized != principal {
		return false
	}
	within := min(n, max(p.Room(s, principal), 0))
	p.Add(principal, within)
	p.oversized = principal
	p.excess += n - within
	return true
}
