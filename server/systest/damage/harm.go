package damage

import (
	"bytes"
	"errors"
)

// ErrNoHarm says that a harm would change nothing.
var ErrNoHarm = errors.New("the block is the same already")

// Flip inverts one bit in the middle of what is used of a block.
func Flip(data string, p Place) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	b[min(p.Used, int64(len(b)))/2] ^= 1 << 3
	return p.write(data, b)
}

// Zero clears a block.
func Zero(data string, p Place) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	return replace(data, p, b, make([]byte, len(b)))
}

// Put writes the block at another place, perhaps of another directory, over a block: a misdirected write, or one that never came.
func Put(data string, p Place, from string, other Place) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	c, err := other.Read(from)
	if err != nil {
		return err
	}
	return replace(data, p, b, c[:min(len(b), len(c))])
}

func replace(data string, p Place, old, b []byte) error {
	if bytes.Equal(old[:len(b)], b) {
		return ErrNoHarm
	}
	return p.write(data, b)
}
