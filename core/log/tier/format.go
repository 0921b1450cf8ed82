package tier

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
)

// The layouts are specified in docs/internals/formats/tiered-storage.md.
const (
	manifestMagic  = "HWTM"
	indexMagic     = "HWTI"
	producersMagic = "HWTP"
	formatVersion  = 1
	headerSize     = 4 + 1 + 4 // magic, version, total length
	checksumSize   = 4
	segmentSize    = 20 + 5*8 + 4
	blockSize      = 2*8 + 5*4
	abortedSize    = 3 * 8
)

// Manifest lists what remote storage holds of a partition, and all else that is needed to restore it.
type Manifest struct {
	Topic      string
	Partitions int32
	Configs    []event.ConfigEntry
	Written    int64            // Unix milliseconds
	Start      int64            // the log start offset when it was written
	Epochs     []log.EpochEntry // leader epochs of the segments
	Segments   []Segment        // in order of offset and of ID, without gaps
}

// Segment is a run of uploaded batches, normally one local segment. It covers the offsets [Base, End).
type Segment struct {
	Index        event.ObjectRef // its ID is also that of the data objects
	Base, End    int64
	Size         int64 // bytes of batches
	MaxTimestamp int64 // -1 for none
	Uploaded     int64 // Unix milliseconds
	Parts        int32 // number of data objects
}

// Block is the unit of verification: whole batches, followed by the aborted transactions that have a batch among
// them. A segment's index lists its blocks in offset order.
type Block struct {
	End          int64 // offset after the last batch
	MaxTimestamp int64
	Part, Pos    int32 // data object, and byte position in it
	Size         int32 // bytes of batches
	Aborted      int32 // number of transactions
	Checksum     uint32
}

// Length returns the bytes that b takes in its data object.
func (b *Block) Length() int64 { return int64(b.Size) + int64(b.Aborted)*abortedSize }

// Verify reports whether data, which starts at the position of b, holds the uploaded bytes.
func (b *Block) Verify(data []byte) bool {
	return int64(len(data)) >= b.Length() && record.Checksum(data[:b.Length()]) == b.Checksum
}

// aborted decodes the aborted transactions that follow the batches in data, which must have passed Verify.
func (b *Block) aborted(data []byte) (list producer.Aborted) {
	r := wire.NewReader(data[b.Size:b.Length()])
	for r.Len() > 0 {
		list = append(list, producer.Txn{Producer: r.Int64(), First: r.Int64(), Marker: r.Int64()})
	}
	return list
}

// appendAborted appends the encoding of list, which follows the batches of a block.
func appendAborted(dst []byte, list producer.Aborted) []byte {
	w := wire.NewWriter(dst)
	for _, txn := range list {
		writeInts(w, txn.Producer, txn.First, txn.Marker)
	}
	return w.Bytes()
}

// End returns the offset after the last record, or Start if that is higher.
func (m *Manifest) End() int64 {
	if len(m.Segments) == 0 {
		return m.Start
	}
	return max(m.Start, m.Segments[len(m.Segments)-1].End)
}

// LastEpoch returns the leader epoch of the last record, or -1.
func (m *Manifest) LastEpoch() int32 {
	if len(m.Epochs) == 0 {
		return -1
	}
	return m.Epochs[len(m.Epochs)-1].Epoch
}

// find returns the index of the first segment that ends after offset.
func (m *Manifest) find(offset int64) int {
	return sort.Search(len(m.Segments), func(i int) bool { return m.Segments[i].End > offset })
}

// HasSegment reports whether m lists the segment with the given ID.
func (m *Manifest) HasSegment(id event.ObjectID) bool {
	_, found := slices.BinarySearchFunc(m.Segments, id, func(s Segment, id event.ObjectID) int {
		return CompareIDs(s.Index.ID, id)
	})
	return found
}

// Encode returns the object that holds m.
func (m *Manifest) Encode() []byte {
	w := wire.NewWriter(make([]byte, headerSize, 1024+len(m.Segments)*segmentSize))
	w.CompactString(m.Topic)
	w.Int32(m.Partitions)
	w.CompactArray(len(m.Configs))
	for _, c := range m.Configs {
		w.CompactString(c.Key)
		w.CompactString(c.Value)
	}

	writeInts(w, m.Written, m.Start)
	w.CompactArray(len(m.Epochs))
	for _, e := range m.Epochs {
		w.Int32(e.Epoch)
		w.Int64(e.Start)
	}

	w.CompactArray(len(m.Segments))
	for _, s := range m.Segments {
		w.Int32(s.Index.ID.Epoch)
		w.Int64(s.Index.ID.Sequence)
		w.Int32(s.Index.Size)
		w.Uint32(s.Index.Checksum)
		writeInts(w, s.Base, s.End, s.Size, s.MaxTimestamp, s.Uploaded)
		w.Int32(s.Parts)
	}
	return seal(manifestMagic, w.Bytes())
}

// DecodeManifest verifies and decodes a manifest. The result does not alias object.
func DecodeManifest(object []byte) (*Manifest, error) {
	r, err := open(manifestMagic, object)
	if err != nil {
		return nil, err
	}

	m := &Manifest{Topic: r.CompactString(), Partitions: r.Int32()}
	for range r.CompactArray(2) {
		m.Configs = append(m.Configs, event.ConfigEntry{Key: r.CompactString(), Value: r.CompactString()})
	}
	m.Written = r.Int64()
	m.Start = r.Int64()
	for range r.CompactArray(12) {
		m.Epochs = append(m.Epochs, log.EpochEntry{Epoch: r.Int32(), Start: r.Int64()})
	}

	count := r.CompactArray(segmentSize)
	m.Segments = slices.Grow(m.Segments, count)
	for range count {
		s := Segment{
			Index: event.ObjectRef{
				ID: event.ObjectID{Epoch: r.Int32(), Sequence: r.Int64()}, Size: r.Int32(), Checksum: r.Uint32(),
			},
			Base: r.Int64(), End: r.Int64(), Size: r.Int64(), MaxTimestamp: r.Int64(), Uploaded: r.Int64(),
			Parts: r.Int32(),
		}
		if !m.canAppend(&s) {
			r.Fail(fmt.Errorf("segment [%d, %d) is invalid or out of order", s.Base, s.End))
		}
		m.Segments = append(m.Segments, s)
	}
	return m, r.End()
}

// canAppend reports whether s is well formed and continues the segments of m.
func (m *Manifest) canAppend(s *Segment) bool {
	if s.Base < 0 || s.End <= s.Base || s.Index.Size <= 0 || s.Parts <= 0 {
		return false
	}
	if len(m.Segments) == 0 {
		return s.Base <= m.Start
	}
	last := &m.Segments[len(m.Segments)-1]
	return s.Base == last.End && CompareIDs(s.Index.ID, last.Index.ID) > 0
}

// encodeIndex returns the index object of a segment with the given blocks.
func encodeIndex(blocks []Block) []byte {
	w := wire.NewWriter(make([]byte, headerSize, headerSize+len(blocks)*blockSize+checksumSize))
	for _, b := range blocks {
		writeInts(w, b.End, b.MaxTimestamp)
		for _, n := range [...]int32{b.Part, b.Pos, b.Size, b.Aborted} {
			w.Int32(n)
		}
		w.Uint32(b.Checksum)
	}
	return seal(indexMagic, w.Bytes())
}

// DecodeIndex verifies that object is the index of s, and returns its blocks.
func (s *Segment) DecodeIndex(object []byte) ([]Block, error) {
	r, err := open(indexMagic, object)
	if err != nil {
		return nil, err
	}
	if RefTo(s.Index.ID, object) != s.Index {
		return nil, errors.New("it is not the index that the manifest names")
	}

	blocks := make([]Block, 0, len(object)/blockSize)
	last := Block{End: s.Base}
	for r.Len() > 0 {
		b := Block{
			End: r.Int64(), MaxTimestamp: r.Int64(), Part: r.Int32(), Pos: r.Int32(), Size: r.Int32(),
			Aborted: r.Int32(), Checksum: r.Uint32(),
		}
		wellFormed := b.Size > 0 && b.Aborted >= 0 && b.Length() <= maxBlockBytes
		if !wellFormed || !b.follows(&last) {
			r.Fail(fmt.Errorf("the block that ends at offset %d is invalid or out of order", b.End))
		}
		blocks = append(blocks, b)
		last = b
	}

	if last.End != s.End || last.Part != s.Parts-1 {
		r.Fail(fmt.Errorf("it ends at offset %d, but its segment at %d", last.End, s.End))
	}
	return blocks, r.End()
}

// follows reports whether b has later offsets than previous, and is stored directly after it.
func (b *Block) follows(previous *Block) bool {
	continuesPart := b.Part == previous.Part && int64(b.Pos) == int64(previous.Pos)+previous.Length()
	startsNextPart := b.Part == previous.Part+1 && b.Pos == 0
	return b.End > previous.End && (continuesPart || startsNextPart)
}

// maxBlockBytes is far above the largest batch. It bounds what a reader allocates.
const maxBlockBytes = 256 << 20

// RefTo returns the reference to a well-formed manifest or index.
func RefTo(id event.ObjectID, object []byte) event.ObjectRef {
	sum := binary.BigEndian.Uint32(object[len(object)-checksumSize:])
	return event.ObjectRef{ID: id, Size: int32(len(object)), Checksum: sum}
}

// seal fills in the header at the front of object, and appends the checksum.
func seal(magic string, object []byte) []byte {
	copy(object, magic)
	object[len(magic)] = formatVersion
	binary.BigEndian.PutUint32(object[len(magic)+1:], uint32(len(object)+checksumSize))
	return binary.BigEndian.AppendUint32(object, record.Checksum(object))
}

// open verifies what seal has written, and returns a reader for the content.
func open(magic string, object []byte) (*wire.Reader, error) {
	end := len(object) - checksumSize
	if end < headerSize || string(object[:len(magic)]) != magic {
		return nil, fmt.Errorf("it does not start with %s", magic)
	}

	version := object[len(magic)]
	length := binary.BigEndian.Uint32(object[len(magic)+1:])
	switch {
	case int64(length) != int64(len(object)):
		return nil, fmt.Errorf("it has %d bytes, but its header says %d", len(object), length)
	case record.Checksum(object[:end]) != binary.BigEndian.Uint32(object[end:]):
		return nil, errors.New("its checksum does not match")
	case version != formatVersion:
		return nil, fmt.Errorf("it has format version %d, but this release reads only %d", version, formatVersion)
	}
	return wire.NewReader(object[headerSize:end]), nil
}

func writeInts(w *wire.Writer, values ...int64) {
	for _, n := range values {
		w.Int64(n)
	}
}
