package coordinator

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

const (
	// ownerHeader is the record header that names the owner of the record's object. Every release, and Kafka's tools,
	// ignore the headers of these records, so it needs no feature level.
	ownerHeader = "principal"
	// maxOwnerBytes limits the name in that header, because each offset of a commit repeats it.
	maxOwnerBytes = 512
	// ownerOverhead bounds the bytes that the header needs besides the name.
	ownerOverhead = len(ownerHeader) + 4
)

// WriteOwned is Write for a record of the object that has account a. The record names the object's owner, if shares
// apply to it.
func (p *Partition) WriteOwned(a *Account, key, value []byte) {
	p.WriteTxn(event.Producer{ID: -1, Epoch: -1}, a, key, value)
}

// WriteTxn is WriteOwned for a record in a producer's transaction. The shard does not check the producer.
func (p *Partition) WriteTxn(producer event.Producer, a *Account, key, value []byte) {
	owner := cmp.Or(p.charges.actor, a.principal)
	room := min(maxOwnerBytes, p.LargestRecord()-len(key)-len(value)-ownerOverhead)
	if !p.rt.share.Limits(owner) || len(owner) > room {
		owner = ""
	}
	p.write(producer, key, value, owner)
}

// RestoreOwner gives a the owner that the record being replayed names, if it names one.
func (p *Partition) RestoreOwner(a *Account) {
	if mutant.Enabled(mutant.PoolOwnerForgotten) {
		return
	}
	p.charge(a, a.bytes, a.isKey)
}

// replayAsOwner calls replay for each record of a batch, with the owner that the record names as the actor.
func (p *Partition) replayAsOwner(batch record.Batch, replay func(key, value []byte) error) error {
	err := batch.WalkStored(batch.Records(), func(r *record.Record) error {
		var owner []byte
		for key, value := range r.Headers() {
			if string(key) == ownerHeader {
				owner = value
			}
		}
		if string(owner) != p.charges.actor { // consecutive records share one string
			p.charges.actor = string(owner)
		}
		return replay(r.Key, r.Value)
	})
	p.charges.actor = ""
	return err
}
