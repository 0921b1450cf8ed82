package process

import (
	"crypto/sha256"
	"hash"
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/server/files"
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
		other := hashLogs(t, b)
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
	for _, c := range first {
		bytes += c.bytes
	}
	return bytes
}

// hashLogs returns the digest of every partition, by directory name.
func hashLogs(t testing.TB, b *Broker) map[string]logDigest {
	t.Helper()
	// sorted, hence in offset order
	paths, err := filepath.Glob(filepath.Join(b.Data, "shard-*", "topics", "*", "*.log"))
	Must(t, err)
	hashes, found := map[string]hash.Hash{}, map[string]logDigest{}
	for _, file := range paths {
		name := filepath.Base(filepath.Dir(file))
		if hashes[name] == nil {
			hashes[name] = sha256.New()
		}
		data := readSegment(t, file)
		hashes[name].Write(data)
		c := found[name]
		c.bytes += int64(len(data))
		copy(c.sum[:], hashes[name].Sum(nil))
		found[name] = c
	}
	return found
}

// readSegment returns the bytes of the segment at path, including those in retained journal chunks.
func readSegment(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	Must(t, err)
	fill, err := files.FindRetained(path)
	Must(t, err)
	if fill == nil {
		t.Fatalf("%s is not the path of a segment", path)
	}
	_, err = fill(data, 0)
	Must(t, err)
	return data
}
