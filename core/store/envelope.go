package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/record"
)

// Every small file of a store is an envelope, little-endian, whose frame is the same in all versions to come:
//
//	0       4         8               16       20
//	+-------+---------+---------------+--------+---------- - - ----+----------+
//	| magic | version | length of the | CRC    | payload           | end mark |
//	|       |         | payload       | of all |                   | ~magic   |
//	+-------+---------+---------------+--------+---------- - - ----+----------+
//
// The CRC-32C covers the whole with its own field zero. What lies behind the end mark is nobody's.
const (
	envelopeHeaderSize = 20
	EnvelopeSize       = envelopeHeaderSize + 4

	MagicHardState  = 0x48575348 // "HSWH"
	MagicSidecar    = 0x49575348 // "HSWI"
	MagicCheckpoint = 0x43575348 // "HSWC"
	MagicIndex      = 0x58575348 // "HSWX"
)

var (
	ErrNewerVersion = errors.New("written by a newer version") //pure:ok an error value, never assigned
	ErrEmpty        = errors.New("nothing was written here")   //pure:ok an error value, never assigned
)

// wrap puts a payload, which may come in pieces, into an envelope.
func Wrap(magic uint32, payload ...[]byte) []byte {
	le := binary.LittleEndian
	size := 0
	for _, piece := range payload {
		size += len(piece)
	}
	p := make([]byte, envelopeHeaderSize, EnvelopeSize+size)
	le.PutUint32(p, magic)
	le.PutUint32(p[4:], FormatVersion)
	le.PutUint64(p[8:], uint64(size))
	for _, piece := range payload {
		p = append(p, piece...)
	}
	p = le.AppendUint32(p, ^magic)
	le.PutUint32(p[16:], record.Checksum(p))
	return p
}

// unwrap returns the payload of the envelope at the front of p: a view. errNothing where p holds but zeros, errNewer
// where a newer version's envelope is whole.
func Unwrap(magic uint32, p []byte) ([]byte, error) {
	le := binary.LittleEndian
	if AllZero(p) {
		return nil, ErrEmpty
	}
	if len(p) < EnvelopeSize || le.Uint32(p) != magic {
		return nil, fmt.Errorf("no magic %08x", magic)
	}
	n := le.Uint64(p[8:])
	if n > uint64(len(p)-EnvelopeSize) {
		return nil, fmt.Errorf("%d bytes of payload do not fit %d bytes", n, len(p))
	}
	p = p[:EnvelopeSize+int(n)]
	var zero [4]byte
	sum := record.ChecksumUpdate(record.Checksum(p[:16]), zero[:])
	sum = record.ChecksumUpdate(sum, p[envelopeHeaderSize:])
	if sum != le.Uint32(p[16:]) || le.Uint32(p[len(p)-4:]) != ^magic {
		return nil, errors.New("its checksum or end mark is wrong")
	}
	if v := le.Uint32(p[4:]); v > FormatVersion {
		return nil, fmt.Errorf("%w: format %d, this build knows up to %d", ErrNewerVersion, v, FormatVersion)
	}
	return p[envelopeHeaderSize : len(p)-4], nil
}

// enveloped tells whole envelopes, also of newer versions, and places where nothing was written, from damage.
func IntactFunc(magic uint32) func([]byte) bool {
	return func(p []byte) bool {
		_, err := Unwrap(magic, p)
		return err == nil || errors.Is(err, ErrNewerVersion) || errors.Is(err, ErrEmpty)
	}
}

// formatOf is the version in an envelope that was unwrapped.
func VersionOf(p []byte) uint32 { return binary.LittleEndian.Uint32(p[4:]) }

// blank reports whether p holds only zeros.
func AllZero(p []byte) bool {
	for _, b := range p {
		if b != 0 {
			return false
		}
	}
	return true
}
