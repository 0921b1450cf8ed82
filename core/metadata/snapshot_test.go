package metadata

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// An image survives a snapshot round trip with any page size.
func TestRecords_RebuildTheImage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		im := commit(t, New(event.UUID{1}), &FeatureLevelRecord{Name: "metadata.version", Level: 21}, broker1())
		for range rapid.IntRange(0, 40).Draw(t, "records") {
			if rapid.IntRange(0, 9).Draw(t, "registers") == 0 { // leaves partitions with an older LeaderBrokerEpoch
				b := broker1()
				b.Epoch = im.Offset() + 100
				im = commit(t, im, b)
			}
			im = commit(t, im, drawValidRecord(t, im))
		}
		checkRecords(t, im, rapid.IntRange(1, 20).Draw(t, "step"))
	})
}

// checkRecords rebuilds im from its snapshot records, step at a time, and compares the result.
func checkRecords(t interface{ Fatalf(string, ...any) }, im *Image, step int) {
	edit := New(event.UUID{1}).Edit()
	for records, next := im.Records(SnapshotCursor{}, step); len(records) > 0; records, next = im.Records(next, step) {
		for _, r := range records {
			decoded, err := Decode(Append(nil, r))
			if err == nil {
				err = edit.ApplySnapshotRecord(decoded)
			}
			if err != nil {
				t.Fatalf("%+v: %v; image:\n%s", r, err, dump(im))
			}
		}
	}
	edit.Advance(im.Offset(), im.Epoch())
	if got := edit.Image(); dump(got) != dump(im) {
		t.Fatalf("got:\n%s\nwant:\n%s", dump(got), dump(im))
	}
}
