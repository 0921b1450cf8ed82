package process

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ConfigFile writes lines to a temporary properties file, and returns its path.
func ConfigFile(t testing.TB, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.properties")
	Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// SetFormatVersion changes the version of the envelope at the start of content, and recomputes its checksum
// (docs/internals/formats/README.md).
func SetFormatVersion(content []byte, version uint32) {
	le := binary.LittleEndian
	size := 24 + le.Uint64(content[8:])
	le.PutUint32(content[4:], version)
	le.PutUint32(content[16:], 0)
	le.PutUint32(content[16:], crc32.Checksum(content[:size], crc32.MakeTable(crc32.Castagnoli)))
}
