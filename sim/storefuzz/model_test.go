package storefuzz

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// version is one state of a log. Versions share the elements of their slices, which therefore never change.
type version struct {
	serial     int // orders the changes of all logs
	exists     bool
	start, end int64
	batches    []record.Batch // including trimmed ones
	epochs     []log.EpochEntry
	truncated  bool // at some point, so that the derived state may lack trimmed batches
	// isDurable reports whether the store's log shows that this change is durable. It may be nil.
	isDurable func(*log.Log) bool
}

// history is the states to which a log may recover, oldest first. The first one is durable.
type history struct {
	tp       event.TP
	versions []version
	removals int // counts truncations and deletions
}

func (h *history) latest() version { return h.versions[len(h.versions)-1] }

func (v *version) lastEpoch() int32 {
	if len(v.epochs) == 0 {
		return -1
	}
	return v.epochs[len(v.epochs)-1].Epoch
}

// find returns the index of the first batch that ends after offset.
func (v *version) find(offset int64) int {
	i, _ := slices.BinarySearchFunc(v.batches, offset+1, func(b record.Batch, next int64) int {
		return int(b.NextOffset() - next)
	})
	return i
}

// between returns the batches that end in (from, to].
func (v *version) between(from, to int64) []record.Batch {
	return v.batches[v.find(min(from, to)):v.find(to)]
}

func (v *version) dropEpochsFrom(offset int64) {
	for len(v.epochs) > 0 && v.epochs[len(v.epochs)-1].Start >= offset {
		v.epochs = v.epochs[:len(v.epochs)-1]
	}
}

func (v *version) startEpoch(epoch int32) {
	if epoch > v.lastEpoch() {
		v.dropEpochsFrom(v.end)
		v.epochs = append(slices.Clip(v.epochs), log.EpochEntry{Epoch: epoch, Start: v.end})
	}
}

func (v *version) append(b record.Batch) {
	v.startEpoch(b.LeaderEpoch())
	v.batches = append(v.batches, b)
	v.end = b.NextOffset()
}

func (v *version) truncate(to int64) {
	v.batches = slices.Clip(v.batches[:v.find(to)])
	v.dropEpochsFrom(to)
	v.end = to
	v.truncated = true
}

func (v *version) trim(to int64) {
	v.start = to
	for len(v.epochs) > 1 && v.epochs[1].Start <= to {
		v.epochs = v.epochs[1:]
	}
	if len(v.epochs) > 0 && v.epochs[0].Start < to {
		v.epochs = slices.Clone(v.epochs)
		v.epochs[0].Start = to
	}
}

// lookUp returns what store.Store.FindTimestamp must find.
func (v *version) lookUp(timestamp int64) (found []record.Batch) {
	var match, straddling record.Batch
	highest := timestamp == event.TimestampMax
	for _, b := range v.between(v.start, v.end) {
		switch {
		case b.MaxTimestamp() < timestamp:
		case b.BaseOffset() < v.start:
			straddling = b
		case match == nil || highest && b.MaxTimestamp() > match.MaxTimestamp():
			match = b
		}
	}
	if straddling != nil && (!highest || match == nil || straddling.MaxTimestamp() >= match.MaxTimestamp()) {
		found = append(found, straddling)
	}
	if match != nil {
		found = append(found, match)
	}
	return found
}

// hashChain is a store.Derived that hashes the headers of the batches in order.
type hashChain struct{ sum, count uint64 }

func (c *hashChain) Apply(b record.Batch) {
	c.sum = c.sum*1099511628211 + uint64(record.Checksum(b[:record.HeaderSize]))
	c.count++
}

func (c *hashChain) AppendTo(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, c.sum), c.count)
}

func (c *hashChain) Keep(int64) { *c = hashChain{} }

func (c *hashChain) Load(p []byte) error {
	if len(p) != 16 {
		return errors.New("a hash chain has 16 bytes")
	}
	*c = hashChain{binary.BigEndian.Uint64(p), binary.BigEndian.Uint64(p[8:])}
	return nil
}
