package fuzz

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
)

var errShort = errors.New("unexpected end of data")

// words decodes a toy format: a count followed by that many 16-bit numbers.
func words(p []byte) ([]uint16, error) {
	if len(p) == 0 || len(p) != 1+2*int(p[0]) {
		return nil, errShort
	}
	list := make([]uint16, p[0])
	for i := range list {
		list[i] = binary.BigEndian.Uint16(p[1+2*i:])
	}
	return list, nil
}

func encodeWords(list []uint16) []byte {
	p := []byte{byte(len(list))}
	for _, w := range list {
		p = binary.BigEndian.AppendUint16(p, w)
	}
	return p
}

// recorder is a T that records its failure message.
type recorder struct{ message string }

func (*recorder) Helper() {}
func (r *recorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	panic(r)
}

// failure returns the message with which checking p fails, or "".
func failure(d Decoder[[]uint16], p []byte) (message string) {
	r := &recorder{}
	defer func() {
		if broken := recover(); broken != nil && broken != any(r) {
			panic(broken)
		}
		message = r.message
	}()
	d.Check(r, p)
	return ""
}

var held []byte

// A correct decoder passes, and each kind of bug is reported under the right invariant.
func TestCheck_DetectsDecoderBugs(t *testing.T) {
	correct := Decoder[[]uint16]{Decode: words, Encode: encodeWords, Errors: []error{errShort}}
	three := []byte{3, 0, 1, 0, 2, 0, 3}
	for name, c := range map[string]struct {
		change func(d *Decoder[[]uint16])
		input  []byte
		want   string
	}{
		"correct":                {func(*Decoder[[]uint16]) {}, three, ""},
		"correct, invalid input": {func(*Decoder[[]uint16]) {}, three[:4], ""},
		"unlisted error": {func(d *Decoder[[]uint16]) {
			d.Decode = func([]byte) ([]uint16, error) { return nil, errors.New("whatever") }
		}, three, "Z-1"},
		"allocation from an untrusted count": {func(d *Decoder[[]uint16]) {
			d.Decode = func(p []byte) ([]uint16, error) {
				held = make([]byte, int(p[0])<<12)
				return words(p)
			}
		}, []byte{200}, "Z-2"},
		"lossy encoder": {func(d *Decoder[[]uint16]) {
			d.Encode = func(list []uint16) []byte { return encodeWords(list[:len(list)/2]) }
		}, three, "Z-3"},
		"undecodable encoding": {func(d *Decoder[[]uint16]) {
			d.Encode = func(list []uint16) []byte { return encodeWords(list)[:1] }
		}, three, "Z-3"},
		"round trip changes the value": {func(d *Decoder[[]uint16]) {
			d.Encode = func([]uint16) []byte { return []byte{0} }
			d.Same = func(v, again []uint16) bool { return len(v) == len(again) }
		}, three, "Z-3"},
	} {
		d := correct
		c.change(&d)
		if message := failure(d, c.input); message == "" && c.want != "" || !strings.HasPrefix(message, c.want) {
			t.Errorf("%s: %q, want %q", name, message, c.want)
		}
	}
}

// One-time and concurrent allocations are not charged to the decoder (Z-2).
func TestMemory_UsesMinimumOfRuns(t *testing.T) {
	runs := 0
	Memory{}.Check(t, 10, func() {
		runs++
		if runs < tries {
			held = make([]byte, 1<<20)
		}
	})
	if runs != tries {
		t.Errorf("%d runs, want %d", runs, tries)
	}
}
