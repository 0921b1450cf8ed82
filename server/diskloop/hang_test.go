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

// Submit and Flush must not block on a hung disk, even during a file system journal commit, because the event loop
// has other work to do.
func TestLoops_DoNotHangWithTheDisk(t *testing.T) {
	for _, choice := range []string{config.LoopPosix, config.LoopUring} {
		t.Run(choice, func(t *testing.T) {
			if choice == config.LoopUring {
				requireUring(t)
			}
			d := device.New(t, "ext4")
			w := newFixture(t, choice, filepath.Join(d.Dir, "data"), 2)
			f, block := event.File{Kind: event.FileChunk, Store: event.Shard0}, files.Alloc(event.BlockSize)
			write := func() { w.submit(func() { w.buf.WriteFile(0, f, 0, block, true) }) }
			w.createFile(f, 1<<20)
			write()
			w.await()
			time.Sleep(10 * time.Millisecond) // the next write changes mtime, which the file system journals
			write()
			w.await()
			d.SetDelay(t, device.Hang)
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
				t.Error("submitting to a hung disk blocked the caller")
			}
			d.SetDelay(t, 0)
			<-begun
			w.await()
			w.await()
		})
	}
}

// commit forces a file system journal commit.
func commit(root string) {
	if f, err := os.Open(root); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // returns when the disk resumes
		_ = f.Close()
	}
}
