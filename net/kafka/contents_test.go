package kafka

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A check sees every record intact, wherever it lies in the decompression window.
func TestValidateWith(t *testing.T) {
	random, builder := rand.NewChaCha8([32]byte{}), record.NewBuilder()
	var want [][3][]byte
	for _, size := range slices.Concat(slices.Repeat([]int{0, 1, 7}, 2000), []int{windowSize, 5 * windowSize, 2, 1}) {
		r := [3][]byte{nil, make([]byte, size), nil}
		random.Read(r[1])
		var headers []record.Header
		if size > 1 {
			r[0], r[2] = r[1][:1], r[1][1:]
			headers = []record.Header{{Key: "h", Value: []byte("first")}, {Key: "h", Value: r[2]}, {Key: "other"}}
		}
		builder.Add(1, r[0], r[1], headers...)
		want = append(want, r)
	}
	plain := builder.Build()
	for codec := range int8(5) {
		b := slices.Concat(plain[:record.HeaderSize], compress(t, codec, true, plain.Records()))
		b[22] = byte(codec)
		b.Seal()
		seen := 0
		v := NewCodec(Limits{}).ValidateWith(b, zstdVersion, func(c *Contents) (event.Code, string) {
			for i, got := range [][]byte{c.Key, c.Value, c.Header("h")} {
				if !bytes.Equal(got, want[seen][i]) || (got == nil) != (want[seen][i] == nil) {
					t.Fatalf("codec %d: part %d of record %d differs", codec, i, seen)
				}
			}
			seen++
			if seen == len(want) {
				return event.CodeInvalidRecord, "last"
			}
			return event.CodeNone, ""
		})
		if v.Code != event.CodeInvalidRecord || int(v.Record) != len(want)-1 || seen != len(want) {
			t.Errorf("codec %d: %+v after %d records", codec, v, seen)
		}
	}
}
