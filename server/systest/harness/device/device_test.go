package device

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/files"
)

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// Every durable write of the disk loop reaches the device as a write and a flush, and is on the medium when it returns.
func TestDurableWritesFlushTheDevice(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			d := New(t, kind)
			mode, err := files.Probe(d.Dir)
			if err != nil {
				t.Fatal(err)
			}
			fd, err := files.OpenMode(filepath.Join(d.Dir, "f"), mode)
			if err != nil {
				t.Fatal(err)
			}
			p := files.Alloc(4096)
			for i := range 8 { // allocate the blocks first, so that metadata updates cause no flushes later
				if err := files.WriteBlocks(fd, p, int64(i)*4096, true, mode); err != nil {
					t.Fatal(err)
				}
			}
			before := d.Stats()
			const n = 100
			for i := range n {
				copy(p, fmt.Sprint(i))
				if err := files.WriteBlocks(fd, p, int64(i%8)*4096, true, mode); err != nil {
					t.Fatal(err)
				}
			}
			after := d.Stats()
			t.Logf("%s, %s: %d durable writes are %d writes and %d flushes of the device",
				kind, mode, n, after.Writes-before.Writes, after.Flushes-before.Flushes)
			if after.Flushes-before.Flushes < n {
				t.Errorf("got %d flushes, want at least one per write", after.Flushes-before.Flushes)
			}
			d.LosePower(Loss{})
			d.Release()
			if err := unix.Close(fd); err != nil {
				t.Log(err)
			}
			d.PowerOff(t)
			d.PowerOn(t)
			got, err := os.ReadFile(filepath.Join(d.Dir, "f"))
			if err != nil {
				t.Fatal(err)
			}
			for i := n - 8; i < n; i++ {
				if s := fmt.Sprint(i); string(got[i%8*4096:][:len(s)]) != s {
					t.Errorf("write %d was lost", i)
				}
			}
		})
	}
}

// Buffered and direct reads fail for exactly the bad block, until it is overwritten.
func TestMakeUnreadable(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			d := New(t, kind)
			path := filepath.Join(d.Dir, "f")
			want := bytes.Repeat([]byte("a block of 16 B."), 8*block/16)
			if err := os.WriteFile(path, want, 0o600); err != nil {
				t.Fatal(err)
			}
			d.MakeUnreadable(t, path, 3*block)
			if _, err := os.ReadFile(path); !errors.Is(err, unix.EIO) {
				t.Errorf("reading through the page cache: %v", err)
			}
			mode, err := files.Probe(d.Dir)
			if err != nil {
				t.Fatal(err)
			}
			fd, err := files.OpenMode(path, mode)
			if err != nil {
				t.Fatal(err)
			}
			p := files.Alloc(block)
			for i := range int64(8) {
				if _, err := files.ReadBlocks(fd, p, i*block); (err != nil) != (i == 3) {
					t.Errorf("block %d: %v", i, err)
				}
			}
			if err := files.WriteBlocks(fd, p, 3*block, true, mode); err != nil {
				t.Error(err)
			}
			if _, err := files.ReadBlocks(fd, p, 3*block); err != nil {
				t.Errorf("after a write: %v", err)
			}
			if err := unix.Close(fd); err != nil {
				t.Error(err)
			}
		})
	}
}

// A write to a hung disk blocks, and succeeds once the disk resumes.
func TestSetDelay(t *testing.T) {
	d := New(t, "ext4")
	path := filepath.Join(d.Dir, "f")
	d.SetDelay(t, Hang)
	written := make(chan error, 1)
	go func() {
		f, err := os.Create(path)
		if err == nil {
			_, err = f.WriteString("late")
			err = errors.Join(err, f.Sync(), f.Close())
		}
		written <- err
	}()
	select {
	case err := <-written:
		t.Fatalf("write completed on a hung disk: %v", err)
	case <-time.After(100 * time.Millisecond):
	}
	d.SetDelay(t, time.Millisecond)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "late" {
		t.Errorf("%q, %v", text, err)
	}
}
