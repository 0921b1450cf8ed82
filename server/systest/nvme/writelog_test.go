package nvme

import (
	"encoding/binary"
	"io"
	"os"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The format of the log is defined in Linux's drivers/md/dm-log-writes.c. Each header fills a sector.
const (
	sectorBytes = 512
	logMagic    = 0x6a736677736872

	flagFlush   = 1 << 0
	flagFUA     = 1 << 1
	flagDiscard = 1 << 2
	flagMark    = 1 << 3
)

// logEntry is a write, a flush or a mark. A write without FUA is logged only when a later flush has completed.
type logEntry struct {
	flags  uint64
	mark   string
	offset int64 // on the disk, in bytes
	data   *io.SectionReader
}

// readWriteLog returns the entries of a log of dm-log-writes. Their data can be read until the test ends.
func readWriteLog(t *testing.T, path string) (entries []logEntry) {
	t.Helper()
	file := target.Value(os.Open(path))
	t.Cleanup(func() { _ = file.Close() }) // It is read-only.
	header := make([]byte, sectorBytes)
	field := func(i int) uint64 { return binary.LittleEndian.Uint64(header[8*i:]) }
	target.Value(file.ReadAt(header, 0))
	if field(0) != logMagic {
		t.Fatalf("%s starts with %#x, want %#x", path, field(0), logMagic)
	}
	position := int64(sectorBytes)
	for range field(2) {
		target.Value(file.ReadAt(header, position))
		e, size := logEntry{flags: field(2), offset: int64(field(0)) * sectorBytes}, int64(field(1))*sectorBytes
		if e.flags&flagDiscard != 0 {
			size = 0 // A discarded block may keep its content.
		}
		if e.flags&flagMark != 0 {
			e.mark = string(header[32 : 32+field(3)])
		}
		e.data = io.NewSectionReader(file, position+sectorBytes, size)
		entries = append(entries, e)
		position += sectorBytes + size
	}
	return entries
}
