package replog

import (
	"errors"
	"io"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// File is the part of *os.File that a node uses.
type File interface {
	io.ReaderAt
	io.WriterAt
	Truncate(size int64) error
	Sync() error
}

// maxFetchRecords is the largest number of records in a fetch response.
const maxFetchRecords = 32

// fileLog stores batches of one record each in a file. It implements replica.Log and raft.Log.
type fileLog struct {
	*log.Log
	file File
	size int64 // in bytes
}

// openLog recovers the log in f. It removes a torn last write, and makes the rest durable.
func openLog(f File) (*fileLog, error) {
	data, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return nil, err
	}
	l := &fileLog{Log: log.New(log.Settings{IndexInterval: 1}, 0), file: f}
	for _, b := range parseBatches(data) {
		l.Append(b)
		l.size += int64(len(b))
	}
	return l, l.truncate(l.End())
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

// position returns where the record at offset starts in the file. It is exact, because every batch is indexed.
func (l *fileLog) position(offset int64) int64 {
	if offset >= l.End() {
		return l.size
	}
	_, pos := l.Locate(offset)
	return pos
}

func (l *fileLog) writeBatches(batches ...record.Batch) error {
	for _, b := range batches {
		if _, err := l.file.WriteAt(b, l.size); err != nil {
			return err
		}
		l.Append(b)
		l.size += int64(len(b))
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
	start := l.position(offset)
	data := make([]byte, l.position(offset+count)-start)
	_, err := io.ReadFull(io.NewSectionReader(l.file, start, l.size), data)
	return data, err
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

// truncate removes the records from offset on. It syncs, so that a power loss cannot mix them with later ones.
func (l *fileLog) truncate(offset int64) error {
	l.size = l.position(offset)
	l.Truncate(offset, l.size, 0)
	if err := errors.Join(l.file.Truncate(l.size), l.file.Sync()); err != nil {
		return err
	}
	l.Flush(l.End())
	return nil
}

// sync makes the unflushed records durable and then calls done. If there are none, it does nothing.
func (l *fileLog) sync(done func() error) error {
	if l.Flushed() == l.End() {
		return nil
	}
	if err := l.file.Sync(); err != nil {
		return err
	}
	l.Flush(l.End())
	return done()
}
