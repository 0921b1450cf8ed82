package kafka

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestConverter_KeepsRecordsBetweenAllCodecs(t *testing.T) {
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence = 7, 1, 40
	for i := range 20 {
		w.Add(int64(i), []byte("key"), bytes.Repeat([]byte{byte(i), 1, 2}, 2000))
	}
	plain, c, codec := w.Build(), NewConverter(), NewCodec(Limits{})
	convert := func(b record.Batch, to event.Compression) record.Batch {
		t.Helper()
		if got, err := c.Convert(b, to, 100); got != nil || err != nil {
			t.Fatalf("codec %d to %+v within 100 bytes: got %d bytes, %v", b.Codec(), to, len(got), err)
		}
		got, err := c.Convert(b, to, len(plain))
		if v := codec.Validate(got, 9); err != nil || !v.OK() || got.Codec() != to.Codec ||
			(v.LargestRecord > 6000) != (to.Codec != record.CodecNone) {
			t.Fatalf("codec %d to %+v: %v, %+v", b.Codec(), to, err, v)
		}
		return got
	}
	all := []event.Compression{
		{}, {Codec: record.CodecGzip, Level: -1}, {Codec: record.CodecSnappy}, {Codec: record.CodecLZ4, Level: 9},
		{Codec: record.CodecLZ4, Level: 17}, {Codec: record.CodecZstd, Level: -131072},
	}
	for _, from := range all {
		for _, to := range all {
			if !bytes.Equal(convert(convert(convert(plain, from), to), all[0]), plain) {
				t.Errorf("%+v to %+v changes the batch", from, to)
			}
		}
	}
}
