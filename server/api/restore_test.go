package api

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestValidateRestore(t *testing.T) {
	const restored = event.MirroredProducers | 7
	marker := func(producer int64) []byte {
		return record.NewMarker(event.Marker{Producer: event.Producer{ID: producer}, Commit: true}, 1)
	}
	corrupt := marker(restored)
	corrupt[len(corrupt)-1] ^= 1
	for name, c := range map[string]struct {
		batch []byte
		want  event.Code
	}{
		"marker":               {marker(restored), event.CodeNone},
		"filler":               {record.Filler(0, 9, -1), event.CodeNone},
		"local producer":       {marker(7), event.CodeInvalidRecord},
		"empty, with producer": {record.Batch(marker(restored)).Emptied(), event.CodeInvalidRecord},
		"empty, with a time":   {record.Filler(0, 1, -1).WithRecords(nil, 0, 5), event.CodeInvalidRecord},
		"no producer":          {marker(-1), event.CodeCorruptMessage},
		"corrupt":              {corrupt, event.CodeCorruptMessage},
		"two batches":          {slices.Repeat(marker(restored), 2), event.CodeCorruptMessage},
		"nothing":              {nil, event.CodeCorruptMessage},
	} {
		req := &event.Produce{Acks: -1, Partitions: []event.ProducePartition{{Batch: c.batch}}}
		validateRestore(req)
		if got := req.Partitions[0].Rejected; got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
