package store

import (
	"encoding/binary"
	"errors"

	"github.com/highwater-log/highwater/core/event"
)

var errShort = errors.New("it ends early") //pure:ok an error value, never assigned

// fields reads fixed-size little-endian fields. Once the input ended it yields zeros and keeps the error, so a decoder
// checks once at its end; counts are checked against the bytes that are there before anything is allocated.
type Decoder struct {
	Rest []byte
	Err  error
}

func (f *Decoder) Take(n int) []byte {
	if n < 0 || n > len(f.Rest) {
		f.Err, f.Rest = errShort, nil
		return nil
	}
	b := f.Rest[:n:n]
	f.Rest = f.Rest[n:]
	return b
}

func (f *Decoder) Uint64() uint64 {
	if b := f.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (f *Decoder) Uint32() uint32 {
	if b := f.Take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (f *Decoder) Int64() int64 { return int64(f.Uint64()) }
func (f *Decoder) Int32() int32 { return int32(f.Uint32()) }
func (f *Decoder) Bool() bool   { return f.Uint32() != 0 }

func (f *Decoder) UUID() (u event.UUID) {
	copy(u[:], f.Take(len(u)))
	return u
}

func (f *Decoder) TP() event.TP { return event.TP{Topic: f.UUID(), Partition: f.Int32()} }

// bytes reads a length and so many bytes: a view.
func (f *Decoder) Bytes() []byte { return f.Take(int(f.Uint32())) }

// count reads how many items of at least size bytes follow.
func (f *Decoder) Count(size int) int {
	n := int(f.Uint32())
	if n > len(f.Rest)/size {
		f.Err, f.Rest = errShort, nil
		return 0
	}
	return n
}

func AppendInt64(dst []byte, v ...int64) []byte {
	for _, n := range v {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

func AppendUint32(dst []byte, v uint32) []byte { return binary.LittleEndian.AppendUint32(dst, v) }

func AppendBool(dst []byte, v bool) []byte {
	if v {
		return AppendUint32(dst, 1)
	}
	return AppendUint32(dst, 0)
}

func AppendTP(dst []byte, tp event.TP) []byte {
	return AppendUint32(append(dst, tp.Topic[:]...), uint32(tp.Partition))
}

func AppendBytes(dst, p []byte) []byte { return append(AppendUint32(dst, uint32(len(p))), p...) }
