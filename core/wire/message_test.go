package wire

import (
	"errors"
	"slices"
	"testing"
)

type tree struct {
	number   int8
	children []tree
	_        [100]byte
}

func (m *tree) WireFields(c *Codec) {
	Field(c, 2, &m.number, Int)
	List(c, 4, &m.children, Nested)
}

func TestUnmarshal(t *testing.T) {
	var deep tree
	for range maxDepth {
		deep = tree{children: []tree{deep}}
	}
	for name, c := range map[string]struct {
		in     []byte
		number int8
		want   error
	}{
		"missing fields":      {nil, 0, nil},
		"unknown fields":      {[]byte{1, 1, 9, 2, 1, 6, 3, 0, 5, 1, 9}, 3, nil},
		"field twice":         {[]byte{2, 0, 2, 0}, 0, ErrTags},
		"fields out of order": {[]byte{4, 0, 2, 0}, 0, ErrTags},
		"size past the end":   {[]byte{2, 5, 1}, 0, ErrShort},
		"bytes after a value": {[]byte{2, 2, 0, 0}, 0, ErrTrailer},
		"number too large":    {[]byte{2, 2, 0x80, 4}, 0, ErrRange},
		"count past the end":  {[]byte{4, 2, 100, 0}, 0, ErrLength},
		"costly elements":     {slices.Concat([]byte{4, 101, 101}, make([]byte, 100)), 0, ErrCost},
		"deep nesting":        {Marshal(nil, &deep), 0, ErrDepth},
	} {
		var got tree
		if err := Unmarshal(c.in, &got); !errors.Is(err, c.want) || got.number != c.number {
			t.Errorf("%s: got %d, %v; want %d, %v", name, got.number, err, c.number, c.want)
		}
	}
}
