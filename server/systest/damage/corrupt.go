package damage

import (
	"bytes"
	"errors"
)

// ErrUnchanged is returned if the damage would not change the block.
var ErrUnchanged = errors.New("block already has these contents")

// Flip flips one bit in the middle of the used part of a block.
func Flip(data string, p Location) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	b[min(p.Used, int64(len(b)))/2] ^= 1 << 3
	return p.write(data, b)
}

// Zero clears a block.
func Zero(data string, p Location) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	return replace(data, p, b, make([]byte, len(b)))
}

func replace(data string, p Location, old, b []byte) error {
	if bytes.Equal(old[:len(b)], b) {
		return ErrUnchanged
	}
	return p.write(data, b)
}
