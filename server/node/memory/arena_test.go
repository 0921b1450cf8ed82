package memory

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"
)

func TestArena_BlocksAreIndependent(t *testing.T) {
	var r arena
	var blocks [][]byte
	for i, size := range []int{page, page, 1 << 20, 5 << 20, regionBytes - 1<<20, 1 << 20, 2 * regionBytes} {
		b := r.take(size)
		if len(b) != size || cap(b) != size {
			t.Fatalf("block of %d bytes has length %d and capacity %d", size, len(b), cap(b))
		}
		b[0], b[size-1] = byte(i+1), byte(i+1)
		blocks = append(blocks, b)
	}
	for i, b := range blocks {
		if b[0] != byte(i+1) || b[len(b)-1] != byte(i+1) {
			t.Errorf("block %d was overwritten", i)
		}
		r.release(b)
	}
	if len(r.regions) != 1 {
		t.Errorf("%d regions are mapped without blocks, want only the last", len(r.regions))
	}
}

func TestArena_RequestsHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	var a arena
	if flags := mappingFlags(t, a.take(page)); !strings.Contains(flags, " hg") {
		t.Errorf("a new block has %q, want huge pages", flags)
	}
}

// mappingFlags returns the VmFlags line of the mapping that contains b.
func mappingFlags(t *testing.T, b []byte) string {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	at, inside := uintptr(unsafe.Pointer(&b[0])), false
	for line := range bytes.Lines(smaps) {
		var from, to uintptr
		if _, err := fmt.Sscanf(string(line), "%x-%x", &from, &to); err == nil {
			inside = from <= at && at < to
		} else if inside && bytes.HasPrefix(line, []byte("VmFlags:")) {
			return string(line)
		}
	}
	t.Fatalf("address %#x is not mapped", at)
	return ""
}

// BenchmarkArena takes and releases a block beside mapped regions that are in use.
func BenchmarkArena(b *testing.B) {
	for _, gib := range []int{1, 1024} {
		b.Run(fmt.Sprint("GiB=", gib), func(b *testing.B) {
			var a arena
			defer a.close()
			for range gib << 30 / regionBytes {
				a.take(regionBytes)
			}
			for b.Loop() {
				a.release(a.take(page))
			}
		})
	}
}
