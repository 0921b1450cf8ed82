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

	"github.com/highwater-log/highwater/core/event"
)

// directory is a Store with one file per object. It never creates its root, which may be a missing mount.
type directory struct{ root string }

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

func (d *directory) Get(_ context.Context, key string, offset int64, dst []byte) (int, error) {
	f, err := os.Open(d.path(key))
	if err != nil {
		return 0, d.explain("get", key, err)
	}
	defer func() { _ = f.Close() }() // only read
	n, err := f.ReadAt(dst, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, d.explain("get", key, err)
}

func (d *directory) Put(_ context.Context, key string, data []byte, o PutOptions) error {
	err := d.put(key, data, o.IfAbsent)
	if errors.Is(d.explain("put", key, err), ErrNotFound) { // Delete has just removed the empty directory
		err = d.put(key, data, o.IfAbsent)
	}
	return d.explain("put", key, err)
}

// put writes a temporary file whose name extends key, so that a sweep collects it after a crash.
func (d *directory) put(key string, data []byte, ifAbsent bool) error {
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
	_, err = f.Write(data)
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

func (d *directory) List(ctx context.Context, prefix, after string, limit int) (list []event.ObjectInfo, err error) {
	entries, err := d.readDir(prefix)
	for _, e := range entries {
		switch key := prefix + e.Name(); {
		case err != nil || limit > 0 && len(list) == limit:
			return list, err
		case e.IsDir():
			var inner []event.ObjectInfo
			inner, err = d.List(ctx, key+"/", after, max(limit-len(list), 0))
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

func (d *directory) Directories(_ context.Context, prefix string) (names []string, err error) {
	entries, err := d.readDir(prefix)
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (d *directory) Delete(_ context.Context, keys []string) error {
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
