package share

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// lock is a session's claim on the offsets of one response or renewal.
type lock struct {
	session *session
	expires event.Time // event.Never until the response is sent
}

// delivered reports whether the member has been sent the records.
func (l *lock) delivered() bool { return l.expires != event.Never }

// checkAcks returns why the session may not make all of acks, or the zero Failure. Offsets below the window's start
// are ignored, as in Kafka.
func (p *partition) checkAcks(from *session, acks []event.Ack) event.Failure {
	for _, ack := range acks {
		if ack.Type == event.AckRenew && !p.group.config.mayRenew {
			return failure(event.CodeInvalidRecordState,
				"The group does not allow renewing locks: set %s=true on it.", metadata.ShareRenew)
		}
		for first, s := range p.window.between(ack.First, ack.Last+1) {
			knownGap := ack.Type == event.AckGap && s.state == finished
			held := s.heldBy(from)
			if mutant.Enabled(mutant.ShareAcksAnyLock) {
				held = s.lock != nil && s.lock.delivered()
			}
			if !held && !knownGap {
				return failure(event.CodeInvalidRecordState, "The member does not hold the lock on offset %d. "+
					"If the lock has expired, acknowledge sooner or raise %s, which is %d.",
					first, metadata.ShareLockDuration, p.group.config.lockMs)
			}
		}
	}
	return event.Failure{}
}

// applyAcks applies acknowledgements that have passed checkAcks. The caller must ask for a snapshot.
func (p *partition) applyAcks(from *session, acks []event.Ack) {
	config := &p.group.config
	renewed := &lock{session: from, expires: p.manager.now + config.lockDuration()}
	for _, ack := range acks {
		for first, s := range p.window.between(ack.First, ack.Last+1) {
			var next status
			switch ack.Type {
			case event.AckRelease:
				next = p.group.afterRelease(s.status)
			case event.AckReject:
				next = config.afterFailure(s.status, rejected)
			case event.AckRenew:
				next = status{state: acquired, deliveries: s.deliveries, lock: renewed}
			default: // The member has accepted the records, or has found none at these offsets.
				next = status{state: finished}
			}
			p.window.set(first, s.end, next)
		}
	}
	p.wakeAll()
}

// releaseLocksOf releases the records that have been delivered to a session. Those of a request in progress stay
// locked until it responds.
func (p *partition) releaseLocksOf(owner *session) {
	if !p.loaded() {
		return
	}
	held := func(s status) bool { return s.heldBy(owner) }
	changed := p.window.replace(held, p.group.afterRelease)
	if changed {
		p.requestSave()
		p.wakeAll()
	}
}

// expireLocks releases the records whose locks have expired, and returns the time of the next expiry.
func (p *partition) expireLocks() event.Time {
	next := event.Never
	for first, s := range p.window.all() {
		if s.lock == nil {
			continue
		}
		p.checkLock(first, s.lock)
		if s.lock.expires > p.manager.now {
			next = min(next, s.lock.expires)
			continue
		}

		p.manager.out.Hit("share/lock-expired")
		p.window.set(first, s.end, p.group.afterRelease(s.status))
		if mutant.Enabled(mutant.ShareExpiryUnsaved) {
			p.wakeAll()
			continue
		}
		p.requestSave()
		p.wakeAll()
	}
	return next
}

// checkLock verifies that the lock on an offset has an owner.
func (p *partition) checkLock(offset int64, l *lock) {
	if !l.delivered() && len(p.requests) == 0 {
		invariant.Violated("SG-7: the lock on offset %d of %s has neither a request nor an expiry time", offset, p.tp)
	}
	if l.delivered() && l.session.closed {
		invariant.Violated("SG-7: offset %d of %s is locked by member %s, whose session has closed",
			offset, p.tp, l.session.member)
	}
}
