package load

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/record"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// logRecord is one record of a test log.
type logRecord struct {
	partition int32
	value     []byte
}

// buildLog returns the records, including end markers, and chains that raw producers would write to two partitions.
func buildLog(t interface{ Fatal(...any) }, s Shape, producers, groups int) (log []logRecord, chains []Chain) {
	for producer := range uint32(producers) {
		templates, err := newTemplates(s, producer, -1, -1)
		if err != nil {
			t.Fatal(err)
		}
		for partition := range int32(2) {
			c := &Chain{Producer: producer, Partition: partition}
			take := func(b record.Batch) {
				records := b.Records()
				if b.Codec() != record.CodecNone {
					records, err = kgo.DefaultDecompressor().Decompress(records,
						kgo.CompressionCodecType(b.Codec()))
					if err != nil {
						t.Fatal(err)
					}
				}
				err := record.Walk(records, b.Count(), func(r *record.Record) error {
					log = append(log, logRecord{partition, slices.Clone(r.Value)})
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			for n := range groups {
				tpl := templates[n%len(templates)]
				tpl.stamp(c, int64(n)+1, int64(n))
				take(tpl.batch)
			}
			chains = append(chains, *c)
			take(endBatch(c, -1, -1, 0))
		}
	}
	return log, chains
}

func verifyLog(log []logRecord, wrote []Chain) *Verifier {
	v := NewVerifier()
	for i, r := range log {
		v.Record(r.partition, int64(i), r.value)
	}
	v.Finish(wrote)
	return v
}

var shape = Shape{RecordSize: 64, BatchSize: 500}

func TestVerifier_AcceptsIntactLog(t *testing.T) {
	for name, s := range map[string]Shape{
		"batches":    shape,
		"records":    {RecordSize: 64, BatchSize: 1},
		"compressed": {RecordSize: 64, BatchSize: 500, Codec: kgo.ZstdCompression(), Compressed: true},
	} {
		log, chains := buildLog(t, s, 2, 40)
		v := verifyLog(log, chains)
		if !v.OK() || v.Records != int64(len(log)) || v.Chains() != 4 {
			t.Errorf("%s: %d of %d records, %d chains: %q", name, v.Records, len(log), v.Chains(), v.Findings)
		}
		if v := verifyLog(log, nil); !v.OK() {
			t.Errorf("%s, without producer chains: %q", name, v.Findings)
		}
	}
}

// Each kind of damage increments its own counter and no other.
func TestVerifier_ClassifiesDamage(t *testing.T) {
	per := shape.Records()
	if per < 4 {
		t.Fatalf("%d records in a batch are too few for this test", per)
	}
	remove := func(log []logRecord, from, n int) []logRecord { return slices.Delete(log, from, from+n) }
	for name, c := range map[string]struct {
		damage func(log []logRecord) []logRecord
		want   string // kind and count
	}{
		"a batch is lost":         {func(l []logRecord) []logRecord { return remove(l, 3*per, per) }, "lost 1"},
		"three batches are lost":  {func(l []logRecord) []logRecord { return remove(l, 3*per, 3*per) }, "lost 3"},
		"the first batch is lost": {func(l []logRecord) []logRecord { return remove(l, 0, per) }, "lost 1"},
		"the last batch is lost":  {func(l []logRecord) []logRecord { return remove(l, 9*per, per) }, "lost 1"},
		"a record is lost":        {func(l []logRecord) []logRecord { return remove(l, 3*per+2, 1) }, "lost 1"},
		"the last record is lost": {func(l []logRecord) []logRecord { return remove(l, 4*per-1, 1) }, "lost 1"},
		"the end marker is lost":  {func(l []logRecord) []logRecord { return remove(l, 10*per, 1) }, "lost 1"},
		"the log is truncated": {func(l []logRecord) []logRecord {
			return remove(l, 8*per, 2*per+1)
		}, "lost 3"},
		"a batch is duplicated": {func(l []logRecord) []logRecord {
			return slices.Insert(l, 4*per, l[3*per:4*per]...)
		}, "duplicated 1"},
		"an old batch is duplicated": {func(l []logRecord) []logRecord {
			return slices.Insert(l, 8*per, l[3*per:4*per]...)
		}, "duplicated 1"},
		"a record is duplicated": {func(l []logRecord) []logRecord {
			return slices.Insert(l, 3*per+2, l[3*per+1])
		}, "duplicated 1"},
		"the end marker is duplicated": {func(l []logRecord) []logRecord {
			return slices.Insert(l, 10*per, l[10*per])
		}, "duplicated 1"},
		"two batches are swapped": {func(l []logRecord) []logRecord {
			moved := slices.Clone(l[3*per : 4*per])
			return slices.Insert(remove(l, 3*per, per), 4*per, moved...)
		}, "reordered 1"},
		"two records are swapped": {func(l []logRecord) []logRecord {
			l[3*per+2], l[3*per+1] = l[3*per+1], l[3*per+2]
			return l
		}, "reordered 1"},
		"a filler is altered": {func(l []logRecord) []logRecord { l[3*per+1].value[40] ^= 1; return l }, "altered 1"},
		"a head is altered":   {func(l []logRecord) []logRecord { l[3*per].value[50] ^= 1; return l }, "altered 1"},
		"a hash is altered": {func(l []logRecord) []logRecord {
			l[3*per].value[atStamp+8] ^= 1
			return l
		}, "altered 1"},
		"a value is from another batch": {func(l []logRecord) []logRecord {
			copy(l[3*per+1].value, l[2*per+1].value)
			return l
		}, "altered 2"}, // the record and its successor, which is chained to the original
		"a record is shorter": {func(l []logRecord) []logRecord {
			l[3*per+1].value = l[3*per+1].value[:5]
			return l
		}, "altered 1"},
	} {
		log, chains := buildLog(t, shape, 1, 10)
		v := verifyLog(c.damage(log), chains)
		got := map[string]int64{
			"lost": v.Lost, "duplicated": v.Duplicated, "reordered": v.Reordered, "altered": v.Altered,
			"unexpected": v.Unexpected,
		}
		kind, count, _ := strings.Cut(c.want, " ")
		if got[kind] != int64(count[0]-'0') || len(v.Findings) == 0 ||
			!strings.HasPrefix(v.Findings[0], kind) && kind != "reordered" {
			t.Errorf("%s: %v, want %s: %q", name, got, c.want, v.Findings)
		}
		for other, n := range got {
			if other != kind && n != 0 {
				t.Errorf("%s: %v, want %s only: %q", name, got, c.want, v.Findings)
			}
		}
	}
}

// Extra or entirely missing chains are found by comparison with the producers' chains.
func TestVerifier_ComparesWithTheProducers(t *testing.T) {
	log, chains := buildLog(t, shape, 2, 5)
	if v := verifyLog(log, chains[1:]); v.Unexpected != 1 {
		t.Errorf("extra chain not detected: %q", v.Findings)
	}
	if v := verifyLog(log[:5*shape.Records()+1], chains); v.Lost != 3*5 {
		t.Errorf("three chains are missing: lost %d: %q", v.Lost, v.Findings)
	}
	chains[0].Groups++
	if v := verifyLog(log, chains); v.OK() {
		t.Error("a missing acknowledged group was not detected")
	}
}

// Compressed batches have only cyclic sequence numbers, but even the loss of a whole cycle is detected.
func TestVerifier_FollowsCompressedBatches(t *testing.T) {
	s := Shape{RecordSize: 64, BatchSize: 500, Codec: kgo.Lz4Compression(), Compressed: true}
	per, cycle := s.Records(), s.templateCount()
	for _, lost := range []int{1, 2, cycle - 2, cycle} {
		log, chains := buildLog(t, s, 1, 3*cycle)
		v := verifyLog(slices.Delete(log, 5*per, (5+lost)*per), chains)
		if v.Lost != int64(lost) {
			t.Errorf("removed %d batches, got %d lost: %q", lost, v.Lost, v.Findings)
		}
	}
	log, chains := buildLog(t, s, 1, 3*cycle)
	if v := verifyLog(slices.Insert(log, 6*per, log[5*per:6*per]...), chains); v.Duplicated == 0 {
		t.Errorf("duplicated batch not detected: %q", v.Findings)
	}
}

func TestVerifier_DetectsAnySingleChange(t *testing.T) {
	whole, chains := buildLog(t, shape, 2, 6)
	rapid.Check(t, func(t *rapid.T) {
		log := slices.Clone(whole)
		at := rapid.IntRange(0, len(log)-1).Draw(t, "record")
		switch rapid.SampledFrom([]string{"lose", "duplicate", "move", "alter"}).Draw(t, "damage") {
		case "lose":
			log = slices.Delete(log, at, at+1)
		case "duplicate":
			log = slices.Insert(log, rapid.IntRange(0, len(log)).Draw(t, "to"), log[at])
		case "move":
			r := log[at]
			var same []int // positions in the same chain, so that the move changes its order
			for i, other := range log {
				if other.partition == r.partition && value(other.value).producer() == value(r.value).producer() &&
					i != at {
					same = append(same, i)
				}
			}
			log = slices.Insert(slices.Delete(log, at, at+1), rapid.SampledFrom(same).Draw(t, "to"), r)
		case "alter":
			v := slices.Clone(log[at].value)
			i := rapid.IntRange(0, len(v)-1).Draw(t, "byte")
			if value(v).isHead() && i >= atSent && i < atSent+8 {
				i = 0 // the send time is covered only by the batch checksum
			}
			v[i] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			log[at].value = v
		}
		if verifyLog(log, chains).OK() {
			t.Fatal("damage was not detected")
		}
	})
}
