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

// logDigest is the size and hash of a partition's concatenated segments.
type logDigest struct {
	bytes int64
	sum   [sha256.Size]byte
}

// SameLogs fails the test unless every partition is byte-identical on all brokers, ignoring segment boundaries. The
// brokers must have been stopped cleanly. It returns the total bytes per broker.
func SameLogs(t testing.TB, brokers ...*Broker) (bytes int64) {
	t.Helper()
	first := hashLogs(t, brokers[0])
	if len(first) == 0 {
		t.Error("there is no log to compare")
	}
	for i, b := range brokers[1:] {
		if other := hashLogs(t, b); !maps.Equal(first, other) {
			for name := range first {
				if first[name] != other[name] {
					t.Errorf("partition %s: broker 1 has %d bytes %.4x, broker %d has %d bytes %.4x",
						name, first[name].bytes, first[name].sum, i+2,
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

// hashLogs returns the digest of every partition, by directory name.
func hashLogs(t testing.TB, b *Broker) map[string]logDigest {
	t.Helper()
	// sorted, hence in offset order
	files, err := filepath.Glob(filepath.Join(b.Data, "shard-*", "topics", "*", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	hashes, found := map[string]hash.Hash{}, map[string]logDigest{}
	for _, file := range files {
		name := filepath.Base(filepath.Dir(file))
		if hashes[name] == nil {
			hashes[name] = sha256.New()
		}
		n, err := copyFileTo(hashes[name], file)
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

func copyFileTo(to io.Writer, file string) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // read-only
	return io.Copy(to, f)
}
