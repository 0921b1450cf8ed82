package store

import (
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// replayLine is the number of input bytes per journal entry: kind, partition, epoch, base, end, position, flags and
// payload size.
const replayLine = 8

// replayInput encodes entries as input for FuzzReplay.
func replayInput(lines ...[replayLine]int8) (p []byte) {
	for _, l := range lines {
		for _, v := range l {
			p = append(p, byte(v))
		}
	}
	return p
}

// replayFrames decodes fuzz input into frames. Most values are small, so that entries interact; a few are extreme.
func replayFrames(p []byte) *journal.Recovery {
	far := func(v byte) int64 {
		switch int8(v) {
		case 127:
			return 1<<63 - 1
		case 126:
			return record.MaxOffset
		case -128:
			return -1 << 63
		}
		return int64(int8(v))
	}
	rec := &journal.Recovery{Frames: []journal.Frame{{Seq: 1}}}
	for ; len(p) >= replayLine; p = p[replayLine:] {
		e := journal.Entry{
			Kind: journal.EntryKind(p[0]%byte(journal.EntryDirect)) + 1, TP: testTP(int(p[1] % 2)),
			Epoch: int32(far(p[2])),
			Base:  far(p[3]), End: far(p[4]), Pos: far(p[5]),
		}
		if p[0] == 255 {
			e.Kind = journal.EntryProducerSnapshot
		}
		if p[6]&1 != 0 {
			rec.Frames = append(rec.Frames, journal.Frame{Seq: uint64(len(rec.Frames) + 1)})
		}
		if p[6]&2 != 0 {
			rec.Damage = append(rec.Damage, journal.Damage{
				Seq: uint64(len(rec.Frames)), Entry: e, Err: journal.ErrPayload,
				Index: len(rec.Frames[len(rec.Frames)-1].Entries),
			})
			continue
		}
		var payload []byte
		if e.Kind.HasPayload() {
			payload = replayPayload(&e, int(p[7]))
		}
		f := &rec.Frames[len(rec.Frames)-1]
		f.Entries, f.Payload = append(f.Entries, e), append(f.Payload, payload)
	}
	return rec
}

// replayPayload returns a batch that matches e. One in eight is malformed.
func replayPayload(e *journal.Entry, n int) []byte {
	b := record.Batch(make([]byte, record.HeaderSize+n))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	b[16] = 2
	count := uint32(e.End - e.Base)
	binary.BigEndian.PutUint32(b[23:], count-1)
	binary.BigEndian.PutUint32(b[57:], count)
	b.Stamp(e.Base, e.Epoch)
	if n%8 == 7 {
		return b[n%len(b):]
	}
	return b
}

// FuzzReplay replays valid frames with arbitrary entries. Replay must reject them, or produce a state whose
// checkpoint can be decoded (invariant Z-1 of core/coretest/fuzz).
func FuzzReplay(f *testing.F) {
	const (
		prefix, create, epoch, truncate = 1, 2, 3, 4
		start, highWater, roll, remove  = 5, 6, 7, 8
	)
	f.Add(replayInput(
		[replayLine]int8{create}, [replayLine]int8{0, 0, 1, 0, 3, 0, 1, 10}, [replayLine]int8{roll, 0, 0, 3},
		[replayLine]int8{epoch, 0, 2, 3}, [replayLine]int8{0, 0, 2, 3, 9, 0, 1, 200 - 256},
		[replayLine]int8{highWater, 0, 0, 9}))
	f.Add(replayInput(
		[replayLine]int8{create, 1, 0, 5}, [replayLine]int8{0, 1, 1, 5, 8, 0, 1, 9},
		[replayLine]int8{truncate, 1, 1, 5, 0, 1, 1},
		[replayLine]int8{start, 1, 0, 7, 0, 0, 1}, [replayLine]int8{remove, 1}, [replayLine]int8{create, 1}))
	f.Add(replayInput([replayLine]int8{create}, [replayLine]int8{0, 0, 1, 0, 3, 0, 2},
		[replayLine]int8{prefix, 0, 0, 0, 0, 0, 1}))
	cut := [][replayLine]int8{ // truncate inside a lost batch
		{create}, {0, 0, 1, 0, 3, 0, 1}, {0, 0, 1, 3, 6, 0, 2}, {0, 0, 1, 6, 9, 0, 1}, {truncate, 0, 1, 4, -1},
	}
	f.Add(replayInput(cut...))
	f.Add(replayInput(append(cut, [replayLine]int8{0, 0, 1, 4, 5, 0, 2}, [replayLine]int8{epoch, 0, 2, 5})...))
	decoder := checkpointDecoder()
	f.Fuzz(func(t *testing.T, p []byte) {
		s := newOffline(smallConfig())
		s.recovery.listEntries(replayFrames(p[:min(len(p), 64*replayLine)]))
		if s.recovery.replay(&event.Buf{}) != nil {
			return
		}
		for _, part := range s.parts.live {
			part.log.Flush(part.log.End())
		}
		s.parts.checkInvariants()
		s.ckpt.seq = 1
		s.ckpt.beginCapture(nil)
		image, err := format.Unwrap(format.MagicCheckpoint, s.ckpt.image)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := decoder.Check(t, image); !ok {
			t.Fatalf("the checkpoint of the replayed state does not decode")
		}
	})
}
