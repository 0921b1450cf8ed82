package fuzz

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
)

var errShort = errors.New("it ends early")

// words are a count and so many numbers: a format whose decoders can be wrong in every way.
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

// recorder is a test that notes how it failed.
type recorder struct{ said string }

func (*recorder) Helper() {}
func (r *recorder) Fatalf(format string, args ...any) {
	r.said = fmt.Sprintf(format, args...)
	panic(r)
}

// failure is what Judge has against p.
func failure(d Decoder[[]uint16], p []byte) (said string) {
	r := &recorder{}
	defer func() {
		if broken := recover(); broken != nil && broken != any(r) {
			panic(broken)
		}
		said = r.said
	}()
	d.Judge(r, p)
	return ""
}

var held []byte

// TestJudge_FindsPlantedBugs: a sound decoder passes, and each kind of mistake is told by the law that it breaks.
func TestJudge_FindsPlantedBugs(t *testing.T) {
	sound := Decoder[[]uint16]{Decode: words, Encode: encodeWords, Errors: []error{errShort}}
	three := []byte{3, 0, 1, 0, 2, 0, 3}
	for name, c := range map[string]struct {
		change func(d *Decoder[[]uint16])
		input  []byte
		law    string
	}{
		"sound":              {func(*Decoder[[]uint16]) {}, three, ""},
		"sound, and refuses": {func(*Decoder[[]uint16]) {}, three[:4], ""},
		"an error that nobody knows": {func(d *Decoder[[]uint16]) {
			d.Decode = func([]byte) ([]uint16, error) { return nil, errors.New("whatever") }
		}, three, "Z-1"},
		"memory by a count that lies": {func(d *Decoder[[]uint16]) {
			d.Decode = func(p []byte) ([]uint16, error) {
				held = make([]byte, int(p[0])<<12)
				return words(p)
			}
		}, []byte{200}, "Z-2"},
		"a value that the encoder loses": {func(d *Decoder[[]uint16]) {
			d.Encode = func(list []uint16) []byte { return encodeWords(list[:len(list)/2]) }
		}, three, "Z-3"},
		"a value that its decoder refuses": {func(d *Decoder[[]uint16]) {
			d.Encode = func(list []uint16) []byte { return encodeWords(list)[:1] }
		}, three, "Z-3"},
		"a value that comes back as another": {func(d *Decoder[[]uint16]) {
			d.Encode = func([]uint16) []byte { return []byte{0} }
			d.Same = func(v, again []uint16) bool { return len(v) == len(again) }
		}, three, "Z-3"},
	} {
		d := sound
		c.change(&d)
		if said := failure(d, c.input); said == "" && c.law != "" || !strings.HasPrefix(said, c.law) {
			t.Errorf("%s: %q, want %q", name, said, c.law)
		}
	}
}

// TestMemory_CountsTheLeastRun: what is taken once, or by others meanwhile, is not held against the decoder (law Z-2).
func TestMemory_CountsTheLeastRun(t *testing.T) {
	runs := 0
	Memory{}.Judge(t, 10, func() {
		if runs++; runs < tries {
			held = make([]byte, 1<<20)
		}
	})
	if runs != tries {
		t.Errorf("%d runs, want %d", runs, tries)
	}
}
