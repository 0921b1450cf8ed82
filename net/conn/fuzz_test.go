package conn

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzFrames checks that framing, up to the first invalid frame, does not depend on how the stream is split, and that
// memory use depends on bytes received rather than declared lengths (N-4).
func FuzzFrames(f *testing.F) {
	f.Add(append(frame(body(1, 8)), frame(body(2, 300))...), uint16(5))
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9}, uint16(1))
	f.Add([]byte{0, 0, 0xff, 0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9}, uint16(4))
	f.Fuzz(func(t *testing.T, stream []byte, piece uint16) {
		memory := fuzz.Memory{Floor: 4 * defaultChunk}
		memory.Check(t, len(stream), func() {
			c := New(1, Limits{})
			rest, sent := stream, stream
			for {
				seq, got, ok := c.Next()
				if !ok {
					if len(rest) == 0 || c.Feed(rest[:min(len(rest), int(piece)+1)]) != nil {
						break
					}
					rest = rest[min(len(rest), int(piece)+1):]
					continue
				}
				n := int(binary.BigEndian.Uint32(sent))
				if !bytes.Equal(got, sent[prefix:prefix+n]) {
					t.Fatalf("frame %d = %x, want the first frame of %x", seq, got, sent)
				}
				sent = sent[prefix+n:]
				c.Respond(seq, nil, nil)
				c.Output()
			}
			for seq, _, ok := c.Next(); ok; seq, _, ok = c.Next() {
				c.Respond(seq, nil, nil)
			}
		})
	})
}
