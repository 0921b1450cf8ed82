package damage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Copy copies a data directory. Blocks of zeros become holes: most of a young journal is zeros.
func Copy(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o755)
		}
		return copyFile(path, filepath.Join(to, name))
	})
}

// piece is what is copied, or left a hole, at once.
const piece = 64 << 10

func copyFile(from, to string) (err error) {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // it was only read
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() {
		if e := target.Close(); err == nil {
			err = e
		}
	}()
	size, content, zeros := int64(0), make([]byte, piece), make([]byte, piece)
	for {
		n, err := io.ReadFull(source, content)
		if n > 0 && !bytes.Equal(content[:n], zeros[:n]) {
			if _, err := target.WriteAt(content[:n], size); err != nil {
				return err
			}
		}
		size += int64(n)
		switch {
		case err == nil:
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return target.Truncate(size)
		default:
			return fmt.Errorf("copy %s: %w", from, err)
		}
	}
}
