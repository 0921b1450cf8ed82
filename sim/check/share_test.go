package check

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestReplacedMarkers(t *testing.T) {
	const plain, data, marker = 0, 0x10, 0x30 // batch attributes
	var path ledger.Path
	for i, b := range []struct {
		attributes uint16
		producer   uint64
	}{{plain, 1}, {data, 1}, {data, 2}, {data, 3}, {marker, 2}, {marker, 1}, {marker, 2}} {
		header := make([]byte, 61)
		binary.BigEndian.PutUint16(header[21:], b.attributes)
		binary.BigEndian.PutUint64(header[43:], b.producer)
		path = append(path, &ledger.Batch{Header: header, Base: int64(i), Next: int64(i) + 1})
	}
	p := &ledger.Partition{TP: testTP, Branches: []*ledger.Branch{{Committed: path}, {Offset: 5, Committed: path[:5]}}}
	var waivers waiver.Set
	lost := waiver.Of(waiver.Records).In(testTP).Offsets(5, waiver.Unbounded)
	waivers.Issue(waiver.UncleanElection, lost, 20).Close(30)

	for _, tt := range []struct {
		name      string
		offset    int64
		fetchedAt uint64
		want      bool
	}{
		{"marker replaced", 1, 10, true},
		{"fetched after the election", 1, 31, false},
		{"no transaction", 0, 10, false},
		{"marker kept", 2, 10, false},
		{"never ended", 3, 10, false},
	} {
		if got := slices.ContainsFunc(p.MarkerLoss(tt.offset, tt.fetchedAt), waivers.Covers); got != tt.want {
			t.Errorf("%s: waived is %t, want %t", tt.name, got, tt.want)
		}
	}
}
