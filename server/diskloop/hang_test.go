package diskloop

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"golang.org/x/sys/unix"
)

// A disk that hangs holds up nobody who gives it orders, though its file system is in the middle of a commit: a broker has other things to say.
func TestLoops_DoNotHangWithTheDisk(t *testing.T) {
	for _, choice := range []string{config.LoopPosix, config.LoopUring} {
		t.Run(choice, func(t *testing.T) {
			if choice == config.LoopUring {
				mustHave(t)
			}
			d := device.New(t, "ext4")
			w := newWorker(t, choice, filepath.Join(d.Dir, "data"), 2)
			f, block := event.File{Kind: event.FileChunk, Store: event.Shard0}, files.Alloc(event.BlockSize)
			write := func() { w.begin(func() { w.buf.WriteFile(0, f, 0, block, true) }) }
			w.file(f, 1<<20)
			write()
			w.await()
			time.Sleep(10 * time.Millisecond) // the next write has another time, which goes to the file system's journal
			write()
			w.await()
			d.Slow(t, device.Hang)
			write()
			go commit(d.Dir)
			time.Sleep(200 * time.Millisecond)
			begun := make(chan struct{})
			go func() {
				defer close(begun)
				write()
			}()
			select {
			case <-begun:
			case <-time.After(10 * time.Second):
				t.Error("who gives an order to a disk that hangs, hangs with it")
			}
			d.Slow(t, 0)
			<-begun
			w.await()
			w.await()
		})
	}
}

// commit has the file system write its journal.
func commit(folder string) {
	if f, err := os.Open(folder); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // it ends when the disk goes on
		_ = f.Close()
	}
}
