package producer

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// consume returns the offsets that a read_committed consumer delivers from batches of at most one record, if it takes
// up to perRecord entries from list for each record. That is 1 for KafkaJS, and unlimited for the Java client.
func consume(batches [][]byte, list []event.AbortedTxn, perRecord int) (offsets []int64) {
	aborting := map[int64]bool{}
	for b := range record.Batches(batches) {
		if b.Count() == 0 {
			continue
		}
		for n := 0; n < perRecord && len(list) > 0 && list[0].First <= b.BaseOffset(); n++ {
			aborting[list[0].ProducerID] = true
			list = list[1:]
		}
		if m, ok := b.Marker(); ok && !m.Commit {
			delete(aborting, b.ProducerID())
		}
		if !b.Control() && !aborting[b.ProducerID()] {
			offsets = append(offsets, b.BaseOffset())
		}
	}
	return offsets
}

// drawCompactedLog applies interleaved transactions to table. It returns their batches, of which it has removed or
// emptied some, and the offsets of the committed records that remain.
func drawCompactedLog(t *rapid.T, table *Table) (log [][]byte, committed map[int64]bool) {
	const producers, length = 3, 30
	committed = map[int64]bool{}
	var open [producers][]int64
	for offset := range int64(length + producers) {
		id, ends := offset-length, true // The last batches end all transactions.
		if offset < length {
			id, ends = rapid.Int64Range(0, producers-1).Draw(t, "producer"), rapid.Bool().Draw(t, "ends")
		}
		if ends {
			m := event.Marker{Producer: event.Producer{ID: id}, Commit: rapid.Bool().Draw(t, "commit")}
			table.Apply(markerAt(m, offset))
			log = append(log, markerAt(m, offset))
			for _, at := range open[id] {
				committed[at] = m.Commit
			}
			open[id] = nil
			continue
		}
		b := txnBatch(id, 0, offset)
		table.Apply(b)
		switch rapid.SampledFrom([]string{"kept", "emptied", "removed"}).Draw(t, "compaction") {
		case "kept":
			log = append(log, b)
			open[id] = append(open[id], offset)
		case "emptied":
			log = append(log, b.WithRecords(nil, 0, 0))
		}
	}
	return log, committed
}

func TestForFetch_ConsumersReadExactlyFromEveryOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table := New(10)
		table.SetAbortedLimit(rapid.SampledFrom([]int{DefaultAbortedLimit, 2}).Draw(t, "limit"))
		log, committed := drawCompactedLog(t, table)
		for from := range log {
			to := len(log) - rapid.IntRange(0, len(log)-from-1).Draw(t, "unread")
			read := log[from:to]
			s := table.SearchAborted(read)
			s.Continue(log[to:])
			local := s.Result().ForFetch(read)
			tiered := table.SearchAborted(log).Result().Among(read).ForFetch(read)

			sent := read[:len(read)-rapid.IntRange(0, len(read)).Draw(t, "cut")]
			var want []int64
			for b := range record.Batches(sent) {
				if committed[b.BaseOffset()] {
					want = append(want, b.BaseOffset())
				}
			}
			for _, list := range [][]event.AbortedTxn{local, tiered} {
				for _, perRecord := range []int{1, len(list)} {
					if got := consume(sent, list, perRecord); !slices.Equal(got, want) {
						t.Fatalf("from batch %d, with %d of %v per record: got offsets %v, want %v",
							from, perRecord, list, got, want)
					}
				}
			}
		}
	})
}
