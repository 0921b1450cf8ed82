package process

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// content is what one partition holds.
type content struct {
	bytes int64
	sum   [sha256.Size]byte
}

// SameLogs fails the test unless the brokers, each stopped cleanly, have the same bytes in each partition. Where one file ends and the next
// begins, each decides for itself. It returns how many bytes one of them has.
func SameLogs(t testing.TB, brokers ...*Broker) (bytes int64) {
	t.Helper()
	first := logs(t, brokers[0])
	if len(first) == 0 {
		t.Error("there is no log to compare")
	}
	for i, b := range brokers[1:] {
		if other := logs(t, b); !maps.Equal(first, other) {
			for name := range first {
				if first[name] != other[name] {
					t.Errorf("partition %s: broker 1 has %d bytes %.4x, broker %d has %d bytes %.4x", name, first[name].bytes, first[name].sum, i+2,
						other[name].bytes, other[name].sum)
				}
			}
			if len(first) != len(other) {
				t.Errorf("broker 1 has %d partitions, broker %d has %d", len(first), i+2, len(other))
			}
		}
	}
	for _, c := range first {
		bytes += c.bytes
	}
	return bytes
}

// logs reads every partition, by the name of its folder.
func logs(t testing.TB, b *Broker) map[string]content {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(b.Data, "shard-*", "topics", "*", "*.log")) // in name order, which is the order of offsets
	if err != nil {
		t.Fatal(err)
	}
	hashes, found := map[string]hash.Hash{}, map[string]content{}
	for _, file := range files {
		name := filepath.Base(filepath.Dir(file))
		if hashes[name] == nil {
			hashes[name] = sha256.New()
		}
		n, err := pour(hashes[name], file)
		if err != nil {
			t.Fatal(fmt.Errorf("read a log: %w", err))
		}
		c := found[name]
		c.bytes += n
		copy(c.sum[:], hashes[name].Sum(nil))
		found[name] = c
	}
	return found
}

func pour(to io.Writer, file string) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // only read
	return io.Copy(to, f)
}
