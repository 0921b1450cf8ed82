package files

import (
	"encoding/hex"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// List returns the entries of directory f in name order. If any names are unknown, it appends an entry of Kind
// FileNone whose Size is their count.
func (d *Dir) List(f event.File) ([]event.FileInfo, error) {
	entries, err := os.ReadDir(d.Path(f))
	if err != nil {
		return nil, err
	}
	infos := make([]event.FileInfo, 0, len(entries)+1)
	unknown := int64(0)
	for _, entry := range entries {
		file, ok := Parse(f, entry.Name())
		if !ok || file.IsDir() != entry.IsDir() {
			unknown++
			continue
		}
		info := event.FileInfo{File: file}
		if !entry.IsDir() {
			stat, err := entry.Info()
			if os.IsNotExist(err) {
				continue // removed since the directory was read
			}
			if err != nil {
				return nil, err
			}
			info.Size = stat.Size()
		}
		infos = append(infos, info)
	}
	if unknown > 0 {
		infos = append(infos, event.FileInfo{Size: unknown})
	}
	return infos, nil
}

// Parse returns the file that name denotes in directory dir. It accepts only names that Path produces (FS-3).
func Parse(dir event.File, name string) (event.File, bool) {
	f, ok := parseEntry(dir, name)
	if !ok || f.Dir() != dir || path.Base(f.Path()) != name {
		return event.File{}, false
	}
	return f, true
}

// ParseStore parses the name of a store directory, such as "home" (the metadata store) or "shard-0".
func ParseStore(name string) (event.Machine, bool) {
	m := event.MetadataManager
	if number, ok := strings.CutPrefix(name, "shard-"); ok {
		n, err := strconv.ParseUint(number, 10, 8)
		if err != nil {
			return m, false
		}
		m = event.Machine{Role: event.RoleShard, Index: uint8(n)}
	}
	return m, name == event.File{Kind: event.DirStore, Store: m}.Path()
}

func parseEntry(dir event.File, name string) (event.File, bool) {
	f := event.File{Store: dir.Store}
	switch dir.Kind {
	case event.DirStore:
		return parseStoreEntry(f, name)
	case event.DirJournal:
		if number, ok := strings.CutSuffix(name, ".index"); ok {
			return parseNumbered(f, event.FileChunkIndex, number)
		}
		return parseNumbered(f, event.FileChunk, name)
	case event.DirTopics:
		return parseTopicsEntry(f, name)
	case event.DirPartition:
		f.Topic, f.Partition = dir.Topic, dir.Partition
		if base, ok := strings.CutSuffix(name, ".log"); ok {
			return parseSegment(f, event.FileSegment, base)
		}
		base, ok := strings.CutSuffix(name, ".index")
		if !ok {
			return f, false
		}
		return parseSegment(f, event.FileIndex, base)
	}
	return f, false
}

func parseStoreEntry(f event.File, name string) (event.File, bool) {
	switch name {
	case "hard-state":
		f.Kind = event.FileHardState
	case "reserve":
		f.Kind = event.FileReserve
	case "journal":
		f.Kind = event.DirJournal
	case "topics":
		f.Kind = event.DirTopics
	default:
		number, ok := strings.CutPrefix(name, "checkpoint-")
		if !ok {
			return f, false
		}
		return parseNumbered(f, event.FileCheckpoint, number)
	}
	return f, true
}

func parseNumbered(f event.File, kind event.FileKind, digits string) (event.File, bool) {
	n, err := strconv.ParseInt(digits, 10, 64)
	f.Kind, f.Base = kind, n
	return f, err == nil && n >= 0
}

// parseSegment parses a base offset, optionally followed by a dash and a revision.
func parseSegment(f event.File, kind event.FileKind, name string) (event.File, bool) {
	base, revision, compacted := strings.Cut(name, "-")
	if compacted {
		n, err := strconv.ParseUint(revision, 10, 32)
		if err != nil {
			return f, false
		}
		f.Revision = uint32(n)
	}
	return parseNumbered(f, kind, base)
}

func parseTopicsEntry(f event.File, name string) (event.File, bool) {
	if name == "identity" {
		f.Kind = event.FileIdentity
		return f, true
	}
	f.Kind = event.DirPartition
	if base, ok := strings.CutSuffix(name, ".deleted"); ok {
		f.Kind, name = event.DirTombstone, base
	}
	id, number, ok := strings.Cut(name, "-")
	if !ok || len(id) != hex.EncodedLen(len(f.Topic)) {
		return f, false
	}
	if _, err := hex.Decode(f.Topic[:], []byte(id)); err != nil {
		return f, false
	}
	n, err := strconv.ParseInt(number, 10, 32)
	f.Partition = int32(n)
	return f, err == nil && n >= 0
}
