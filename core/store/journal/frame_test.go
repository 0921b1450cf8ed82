package journal

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"pgregory.net/rapid"
)

var testSecret = [16]byte{0xde, 0xad, 15: 0x42}

// sampleHeader returns a header with every field set.
func sampleHeader() Header {
	topic := event.UUID{0: 0xaa, 15: 0xbb}
	return Header{
		Incarnation: 7, Seq: 0x1122334455667788, Durable: 0x1122334455667787, Chunk: 3, Offset: 5 * event.BlockSize,
		BodyLen: 9, Previous: 0xcafebabe,
		Entries: []Entry{
			{Kind: EntryAppend, TP: event.TP{Topic: topic, Partition: 12}, Epoch: 4, Base: 100, End: 110,
				Len: 9, CRC: 0x01020304},
			{Kind: EntryTruncate, TP: event.TP{Topic: topic, Partition: 13}, Epoch: 5, Base: 90, Pos: 2},
		},
		Copy: []Entry{{Kind: EntryHighWater, TP: event.TP{Partition: -1}, Epoch: -1, Base: -1}},
	}
}

func encoded(h *Header) []byte {
	h.HeaderLen = headerSize(len(h.Entries), len(h.Copy))
	p := make([]byte, h.Size())
	h.CRC = encodeHeader(p[:h.HeaderLen], &testSecret, h)
	return p
}

func TestFrame_BytesAreGolden(t *testing.T) {
	h := sampleHeader()
	p := encoded(&h)
	golden.Frozen(t, "testdata/frame.golden", hex.Dump(p[:fixedSize+3*entrySize]))
	if rest := p[fixedSize+3*entrySize : h.HeaderLen]; !bytes.Equal(rest, make([]byte, len(rest))) {
		t.Fatal("header padding is not zero")
	}
}

func TestFrame_FutureVersionIsRejected(t *testing.T) {
	h := sampleHeader()
	p := encoded(&h)
	binary.BigEndian.PutUint16(p[4:], packedVersion+1)
	binary.BigEndian.PutUint32(p[crcAt:], keyedChecksum(&testSecret, p[:h.HeaderLen]))
	if _, ok := decodeHeader(p, &testSecret, h.Chunk, h.Offset); ok {
		t.Fatal("accepted a frame with a future version")
	}
}

func TestFrame_RoundTrip(t *testing.T) {
	h := sampleHeader()
	got, ok := decodeHeader(encoded(&h), &testSecret, h.Chunk, h.Offset)
	if !ok || !reflect.DeepEqual(got, h) {
		t.Fatalf("wrote %+v, read %+v %t", h, got, ok)
	}
}

func TestFrame_PackedBodyFollowsTheDirectories(t *testing.T) {
	h, p := sampleHeader(), make([]byte, event.BlockSize)
	h.HeaderLen = fixedSize + 3*entrySize
	h.CRC = encodeHeader(p[:h.HeaderLen], &testSecret, &h)
	golden.Frozen(t, "testdata/packed_frame.golden", hex.Dump(p[:h.HeaderLen]))
	copy(p[h.HeaderLen:], "a payload")
	got, ok := decodeHeader(p, &testSecret, h.Chunk, h.Offset)
	if !ok || !reflect.DeepEqual(got, h) || got.Size() != event.BlockSize {
		t.Fatalf("wrote %+v, read %+v %t", h, got, ok)
	}
	h.BodyLen = event.BlockSize - h.HeaderLen + 1
	h.Entries[0].Len = int32(h.BodyLen)
	p = make([]byte, 2*event.BlockSize)
	encodeHeader(p[:h.HeaderLen], &testSecret, &h)
	if _, ok := decodeHeader(p, &testSecret, h.Chunk, h.Offset); ok {
		t.Fatal("accepted a packed frame whose body extends past its header's block")
	}
}

func TestFrame_RejectsInvalidHeaders(t *testing.T) {
	rekey := func(p []byte, n int) {
		binary.BigEndian.PutUint32(p[crcAt:], keyedChecksum(&testSecret, p[:n]))
	}
	put32 := func(at int, v uint32) func(p []byte, n int) {
		return func(p []byte, n int) { binary.BigEndian.PutUint32(p[at:], v); rekey(p, n) }
	}
	tests := []struct {
		name          string
		chunk, offset int64
		change        func(p []byte, n int)
		cut           int
	}{
		{name: "other chunk", chunk: 4, offset: 5 * event.BlockSize},
		{name: "other block", chunk: 3, offset: 6 * event.BlockSize},
		{name: "less than a block", cut: event.BlockSize - 1},
		{name: "body beyond the chunk", cut: event.BlockSize},
		{name: "one bit", change: func(p []byte, _ int) { p[3000] ^= 1 }},
		{name: "magic", change: put32(0, 0)},
		{name: "newer version", change: func(p []byte, n int) { p[5]++; rekey(p, n) }},
		{name: "no header blocks", change: func(p []byte, n int) { p[7] = 0; rekey(p, n) }},
		{name: "more header blocks than bytes", change: func(p []byte, n int) { p[6] = 0xff; rekey(p, n) }},
		{name: "entries beyond the header", change: put32(12, 1<<31)},
		{name: "fewer entries than body", change: put32(12, 0)},
		{name: "copies beyond the header", change: put32(56, 100)},
		{name: "body of another length", change: put32(48, 8)},
		{
			name: "records itself as durable", change: func(p []byte, n int) {
				copy(p[32:40], p[24:32])
				p[39]++
				rekey(p, n)
			},
		},
		{name: "unknown kind", change: func(p []byte, n int) { p[fixedSize] = 77; rekey(p, n) }},
		{name: "negative length", change: put32(fixedSize+28, 1<<31)},
		{
			name: "control entry with payload", change: func(p []byte, n int) {
				p[fixedSize] = byte(EntryCreate)
				rekey(p, n)
			},
		},
		{name: "unknown kind in the copy", change: func(p []byte, n int) { p[fixedSize+2*entrySize] = 0; rekey(p, n) }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := sampleHeader()
			p := encoded(&h)
			chunk, offset := h.Chunk, h.Offset
			if tt.offset != 0 {
				chunk, offset = tt.chunk, tt.offset
			}
			if tt.change != nil {
				tt.change(p, h.HeaderLen)
			}
			if tt.cut != 0 {
				p = p[:tt.cut]
			}
			if _, ok := decodeHeader(p, &testSecret, chunk, offset); ok {
				t.Fatal("accepted")
			}
		})
	}
}

// Staged payloads stay intact when later frames share their slab, or when a group moves to a larger slab.
func TestGroup_GrowthPreservesPayloads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		j := &Journal{cfg: Config{MaxFrame: rapid.IntRange(4, 64).Draw(t, "blocks") * event.BlockSize,
			Alloc: func(n int) *event.Buffer {
				return event.NewBuffer(bytes.Repeat([]byte{0xdb}, n), event.Machine{})
			}}}
		cfg := &j.cfg
		j.avgEntries = rapid.IntRange(0, cfg.maxEntries()).Draw(t, "average entries")
		j.avgBody = rapid.IntRange(0, cfg.MaxPayload()).Draw(t, "average body")
		var frames, bodies [][]byte
		for range rapid.IntRange(1, 4).Draw(t, "frames") {
			var body []byte
			var stored [][]byte
			for range rapid.IntRange(1, min(cfg.maxEntries(), 200)).Draw(t, "entries") {
				g := &j.open
				n := rapid.IntRange(0, min(3000, cfg.MaxPayload()-g.body)).Draw(t, "bytes")
				p := bytes.Repeat([]byte{byte(len(stored) + 1)}, n)
				if g.buf == nil {
					j.initGroup(n)
				}
				j.growGroup(n)
				stored = append(stored, g.add(Entry{Kind: EntryAppend}, [][]byte{p[:n/2], p[n/2:]}))
				body = append(body, p...)
			}
			j.closeGroup()
			g := &j.closed[len(j.closed)-1]
			frame := g.frame()
			if len(frame) != g.size() || len(frame) > cfg.MaxFrame || g.header() > cfg.headerLimit() {
				t.Fatalf("frame of %d bytes, header %d, size %d", len(frame), g.header(), g.size())
			}
			if !bytes.Equal(bytes.Join(stored, nil), body) {
				t.Fatal("stored payloads differ from the staged payloads")
			}
			for i := range g.entries {
				if g.entries[i].CRC != record.Checksum(stored[i]) || int(g.entries[i].Len) != len(stored[i]) {
					t.Fatalf("entry %d has the wrong CRC or length", i)
				}
			}
			frames, bodies = append(frames, frame[g.header():]), append(bodies, body)
		}
		for i, frame := range frames {
			if want := append(bodies[i], make([]byte, len(frame)-len(bodies[i]))...); !bytes.Equal(frame, want) {
				t.Fatalf("body of frame %d is not the staged payloads plus zero padding", i)
			}
		}
	})
}

// padToBlocks zero-pads p to four blocks, so that the fuzzer does not have to generate padding.
func padToBlocks(p []byte) []byte {
	b := make([]byte, 4*event.BlockSize)
	copy(b, p)
	return b
}
