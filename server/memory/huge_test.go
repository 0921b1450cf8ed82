package memory

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"
)

func TestHugeRegion_BlocksAreIndependent(t *testing.T) {
	var r hugeRegion
	var blocks [][]byte
	for i, size := range []int{minHugeBlock, 1 << 20, 5 << 20, regionBytes - 1<<20, 1 << 20, 2 * regionBytes} {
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
		unmap(b)
	}
}

func TestPool_RequestsHugePagesForLargeBlocks(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	p := New(0, 0)
	defer p.Close()
	for size, want := range map[int]bool{minHugeBlock / 2: false, minHugeBlock: true} {
		if flags := mappingFlags(t, p.Alloc(size).Bytes); strings.Contains(flags, " hg") != want {
			t.Errorf("block of %d bytes has %q; want huge pages: %t", size, flags, want)
		}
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
