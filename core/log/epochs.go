package log

import (
	"sort"

	"github.com/highwater-log/highwater/core/invariant"
)

// LastEpoch returns the latest leader epoch in the log, or -1 if there is none.
func (l *Log) LastEpoch() int32 {
	if len(l.epochs) == 0 {
		return -1
	}
	return l.epochs[len(l.epochs)-1].Epoch
}

// Epochs returns the leader epoch cache, oldest first. The caller must not modify it.
func (l *Log) Epochs() []EpochEntry { return l.epochs }

// Assign records that epoch starts at offset start, even if it has no records yet (KIP-101). Entries starting at or
// after start are empty and are removed. Assigning the latest epoch again does nothing.
func (l *Log) Assign(epoch int32, start int64) {
	last := l.LastEpoch()
	if epoch == last {
		return
	}
	if epoch < last {
		invariant.Violated("L-3: epoch %d assigned at offset %d, but the latest epoch is %d", epoch, start, last)
	}
	l.truncateEpochs(start)
	l.epochs = append(l.epochs, EpochEntry{Epoch: epoch, Start: start})
}

// truncateEpochs removes the entries that start at or after to.
func (l *Log) truncateEpochs(to int64) {
	n := sort.Search(len(l.epochs), func(i int) bool { return l.epochs[i].Start >= to })
	l.epochs = l.epochs[:n:n]
}

// advanceEpochs removes the entries that end at or before start, and moves the entry containing start up to it.
func (l *Log) advanceEpochs(start int64) {
	n := sort.Search(len(l.epochs), func(i int) bool { return l.epochs[i].Start > start }) - 1
	if n < 0 {
		return
	}
	l.epochs = append([]EpochEntry(nil), l.epochs[n:]...)
	l.epochs[0].Start = max(l.epochs[0].Start, start)
}

// EndOffsetFor returns the largest epoch in the log that is at most epoch, and its exclusive end offset (KIP-279). It
// returns (-1, -1) if there is none. 0 is a valid epoch.
func (l *Log) EndOffsetFor(epoch int32) (found int32, end int64) {
	n := sort.Search(len(l.epochs), func(i int) bool { return l.epochs[i].Epoch > epoch })
	if n == 0 {
		return -1, -1
	}
	if n == len(l.epochs) {
		return l.epochs[n-1].Epoch, l.end
	}
	return l.epochs[n-1].Epoch, l.epochs[n].Start
}

// EpochAt returns the leader epoch of the record at offset, or -1.
func EpochAt(epochs []EpochEntry, offset int64) int32 {
	if n := sort.Search(len(epochs), func(i int) bool { return epochs[i].Start > offset }); n > 0 {
		return epochs[n-1].Epoch
	}
	return -1
}

// RecordEpoch returns the leader epoch of the record at offset. ok is false if the log has no such record.
func (l *Log) RecordEpoch(offset int64) (epoch int32, ok bool) {
	epoch = EpochAt(l.epochs, offset)
	return epoch, epoch >= 0 && l.Start() <= offset && offset < l.End()
}
