package history

import (
	"bytes"
	"slices"
	"strconv"
)

// Append appends an n-byte payload that repeats v's name (c3-17|c3-17|c3...), or one whole name if n is smaller.
// Bytes from position 64 on are scrambled, so that no long substring repeats.
func (v Value) Append(dst []byte, n int) []byte {
	start := len(dst)
	dst = append(dst, 'c')
	dst = strconv.AppendInt(dst, int64(v.Client()), 10)
	dst = append(dst, '-')
	dst = strconv.AppendUint(dst, v.Number(), 10)
	dst = append(dst, '|')
	unit := len(dst) - start
	dst = slices.Grow(dst, max(n-unit, 0))
	p := dst[start : start+max(n, unit)]
	for at := unit; at < n; at++ {
		p[at] = p[at-unit] ^ maskAt(at)
	}
	return dst[:start+len(p)]
}

// maskAt returns the XOR mask that scrambles the payload byte at the given position.
func maskAt(at int) byte {
	if at < 64 {
		return 0
	}
	return byte(uint32(at) * 2654435761 >> 24)
}

// ParseValue decodes a payload written by Append. It returns Foreign if p is invalid.
func ParseValue(p []byte) Value {
	name, _, ok := bytes.Cut(p, []byte{'|'})
	if !ok || len(name) < 4 || name[0] != 'c' {
		return Foreign
	}
	client, number, ok := bytes.Cut(name[1:], []byte{'-'})
	c, err1 := strconv.Atoi(string(client))
	n, err2 := strconv.ParseUint(string(number), 10, 40)
	if !ok || err1 != nil || err2 != nil || c < 0 {
		return Foreign
	}
	unit := len(name) + 1
	for i := unit; i < len(p); i++ {
		if p[i] != p[i-unit]^maskAt(i) {
			return Foreign
		}
	}
	return NewValue(c, n)
}
