package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
)

// ReadStore reads m's store in the data directory root. Segments are read only on demand. Missing files and
// directories count as empty. Unreadable blocks are recorded in the result instead of causing an error.
func ReadStore(root string, m event.Machine) (*store.Files, error) {
	r := storeReader{root: root, journal: true}
	return r.read(m), r.err
}

// ReadStoreWithoutJournal is like ReadStore, but lists the journal chunks without reading them.
func ReadStoreWithoutJournal(root string, m event.Machine) (*store.Files, error) {
	r := storeReader{root: root}
	return r.read(m), r.err
}

// ReadDiscardedMetadata is ReadStoreWithoutJournal for the metadata store that was set aside in root.
func ReadDiscardedMetadata(root string) (*store.Files, error) {
	r := storeReader{root: root, suffix: DiscardedSuffix}
	return r.read(event.MetadataManager), r.err
}

// ReadStoreIDs returns store.Examination.Directories of m's store, and reads only the two files that hold them.
func ReadStoreIDs(root string, m event.Machine) ([]event.UUID, error) {
	r, f := storeReader{root: root}, &store.Files{Machine: m}
	f.Hard, _ = r.file(event.File{Kind: event.FileHardState, Store: m})
	f.Identity, _ = r.file(event.File{Kind: event.FileIdentity, Store: m})
	return store.Examine(f).Directories, r.err
}

// ReadStoreID returns the ID in the hard state of m's store, or zero. The identity file alone may be left from an
// interrupted format, which the next one repeats with another ID.
func ReadStoreID(root string, m event.Machine) event.UUID {
	r, f := storeReader{root: root}, &store.Files{Machine: m}
	f.Hard, _ = r.file(event.File{Kind: event.FileHardState, Store: m}) // Recovery reports an error.
	if ids := store.Examine(f).Directories; len(ids) > 0 {
		return ids[0]
	}
	return event.UUID{}
}

// A FillFunc puts the bytes that are stored in retained journal chunks into p, which holds the bytes of a segment file
// from pos on. Its results are those of store.RetainedRanges.Fill.
type FillFunc func(p []byte, pos int64) (n int, err error)

// FindRetained returns the FillFunc of the segment file at path, according to the checkpoint of the store that contains
// it. It returns nil if path is not that of a segment in a store.
func FindRetained(path string) (FillFunc, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	partitionDir := filepath.Dir(path)
	storeDir := filepath.Dir(filepath.Dir(partitionDir))
	m, isStore := ParseStore(filepath.Base(storeDir))
	partition, isPartition := Parse(event.File{Kind: event.DirTopics, Store: m}, filepath.Base(partitionDir))
	segment, isSegment := Parse(partition, filepath.Base(path))
	if !isStore || !isPartition || !isSegment {
		return nil, nil
	}
	found, err := ReadStoreWithoutJournal(filepath.Dir(storeDir), m)
	if err != nil {
		return nil, err
	}
	x := store.Examine(found)
	ranges := x.Retained(segment)
	return func(p []byte, pos int64) (int, error) { return ranges.Fill(p, pos, found.Segment) }, nil
}

// ListPartitions returns the partitions that have a directory in m's store, in name order. It skips those pending
// deletion.
func ListPartitions(root string, m event.Machine) ([]event.TP, error) {
	r := storeReader{root: root}
	dirs, _ := r.list(event.File{Kind: event.DirTopics, Store: m}, event.DirPartition)
	held := make([]event.TP, len(dirs))
	for i, f := range dirs {
		held[i] = f.TP()
	}
	return held, r.err
}

// storeReader reads files under root and keeps the first error. A missing file or directory is not an error.
type storeReader struct {
	root    string
	suffix  string // follows the name of the store
	journal bool   // also read the journal chunks
	err     error
}

func (r *storeReader) read(m event.Machine) *store.Files {
	f := &store.Files{Machine: m, Segment: r.segment}
	small := func(file event.File) []byte {
		data, unread := r.file(file)
		for _, at := range unread {
			f.Unread = append(f.Unread, store.Finding{
				File: file, Pos: at, Text: fmt.Sprintf("I/O error reading the block at byte %d", at),
			})
		}
		return data
	}
	f.Hard = small(event.File{Kind: event.FileHardState, Store: m})
	f.Identity = small(event.File{Kind: event.FileIdentity, Store: m})
	for i := range f.Checkpoints {
		f.Checkpoints[i] = small(event.File{Kind: event.FileCheckpoint, Store: m, Base: int64(i)})
	}
	chunks, _ := r.list(event.File{Kind: event.DirJournal, Store: m}, event.FileChunk)
	for _, c := range chunks {
		f.Chunks = append(f.Chunks, journal.ChunkImage{Number: c.Base})
	}
	dirs, _ := r.list(event.File{Kind: event.DirTopics, Store: m}, event.DirPartition, event.DirTombstone)
	f.Partitions = len(dirs)
	_, f.Foreign = r.list(event.File{Kind: event.DirStore, Store: m})
	if r.journal {
		r.readRing(f)
	}
	return f
}

// readRing reads the chunks that recovery would read, which excludes retained ones.
func (r *storeReader) readRing(f *store.Files) {
	x := store.Examine(f)
	for i := range f.Chunks {
		chunk := &f.Chunks[i]
		if x.Refusal != nil || !x.Ring.Contains(chunk.Number) {
			continue
		}
		var unread []int64
		chunk.Data, unread = r.file(event.File{Kind: event.FileChunk, Store: f.Machine, Base: chunk.Number})
		for _, at := range unread {
			chunk.Unreadable = append(chunk.Unreadable, journal.Span{From: at, To: at + event.BlockSize})
		}
	}
}

func (r *storeReader) path(f event.File) string {
	name, rest, _ := strings.Cut(f.Path(), "/")
	return filepath.Join(r.root, name+r.suffix, filepath.FromSlash(rest))
}

func (r *storeReader) fail(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) && r.err == nil {
		r.err = err
	}
}

// file reads f. Unreadable blocks are returned as zeros, with their offsets in unread.
func (r *storeReader) file(f event.File) (data []byte, unread []int64) {
	data, err := os.ReadFile(r.path(f))
	if errors.Is(err, unix.EIO) {
		data, unread, err = readSkippingBadBlocks(r.path(f))
	}
	r.fail(err)
	return data, unread
}

// readSkippingBadBlocks reads a file block by block, because a larger read stops at the first bad block.
func readSkippingBadBlocks(path string) (data []byte, unread []int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }() // opened read-only
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	data = make([]byte, info.Size())
	for at := int64(0); at < info.Size(); at += event.BlockSize {
		_, err := f.ReadAt(data[at:min(at+event.BlockSize, info.Size())], at)
		if errors.Is(err, unix.EIO) {
			unread = append(unread, at)
		} else if err != nil && !errors.Is(err, io.EOF) {
			return nil, nil, err
		}
	}
	return data, unread, nil
}

// segment reads up to n bytes of f at offset at. A missing file counts as empty.
func (r *storeReader) segment(f event.File, at, n int64) ([]byte, error) {
	file, err := os.Open(r.path(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	p := make([]byte, n)
	got, err := file.ReadAt(p, at)
	closed := file.Close()
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return p[:got], errors.Join(err, closed)
}

// list returns the entries of the given kinds in dir, and whether dir contains unknown names.
func (r *storeReader) list(dir event.File, kinds ...event.FileKind) (found []event.File, foreign bool) {
	entries, err := os.ReadDir(r.path(dir))
	r.fail(err)
	for _, e := range entries {
		f, ok := Parse(dir, e.Name())
		if !ok || f.IsDir() != e.IsDir() {
			foreign = true
			continue
		}
		if slices.Contains(kinds, f.Kind) {
			found = append(found, f)
		}
	}
	return found, foreign
}
