package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/pierrec/lz4/v4"
)

var lz4Magic = []byte{0x04, 0x22, 0x4d, 0x18}

// The flags of an LZ4 frame.
const (
	lz4Dictionary      = 0x01
	lz4ContentChecksum = 0x04
	lz4ContentSize     = 0x08
	lz4BlockChecksum   = 0x10
	lz4Independent     = 0x20
)

// openLZ4 accepts only the LZ4 frame format, because consumers cannot read the legacy format that the library also
// supports. The library takes one or two blocks of up to 4 MiB from its own pool.
func (c *Codec) openLZ4(src []byte) (io.Reader, error) {
	if !bytes.HasPrefix(src, lz4Magic) {
		return nil, errors.New("not an LZ4 frame")
	}
	if c.lz4 == nil {
		c.lz4 = lz4.NewReader(nil)
		if err := c.lz4.Apply(lz4.ConcurrencyOption(1)); err != nil {
			return nil, err
		}
	}
	c.lz4.Reset(&c.source)
	return c.lz4, nil
}

// checkLZ4 returns why Java's consumer cannot read data that our decoder can, or "". Only new batches are checked, so
// that stored ones stay readable.
func checkLZ4(src []byte) (reason string) {
	const header = 7 // magic, flags, block size and checksum
	if len(src) < header || !bytes.HasPrefix(src, lz4Magic) {
		return "" // The decoder refuses it.
	}
	flags := src[len(lz4Magic)]
	sizeIf := func(flag byte, size int) int {
		if flags&flag == 0 {
			return 0
		}
		return size
	}
	switch {
	case flags&lz4Independent == 0:
		return "the LZ4 frame has linked blocks, which Kafka's consumers cannot read: use independent blocks"
	case flags&lz4Dictionary != 0:
		return "the LZ4 frame names a dictionary, which consumers do not have: compress without one"
	}
	for at := header + sizeIf(lz4ContentSize, 8); at+4 <= len(src); {
		block := binary.LittleEndian.Uint32(src[at:])
		if block == 0 {
			if at+4+sizeIf(lz4ContentChecksum, 4) < len(src) {
				return "bytes follow the LZ4 frame, which Kafka's consumers cannot read: send one frame in each batch"
			}
			return ""
		}
		at += 4 + int(block&^(1<<31)) + sizeIf(lz4BlockChecksum, 4)
	}
	return "the LZ4 frame has no end mark: close the compressor before the batch is sent"
}
