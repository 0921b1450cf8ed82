package disk

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// An in-flight write goes to the inode that had the name at submission, not to an older file that the power loss
// restores under that name.
func TestPowerLoss_InFlightWriteTargetsItsInode(t *testing.T) {
	r := newHarnessWithFile(t, hard, 'a')
	r.remove(hard)
	r.create(hard)
	r.buf.WriteFile(r.io(), hard, 0, block1('x'), true)
	r.submit()
	r.LosePower(Crash{InFlight: KeepAll, Meta: KeepNone})
	if got := renderBlocks(r.Disk, hard); got != "a" {
		t.Errorf("restored file: got %q, want a", got)
	}
}

// An in-flight write still reaches its file when the power loss undoes an earlier rename.
func TestPowerLoss_InFlightWriteSurvivesUndoneRename(t *testing.T) {
	to := segment
	to.Base = 43
	r := newHarnessWithFile(t, segment, 'a')
	r.rename(segment, to)
	r.buf.WriteFile(r.io(), to, 0, block1('x'), true)
	r.submit()
	r.LosePower(Crash{InFlight: KeepAll, Meta: KeepNone})
	if got := renderBlocks(r.Disk, segment); got != "x" {
		t.Errorf("got %q, want x", got)
	}
}

// SyncFs covers a file that is removed while the sync is in flight: if the removal is lost, the data is intact.
func TestSyncFs_CoversConcurrentlyRemovedFile(t *testing.T) {
	r := newHarnessWithFile(t, hard)
	r.write(hard, 0, 'a', false)
	r.buf.SyncFs(r.io())
	io := r.submit()
	r.remove(hard)
	r.complete(io)
	r.LosePower(Crash{Data: KeepNone, Meta: KeepNone})
	if got := renderBlocks(r.Disk, hard); got != "a" {
		t.Errorf("after power loss: got %q, want a", got)
	}
}

// An in-flight write that extends a file exposes the durable data below it, even if the power loss reverted the size.
func TestPowerLoss_InFlightWriteExposesDurableData(t *testing.T) {
	r := newHarnessWithFile(t, hard)
	r.write(hard, event.BlockSize, 'b', true)
	r.buf.WriteFile(r.io(), hard, 2*event.BlockSize, block1('c'), true)
	r.submit()
	r.LosePower(Crash{InFlight: KeepAll, Meta: KeepNone})
	if got := renderBlocks(r.Disk, hard); got != ".bc" {
		t.Errorf("after power loss: got %q, want .bc", got)
	}
}

// An in-flight allocation below the current size changes nothing, even if that size is unaligned.
func TestPowerLoss_SmallerAllocationIsNoOp(t *testing.T) {
	for seed := range uint64(20) {
		r := newHarnessWithFile(t, hard, 'a', 'b')
		r.truncate(hard, 5000)
		r.syncFile(hard)
		r.buf.AllocateFile(r.io(), hard, event.BlockSize)
		r.submit()
		r.LosePower(Crash{Seed: seed, InFlight: KeepSome})
		if size, _ := r.Size(hard); size != 5000 {
			t.Fatalf("seed %d: got %d bytes, want 5000", seed, size)
		}
	}
}

// An interrupted directory removal may leave any subset of the files.
func TestKill_InFlightRemovalIsUnordered(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(200) {
		r := newHarness(t)
		for range seed % 40 { // the removal order depends on the number of earlier changes
			r.create(chunk)
			r.remove(chunk)
		}
		left := ""
		files := []event.File{segment, segment, segment}
		for i := range files {
			files[i].Base = int64(i)
			r.create(files[i])
		}
		r.buf.RemoveFile(r.io(), segment.Dir())
		r.submit()
		r.Kill(Crash{Seed: seed, InFlight: KeepSome})
		for i, f := range files {
			if _, ok := r.Size(f); ok {
				left += string(rune('0' + i))
			}
		}
		seen[left] = true
	}
	for _, left := range []string{"", "0", "1", "2", "01", "02", "12", "012"} {
		if !seen[left] {
			t.Errorf("no interrupted removal left files %q", left)
		}
	}
}

// A power loss may keep only some blocks of a file extension.
func TestPowerLoss_KeepsPartialExtension(t *testing.T) {
	seen := map[int64]bool{}
	for seed := range uint64(200) {
		r := newHarnessWithFile(t, chunk, 'a')
		r.buf.AllocateFile(r.io(), chunk, 4*event.BlockSize)
		r.ok()
		r.LosePower(Crash{Seed: seed, Meta: KeepSome})
		size, _ := r.Size(chunk)
		seen[size/event.BlockSize] = true
	}
	if len(seen) != 4 || seen[0] {
		t.Errorf("blocks %v, want 1 to 4", seen)
	}
}
