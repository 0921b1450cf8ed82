package kafka

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// The fast path accepts every ordinary record, and accepts a damaged one only if the general path reads the same.
func TestRecords_BufferedMatchesStreamed(t *testing.T) {
	field := rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOfN(rapid.Byte(), 0, 3), rapid.Just(make([]byte, 9000)))
	rapid.Check(t, func(t *rapid.T) {
		rec := kmsg.Record{
			TimestampDelta64: rapid.Int64Range(-1<<27, 1<<27-1).Draw(t, "timestamp"),
			OffsetDelta:      rapid.Int32Range(0, 1<<20).Draw(t, "offset"),
			Key:              field.Draw(t, "key"), Value: field.Draw(t, "value"),
		}
		for range rapid.IntRange(0, 2).Draw(t, "headers") {
			rec.Headers = append(rec.Headers, kmsg.Header{Key: "k", Value: field.Draw(t, "header")})
		}
		fields := rec.AppendTo(nil)[1:] // without the length, which is 0
		data := append(binary.AppendVarint(nil, int64(len(fields))), fields...)
		changes := rapid.IntRange(0, 2).Draw(t, "changes")
		for range changes {
			at := rapid.IntRange(-8, 8).Draw(t, "at") % len(data)
			data[(at+len(data))%len(data)] = rapid.Byte().Draw(t, "byte")
		}

		fast, general := Records{data: data}, Records{data: data}
		got, ok := fast.nextBuffered()
		if !ok {
			if changes == 0 || len(fast.data) != len(data) {
				t.Fatalf("declined after %d changes, and left %d of %d bytes", changes, len(fast.data), len(data))
			}
			return
		}
		want, ok := general.nextStreamed()
		if !ok || got != want || len(fast.data) != len(general.data) || fast.largest != general.largest {
			t.Fatalf("got %+v and %d more bytes, want %+v and %d, %v",
				got, len(fast.data), want, len(general.data), general.err)
		}
	})
}
