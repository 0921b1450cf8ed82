package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// The sequence number of a mirror's filler is the source's leader epoch, which the next leader needs.
func TestShortenFiller_KeepsTheSequenceNumber(t *testing.T) {
	batches := []record.Batch{record.Filler(0, 18, 1)}
	batches[0].SetProducer(-1, -5)
	shortenFiller(batches, 7, &event.Buf{})
	if b := batches[0]; b.BaseOffset() != 7 || b.NextOffset() != 18 || b.BaseSequence() != -5 {
		t.Errorf("got [%d, %d) with sequence %d, want [7, 18) with -5",
			b.BaseOffset(), b.NextOffset(), b.BaseSequence())
	}
}
