package replog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/record"
)

// File is the part of *os.File that a node uses.
type File interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// ErrLostData means that a file lacks something that the node has synced. The node must not run as before.
var ErrLostData = errors.New("synced data is missing or damaged: if the other nodes are intact, call Format")

// superblock is the content of Config.State. It fits in one sector, so a power loss cannot tear it. Because it says how
// much of each log was synced, recovery can tell an unfinished write from lost data.
type superblock struct {
	Self           event.VoterID
	Hard           raft.HardState
	Metadata, Data extent
}

// extent describes the first bytes of a file. The checksum of a batch would not do: it omits the offset and the epoch.
type extent struct {
	Size int64
	Sum  uint32
}

func (e extent) add(data []byte) extent {
	return extent{Size: e.Size + int64(len(data)), Sum: crc32.Update(e.Sum, crc32.IEEETable, data)}
}

// Format creates the storage of the node id, which is 0, 1 or 2, and discards any earlier logs. It draws the Directory
// from random, which should be crypto/rand.Reader.
func Format(state File, id event.NodeID, random io.Reader) (event.VoterID, error) {
	s := superblock{Self: event.VoterID{Node: id}}
	if _, err := io.ReadFull(random, s.Self.Directory[:]); err != nil {
		return event.VoterID{}, err
	}
	return s.Self, s.write(state)
}

func (s *superblock) write(f File) error {
	data, err := binary.Append(nil, binary.BigEndian, s)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data)), 0)
	return errors.Join(err, f.Sync())
}

func (s *superblock) read(f File) error {
	size := binary.Size(s)
	data, err := readRange(f, 0, int64(size+crc32.Size))
	if err != nil {
		return err
	}
	if crc32.ChecksumIEEE(data[:size]) != binary.BigEndian.Uint32(data[size:]) {
		return ErrLostData
	}
	_, err = binary.Decode(data, binary.BigEndian, s)
	return err
}

func readRange(f File, from, to int64) ([]byte, error) {
	data := make([]byte, to-from)
	_, err := io.ReadFull(io.NewSectionReader(f, from, to-from), data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrLostData
	}
	return data, err
}

// storage is the three files of a node.
type storage struct {
	super          superblock
	state          File
	metadata, data *fileLog
}

// openStorage recovers all that the superblock lists, and ignores whatever follows it in the files.
func openStorage(cfg Config) (*storage, error) {
	s := &storage{state: cfg.State}
	if err := s.super.read(cfg.State); err != nil {
		return nil, fmt.Errorf("read the superblock: %w", err)
	}
	var metadataErr, dataErr error
	s.metadata, metadataErr = openLog(cfg.Metadata, s.super.Metadata)
	s.data, dataErr = openLog(cfg.Data, s.super.Data)
	if err := errors.Join(metadataErr, dataErr); err != nil {
		return nil, fmt.Errorf("recover the logs of node %d: %w", s.super.Self.Node, err)
	}
	return s, s.sync() // After a crash of the process, the superblock may be only in the page cache.
}

// sync makes the logs and the hard state durable.
func (s *storage) sync() error {
	for _, l := range []*fileLog{s.metadata, s.data} {
		if l.Flushed() == l.End() {
			continue
		}
		if err := l.file.Sync(); err != nil {
			return err
		}
		l.Flush(l.End())
	}
	return s.save()
}

// truncate removes the records of l from offset on. The superblock must omit them before others overwrite them.
func (s *storage) truncate(l *fileLog, offset int64) error {
	l.extents = l.extents[:offset+1]
	l.Truncate(offset, l.extents[offset].Size, 0)
	return s.save()
}

func (s *storage) save() error {
	s.super.Metadata = s.metadata.extents[s.metadata.Flushed()]
	s.super.Data = s.data.extents[s.data.Flushed()]
	return s.super.write(s.state)
}

// maxFetchRecords is the largest number of records in a fetch response.
const maxFetchRecords = 32

// fileLog stores batches of one record each in a file. It implements replica.Log and raft.Log.
type fileLog struct {
	*log.Log
	file    File
	extents []extent // of the records below each offset
}

func openLog(f File, synced extent) (*fileLog, error) {
	l := &fileLog{Log: log.New(log.Settings{}, 0), file: f, extents: []extent{{}}}
	data, err := l.read(extent{}, synced)
	if err != nil {
		return nil, err
	}
	for _, b := range parseBatches(data) {
		l.track(b)
	}
	return l, nil
}

// read returns the verified bytes between the ends of two extents.
func (l *fileLog) read(from, to extent) ([]byte, error) {
	data, err := readRange(l.file, from.Size, to.Size)
	if err == nil && from.add(data) != to {
		err = ErrLostData
	}
	return data, err
}

// parseBatches returns the batches of data, up to the first that is incomplete or has a wrong checksum.
func parseBatches(data []byte) (batches []record.Batch) {
	for {
		b, rest, err := record.Parse(data)
		if err != nil || record.Verify(b) != nil {
			return batches
		}
		batches = append(batches, b)
		data = rest
	}
}

// Base and Snapshot tell Raft that there is no snapshot.
func (*fileLog) Base() event.SnapshotID     { return event.SnapshotID{} }
func (*fileLog) Snapshot() event.SnapshotID { return event.SnapshotID{} }

func (l *fileLog) track(b record.Batch) {
	l.extents = append(l.extents, l.extents[l.End()].add(b))
	l.Append(b)
}

func (l *fileLog) writeBatches(batches ...record.Batch) error {
	for _, b := range batches {
		if _, err := l.file.WriteAt(b, l.extents[l.End()].Size); err != nil {
			return err
		}
		l.track(b)
	}
	return nil
}

func (l *fileLog) writeValue(epoch int32, value []byte) error {
	b := record.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = l.End(), epoch
	b.Add(0, nil, value)
	return l.writeBatches(b.Build())
}

// readBatches returns up to count batches, from offset on.
func (l *fileLog) readBatches(offset, count int64) ([]byte, error) {
	return l.read(l.extents[offset], l.extents[min(offset+count, l.End())])
}

func (l *fileLog) readValue(offset int64) (value []byte, err error) {
	data, err := l.readBatches(offset, 1)
	if err != nil {
		return nil, err
	}
	err = record.Walk(record.Batch(data).Records(), 1, func(r *record.Record) error {
		value = r.Value
		return nil
	})
	return value, err
}
