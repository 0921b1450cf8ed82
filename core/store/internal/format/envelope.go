package format

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Control files and index files are wrapped in a little-endian envelope, whose layout is fixed for all versions:
//
//	0       4         8               16       20
//	+-------+---------+---------------+--------+---------- - - ----+----------+
//	| magic | version | payload length| CRC    | payload           | ^magic   |
//	+-------+---------+---------------+--------+---------- - - ----+----------+
//
// The CRC-32C covers the whole envelope with the CRC field zeroed. Bytes after the envelope are ignored.
const (
	envelopeHeaderSize = 20
	EnvelopeSize       = envelopeHeaderSize + 4

	MagicHardState  = 0x48575348 // "HSWH"
	MagicIdentity   = 0x49575348 // "HSWI"
	MagicCheckpoint = 0x43575348 // "HSWC"
	MagicIndex      = 0x58575348 // "HSWX"
)

// Errors returned by Unwrap.
var (
	ErrNewerVersion = errors.New("written by a newer version")  //pure:ok sentinel error, never reassigned
	ErrOlderVersion = errors.New("written by an older version") //pure:ok sentinel error, never reassigned
	ErrEmpty        = errors.New("empty or never written")      //pure:ok sentinel error, never reassigned
)

// Wrap returns a new envelope that holds the concatenation of payload.
func Wrap(magic uint32, payload ...[]byte) []byte {
	return WrapLevel(magic, event.BaseLevel, payload...)
}

// LevelOf returns the feature level that is needed to read an envelope that Unwrap has accepted.
func LevelOf(p []byte) event.Level {
	return event.BaseLevel + event.Level(max(VersionOf(p), Version)-Version)
}

// WrapLevel is Wrap for an envelope that releases without the given feature level must refuse.
func WrapLevel(magic uint32, level event.Level, payload ...[]byte) []byte {
	le := binary.LittleEndian
	size := 0
	for _, piece := range payload {
		size += len(piece)
	}
	p := make([]byte, envelopeHeaderSize, EnvelopeSize+size)
	le.PutUint32(p, magic)
	le.PutUint32(p[4:], Version+uint32(level-event.BaseLevel))
	le.PutUint64(p[8:], uint64(size))
	for _, piece := range payload {
		p = append(p, piece...)
	}
	p = le.AppendUint32(p, ^magic)
	le.PutUint32(p[16:], record.Checksum(p))
	return p
}

// Unwrap returns the payload of the envelope at the start of p, without copying it. It returns ErrEmpty if p is all
// zeros, ErrNewerVersion or ErrOlderVersion for an intact envelope of another format, and another error for corruption.
func Unwrap(magic uint32, p []byte) ([]byte, error) {
	le := binary.LittleEndian
	if AllZero(p) {
		return nil, ErrEmpty
	}
	if len(p) < EnvelopeSize || le.Uint32(p) != magic {
		return nil, fmt.Errorf("magic number %08x not found", magic)
	}
	n := le.Uint64(p[8:])
	if n > uint64(len(p)-EnvelopeSize) {
		return nil, fmt.Errorf("payload length %d does not fit in %d bytes", n, len(p))
	}
	p = p[:EnvelopeSize+int(n)]
	sum := record.ChecksumZeroField(record.Checksum(p[:16]))
	sum = record.ChecksumUpdate(sum, p[envelopeHeaderSize:])
	if sum != le.Uint32(p[16:]) || le.Uint32(p[len(p)-4:]) != ^magic {
		return nil, errors.New("checksum or end marker mismatch")
	}
	switch v := VersionOf(p); {
	case v < Oldest:
		return nil, fmt.Errorf("%w: format %d, this build knows %d and later", ErrOlderVersion, v, Oldest)
	case v > Newest && v != testVersion:
		return nil, fmt.Errorf("%w: format %d, this build knows up to %d", ErrNewerVersion, v, Newest)
	}
	return p[envelopeHeaderSize : len(p)-4], nil
}

// IsOtherVersion reports whether err is about an intact envelope that this build cannot read.
func IsOtherVersion(err error) bool {
	return errors.Is(err, ErrNewerVersion) || errors.Is(err, ErrOlderVersion)
}

// IntactFunc returns a function that reports whether its input is all zeros or an intact envelope of any version.
func IntactFunc(magic uint32) func([]byte) bool {
	return func(p []byte) bool {
		_, err := Unwrap(magic, p)
		return err == nil || IsOtherVersion(err) || errors.Is(err, ErrEmpty)
	}
}

// VersionOf returns the format version of an envelope that Unwrap has accepted.
func VersionOf(p []byte) uint32 { return binary.LittleEndian.Uint32(p[4:]) }

// AllZero reports whether p holds only zeros.
func AllZero(p []byte) bool {
	return len(p) == 0 || p[0] == 0 && bytes.Equal(p[1:], p[:len(p)-1]) // much faster than a loop over the bytes
}
