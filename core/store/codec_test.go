package store

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

func sampleHardState() HardState {
	return HardState{
		Directory: event.UUID{1}, Cluster: event.UUID{2}, Node: 3, Term: 4, Vote: -1,
		Super: journal.Superblock{
			Secret: [16]byte{5}, Incarnation: 6, First: 7, Durable: 8, ChunkSize: 10, Chunks: 12,
		},
		Generation: 9, HasJournal: true, Clean: true, ShardIncarnations: []uint64{13, 14},
	}
}

func TestHard_RoundTrips(t *testing.T) {
	want := sampleHardState()
	got, save, err := decodeHard(format.Wrap(format.MagicHardState, encodeHard(&want, 11)))
	if err != nil || save != 11 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, save %d, %v", got, save, err)
	}
}

func TestEnvelope_RejectsEveryFlippedByte(t *testing.T) {
	hard := sampleHardState()
	whole := format.Wrap(format.MagicHardState, encodeHard(&hard, 1))
	for i := range whole {
		p := bytes.Clone(whole)
		p[i] ^= 0x40
		if _, err := format.Unwrap(format.MagicHardState, p); err == nil {
			t.Errorf("byte %d flipped: got no error", i)
		}
	}
	for n := range whole {
		if _, err := format.Unwrap(format.MagicHardState, whole[:n]); err == nil {
			t.Errorf("truncated to %d bytes: got no error", n)
		}
	}
	if _, err := format.Unwrap(format.MagicHardState, make([]byte, 4096)); !errors.Is(err, format.ErrEmpty) {
		t.Errorf("all zeros: got %v, want ErrEmpty", err)
	}
	if _, err := format.Unwrap(format.MagicIdentity, whole); err == nil {
		t.Error("hard state was accepted as a identity")
	}
}

// wrapNewerVersion returns an envelope of the next format version.
func wrapNewerVersion(magic uint32, payload []byte) []byte {
	return withVersion(byte(FormatVersion+1), format.Wrap(magic, payload))
}

// withVersion changes the version of an envelope and fixes its checksum.
func withVersion(version byte, p []byte) []byte {
	p[4] = version
	clear(p[16:20])
	sum := record.Checksum(p)
	return append(p[:16:16], append([]byte{byte(sum), byte(sum >> 8), byte(sum >> 16), byte(sum >> 24)}, p[20:]...)...)
}

func TestEnvelope_ReportsNewerVersion(t *testing.T) {
	if _, err := format.Unwrap(format.MagicHardState,
		wrapNewerVersion(format.MagicHardState, []byte("any payload"))); !errors.Is(err, format.ErrNewerVersion) {
		t.Errorf("got %v, want ErrNewerVersion", err)
	}
}

func TestValidateDir_TellsOlderVersionsFromDamage(t *testing.T) {
	const corrupt = 0
	for name, c := range map[string]struct {
		versions [2]byte // the second slot has the later save
		served   bool    // a metadata store that has recorded its shards
		refused  bool
	}{
		"a shard or a new metadata store": {[2]byte{8, 8}, false, false},
		"the base level":                  {[2]byte{10, 10}, true, false},
		"an interrupted finalization":     {[2]byte{9, 10}, true, false},
		"an unknown layout":               {[2]byte{7, 7}, false, true},
		"never finalized":                 {[2]byte{8, 8}, true, true},
		"below the base level":            {[2]byte{9, 9}, true, true},
		"and catching up":                 {[2]byte{8, 9}, false, true},
		"and a corrupt slot":              {[2]byte{corrupt, 9}, true, true},
	} {
		e, hard := &dirContents{chunks: 1}, HardState{}
		if c.served {
			hard.ShardIncarnations = []uint64{1}
		}
		for i, version := range c.versions {
			p := withVersion(version, format.Wrap(format.MagicHardState, encodeHard(&hard, uint64(1+i))))
			if version == corrupt {
				p[30]++
			}
			e.hard[i].value, e.hard[i].save, e.hard[i].err = decodeHard(p)
		}
		if r := validateDir(e).refusal; (r != nil) != c.refused || r != nil && !r.OtherVersion {
			t.Errorf("%s: got the refusal %+v", name, r)
		}
	}
}

// sampleBatch returns a batch of n records starting at offset base.
func sampleBatch(base int64, n int, epoch int32) record.Batch {
	w := record.NewBuilder()
	w.BaseOffset, w.LeaderEpoch = base, epoch
	for range n {
		w.Add(77, nil, []byte("value"))
	}
	return w.Build()
}

func sampleImage() *image {
	l := log.New(log.Settings{SegmentBytes: 100, IndexInterval: 10}, 5)
	l.Append(sampleBatch(5, 3, 2))
	l.Roll()
	l.Append(sampleBatch(8, 1, 3))
	return &image{directory: event.UUID{1}, generation: 4, seq: 99,
		parts: []imagePartition{
			{tp: testTP(1), count: 2, hw: 7, log: l, derived: []byte("state"), lastBlockCRC: 5,
				damage: []Damage{{From: 8, To: 9, Reason: "corrupt", Kept: true}}},
			{tp: testTP(2), hw: -1, log: log.New(log.Settings{}, 0)},
		},
		deleted: []imageDeletion{{tp: testTP(3), count: 1, done: true}}}
}

func TestImage_RoundTrips(t *testing.T) {
	want := sampleImage().encode()
	m, err := decodeImage(log.Settings{}, format.Wrap(format.MagicCheckpoint, want))
	if err != nil {
		t.Fatal(err)
	}
	if got := m.encode(); !bytes.Equal(got, want) {
		t.Errorf("round trip changed %x to %x", want, got)
	}
	if !reflect.DeepEqual(m.deleted, sampleImage().deleted) ||
		!reflect.DeepEqual(m.parts[0].damage, sampleImage().parts[0].damage) {
		t.Errorf("got %+v", m)
	}
}

func TestFormats_AreFrozen(t *testing.T) {
	var got strings.Builder
	add := func(name string, p []byte) { fmt.Fprintf(&got, "%s %x\n", name, p) }
	add("hard-state", format.Wrap(format.MagicHardState, encodeHard(golden.Fill(&HardState{}), 3)))
	add("identity", format.Wrap(format.MagicIdentity, encodeIdentity(identity{event.UUID{1}, 2})))
	m := sampleImage()
	add("checkpoint", format.Wrap(format.MagicCheckpoint, m.encode()))
	l := m.parts[0].log
	add("index", format.Wrap(format.MagicIndex, encodeIndex(testTP(1), &l.Segments()[0])))
	l.Inherit(event.Compaction{Purged: 6, Rewritten: 8})
	add("compacted-log", l.AppendTo(nil))
	descriptor := golden.Fill(&format.Descriptor{})
	descriptor.Headers = make([]byte, 3*record.HeaderSize)
	add("direct-entry", descriptor.AppendTo(nil))
	golden.Frozen(t, "testdata/frozen.txt", got.String())
}

func TestTail_EqualsAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var x tail
		var list []tailBatch
		files := []*segmentFile{{base: 0}}
		next, pos := int64(0), int64(0)
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0:
				if pos > 0 {
					files, pos = append(files, &segmentFile{base: next}), 0
				}
			case 1:
				to := rapid.Int64Range(0, next).Draw(t, "drop")
				x.dropBelow(to, &event.Buf{})
				for len(list) > 0 && list[0].next <= to {
					list = list[1:]
				}
			default:
				b := tailBatch{base: next, next: next + rapid.Int64Range(1, 3).Draw(t, "n"), file: files[len(files)-1],
					pos:   pos,
					batch: bytes.Repeat([]byte{byte(next)}, rapid.IntRange(1, 9).Draw(t, "size"))}
				x.push(b)
				list = append(list, b)
				next, pos = b.next, b.end()
			}
			if len(x.live()) != len(list) {
				t.Fatalf("%d batches, want %d", len(x.live()), len(list))
			}
		}
		for _, b := range list {
			at := rapid.Int64Range(b.pos, b.end()-1).Draw(t, "at")
			if got := x.at(b.file.base, at); got == nil || got.base != b.base {
				t.Fatalf("byte %d of segment %d: did not find batch [%d, %d)", at, b.file.base, b.base, b.next)
			}
			if got := x.containing(b.next - 1); got == nil || got.base != b.base {
				t.Fatalf("offset %d is not found", b.next-1)
			}
			part := make([]byte, b.end()-at)
			if n := x.copyTo(part, b.file, at); n != len(part) || !bytes.Equal(part, b.batch[at-b.pos:]) {
				t.Fatalf("wrong bytes in [%d, %d): %x", at, b.end(), part[:n])
			}
		}
	})
}
