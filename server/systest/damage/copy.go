package damage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Copy copies a data directory. It writes sparse files, because a new journal is mostly zeros.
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

// copyBufferSize is also the granularity of holes, in bytes.
const copyBufferSize = 64 << 10

func copyFile(from, to string) (err error) {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // read-only
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, target.Close()) }()
	size, content, zeros := int64(0), make([]byte, copyBufferSize), make([]byte, copyBufferSize)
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
