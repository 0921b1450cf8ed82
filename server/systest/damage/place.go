package damage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Block is the unit in which disks lose things here, in bytes.
const Block = 4096

// ErrNoBlock says that a file ends before a place.
var ErrNoBlock = errors.New("there is no such block")

// Place is a block of a file, or its end where that is shorter.
type Place struct {
	File string // below the data directory
	At   int64  // where the block begins
	Used int64  // bytes of it that mean something
}

// String names the place.
func (p Place) String() string { return fmt.Sprintf("%s at byte %d", p.File, p.At) }

// Read returns the block as it is in a data directory.
func (p Place) Read(data string) ([]byte, error) {
	f, err := os.Open(filepath.Join(data, p.File))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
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

// write changes the block; the file keeps its size.
func (p Place) write(data string, b []byte) error {
	f, err := os.OpenFile(filepath.Join(data, p.File), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, p.At)
	if e := f.Close(); err == nil {
		err = e
	}
	return err
}
