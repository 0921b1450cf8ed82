package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// directory is a Store with one file per object. It never creates its root, which may be a missing mount.
type directory struct {
	root      string
	deadlines deadlines
}

// copyPiece is the size of the buffer between a file and a caller, whose own buffer a hung call must not hold.
const copyPiece = 128 << 10

// String names the store in messages.
func (d *directory) String() string { return "file://" + d.root }

func (d *directory) path(key string) string { return filepath.Join(d.root, filepath.FromSlash(key)) }

// explain adds context to err, which may be nil. It tells a missing root from a missing file.
func (d *directory) explain(op, key string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		if _, err = os.Stat(d.root); errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("directory %s does not exist: create or mount it", d.root)
		} else if err == nil {
			err = ErrNotFound
		}
	}
	if err != nil {
		return fmt.Errorf("%s file://%s: %w", op, d.path(key), err)
	}
	return nil
}

func (d *directory) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	body := &bodyWriter{rest: dst}
	defer body.revoke()
	return withDeadline(ctx, d, event.ObjectGet, key, len(dst), func() (int, error) {
		f, err := os.Open(d.path(key))
		if err != nil {
			return 0, d.explain("get", key, err)
		}
		defer func() { _ = f.Close() }() // only read
		n, err := copyPieces(body, io.NewSectionReader(f, offset, int64(len(dst))), len(dst))
		return n, d.explain("get", key, err)
	})
}

// copyPieces copies r, which has at most size bytes, to w.
func copyPieces(w io.Writer, r io.Reader, size int) (int, error) {
	// The struct hides ReadFrom, which would use a smaller buffer.
	n, err := io.CopyBuffer(struct{ io.Writer }{w}, r, make([]byte, min(size+1, copyPiece)))
	return int(n), err
}

func (d *directory) Put(ctx context.Context, key string, data []byte, o PutOptions) error {
	attempt := func() error {
		body := newBodyReader(ctx, data, 0)
		defer body.revoke()
		_, err := withDeadline(ctx, d, event.ObjectPut, key, len(data), func() (any, error) {
			return nil, d.explain("put", key, d.put(key, body, len(data), o.IfAbsent))
		})
		return err
	}
	err := attempt()
	if errors.Is(err, ErrNotFound) { // Delete has just removed the empty directory
		err = attempt()
	}
	return err
}

// put writes a temporary file whose name extends key, so that a sweep collects it after a crash.
func (d *directory) put(key string, body io.Reader, size int, ifAbsent bool) error {
	root, err := os.OpenRoot(d.root)
	if err != nil {
		return err
	}
	if err := errors.Join(root.MkdirAll(path.Dir(key), 0o750), root.Close()); err != nil {
		return err
	}
	f, err := os.CreateTemp(d.path(path.Dir(key)), path.Base(key)+".*.tmp")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // gone after a rename
	n, err := copyPieces(f, body, size)
	if err == nil && n < size {
		err = errRevoked
	}
	if err := errors.Join(err, f.Chmod(0o640), f.Sync(), f.Close()); err != nil {
		return err
	}
	if ifAbsent {
		if err = os.Link(f.Name(), d.path(key)); errors.Is(err, fs.ErrExist) {
			return nil
		}
	}
	if !ifAbsent || err != nil { // some file systems have no links
		err = os.Rename(f.Name(), d.path(key))
	}
	for dir := key; err == nil && dir != "."; {
		dir = path.Dir(dir)
		err = syncDirectory(d.path(dir))
	}
	return err
}

func syncDirectory(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d *directory) readDir(prefix string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(d.path(prefix))
	if err = d.explain("list", prefix, err); errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return entries, err
}

func (d *directory) List(ctx context.Context, prefix, after string, limit int) ([]event.ObjectInfo, error) {
	return withDeadline(ctx, d, event.ObjectList, prefix, listSize(limit), func() ([]event.ObjectInfo, error) {
		return d.list(prefix, after, limit)
	})
}

func (d *directory) list(prefix, after string, limit int) (list []event.ObjectInfo, err error) {
	entries, err := d.readDir(prefix)
	for _, e := range entries {
		switch key := prefix + e.Name(); {
		case err != nil || limit > 0 && len(list) == limit:
			return list, err
		case e.IsDir():
			var inner []event.ObjectInfo
			inner, err = d.list(key+"/", after, max(limit-len(list), 0))
			list = append(list, inner...)
		case key > after:
			var info fs.FileInfo
			info, err = e.Info()
			if err == nil {
				list = append(list, event.ObjectInfo{Key: key, Size: info.Size()})
			} else if err = d.explain("list", key, err); errors.Is(err, ErrNotFound) {
				err = nil
			}
		}
	}
	return list, err
}

func (d *directory) Directories(ctx context.Context, prefix string) (names []string, err error) {
	entries, err := withDeadline(ctx, d, event.ObjectList, prefix, listSize(0), func() ([]os.DirEntry, error) {
		return d.readDir(prefix)
	})
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (d *directory) Delete(ctx context.Context, keys []string) error {
	keys = slices.Clone(keys)
	_, err := withDeadline(ctx, d, event.ObjectDelete, "", deleteSize(len(keys)), func() (any, error) {
		return nil, d.delete(keys)
	})
	return err
}

func (d *directory) delete(keys []string) error {
	for i, key := range keys {
		if err := d.explain("delete", key, os.Remove(d.path(key))); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		if dir := path.Dir(key); i+1 == len(keys) || path.Dir(keys[i+1]) != dir {
			for dir != "." && os.Remove(d.path(dir)) == nil { // fails unless it is empty
				dir = path.Dir(dir)
			}
		}
	}
	return nil
}
