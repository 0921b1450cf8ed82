package damage

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Entry kinds in a journal frame's directory (docs/internals/formats/journal_frame.md).
const (
	EntryAppend = 1
	EntrySeal   = 10
	EntryDirect = 11
)

// Frame is a journal frame: one group commit on disk.
type Frame struct {
	Header   Location // first block: the directory and a copy of the previous frame's
	Body     Location // first payload block; Body.File is empty if there is no payload
	Sequence uint64
	Durable  uint64 // all frames below this sequence were durable at submission
	Entries  []Entry
}

// Entry is an entry in a journal frame's directory.
type Entry struct {
	Kind      byte
	Partition int32
	Topic     [16]byte
	Base, End int64
}

// Frames returns the journal frames of the latest incarnation of a store ("home", "shard-0"), in sequence order. It
// does not verify checksums, so the data directory must be undamaged.
func Frames(data, store string) ([]Frame, error) {
	chunks, err := filepath.Glob(filepath.Join(data, store, "journal", "*"))
	if err != nil {
		return nil, err
	}
	var frames []Frame
	latest := uint64(0)
	for _, path := range chunks {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		name := filepath.Join(store, "journal", filepath.Base(path))
		for at := 0; at+Block <= len(content); at += Block {
			incarnation, f, found := frameAt(name, content, at)
			if !found || incarnation < latest {
				continue
			}
			if incarnation > latest {
				latest, frames = incarnation, nil
			}
			frames = append(frames, f)
		}
	}
	if len(frames) == 0 {
		return nil, fmt.Errorf("no frame in the journal of %s: %w", store, ErrNoBlock)
	}
	slices.SortFunc(frames, func(a, b Frame) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return frames, nil
}

const (
	frameHead = 64 // bytes before the directory
	entrySize = 64

	packedVersion = 3 // the body follows the directories without padding
)

// frameAt parses the journal frame that starts at byte at, if there is one.
func frameAt(file string, content []byte, at int) (incarnation uint64, f Frame, found bool) {
	b, be := content[at:], binary.BigEndian
	if string(b[:4]) != "HWJF" {
		return 0, f, false
	}
	entries, header, body := int(be.Uint32(b[12:])), int(be.Uint16(b[6:]))*Block, int(be.Uint32(b[48:]))
	if be.Uint16(b[4:]) == packedVersion {
		header = frameHead + (entries+int(be.Uint32(b[56:])))*entrySize
	}
	if header < frameHead+entries*entrySize || header+body > len(b) {
		return 0, f, false
	}
	f = Frame{
		Header:   Location{File: file, At: int64(at), Used: int64(frameHead + entries*entrySize)},
		Sequence: be.Uint64(b[24:]), Durable: be.Uint64(b[32:]),
	}
	if body > 0 {
		f.Body = Location{File: file, At: int64(at + header), Used: int64(min(body, Block))}
	}
	for i := range entries {
		e := b[frameHead+i*entrySize:]
		f.Entries = append(f.Entries, Entry{Kind: e[0], Partition: int32(be.Uint32(e[4:])), Topic: [16]byte(e[8:24]),
			Base: int64(be.Uint64(e[32:])), End: int64(be.Uint64(e[40:]))})
	}
	return be.Uint64(b[16:]), f, true
}
