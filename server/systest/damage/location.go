package damage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Block is the unit of damage, in bytes.
const Block = 4096

// ErrNoBlock is returned if the block to damage does not exist.
var ErrNoBlock = errors.New("no such block")

// Location identifies a block of a file. The last block may be short.
type Location struct {
	File string // relative to the data directory
	At   int64  // byte offset of the block
	Used int64  // number of meaningful bytes in the block
}

// String returns the file name and byte offset.
func (p Location) String() string { return fmt.Sprintf("%s at byte %d", p.File, p.At) }

// Read returns the block's contents in the data directory data.
func (p Location) Read(data string) ([]byte, error) {
	f, err := os.Open(filepath.Join(data, p.File))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	b := make([]byte, Block)
	n, err := f.ReadAt(b, p.At)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%s: %w", p, err)
	case n == 0:
		return nil, fmt.Errorf("%s: %w", p, ErrNoBlock)
	}
	return b[:n], nil
}

// write overwrites the block without changing the file size.
func (p Location) write(data string, b []byte) error {
	f, err := os.OpenFile(filepath.Join(data, p.File), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, p.At)
	return cmp.Or(err, f.Close())
}
