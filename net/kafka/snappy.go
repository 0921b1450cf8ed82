package kafka

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/snappy"
)

var errSnappy = errors.New("invalid snappy data")

// xerialMagic starts the snappy-java framing: magic, two version numbers, then length-prefixed blocks. Other clients
// write a single unframed block. Consumers read both.
const (
	xerialMagic  = "\x82SNAPPY\x00"
	xerialHeader = len(xerialMagic) + 8
)

// snappyExpansion is snappy's maximum compression ratio, rounded up: a three-byte copy yields at most 64 bytes. A
// block that declares more is invalid.
const snappyExpansion = 22

// maxRetainedBlock is the largest decode buffer kept for reuse, in bytes.
const maxRetainedBlock = 1 << 20

// snappyReader decodes block by block.
type snappyReader struct {
	src    []byte
	framed bool
	limit  int // maximum decoded bytes per block; the caller limits the total
	memory []byte
	block  []byte // decoded and not yet read; part of memory
}

func (s *snappyReader) reset(src []byte, limit int) {
	s.src, s.limit, s.block = src, limit, nil
	s.framed = len(src) >= xerialHeader && string(src[:len(xerialMagic)]) == xerialMagic
	if s.framed {
		s.src = src[xerialHeader:]
	}
	if cap(s.memory) > maxRetainedBlock {
		s.memory = nil
	}
}

// Read implements io.Reader.
func (s *snappyReader) Read(p []byte) (int, error) {
	for len(s.block) == 0 {
		if len(s.src) == 0 {
			return 0, io.EOF
		}
		if err := s.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.block)
	s.block = s.block[n:]
	return n, nil
}

// next decodes the next block.
func (s *snappyReader) next() error {
	in := s.src
	if s.framed {
		if len(in) < 4 {
			return errSnappy
		}
		n := binary.BigEndian.Uint32(in)
		in = in[4:]
		if uint64(n) > uint64(len(in)) {
			return errSnappy
		}
		in = in[:n]
		s.src = s.src[4+n:]
	} else {
		s.src = nil
	}
	size, err := snappy.DecodedLen(in)
	switch {
	case err != nil || size > snappyExpansion*len(in):
		return errSnappy
	case size > s.limit:
		return errInflated
	}
	// The non-strict decoder accepts S2 extensions, which consumers cannot read.
	block, err := snappy.DecodeStrict(s.memory[:cap(s.memory)], in)
	if err != nil {
		return errSnappy
	}
	s.memory, s.block = block[:0], block
	return nil
}
