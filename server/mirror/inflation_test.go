package mirror

import (
	"encoding/binary"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

func TestInflationLimit_StopsBeforeLargeBatch(t *testing.T) {
	const limit, attributesAt = 100_000, 21
	for codec := record.CodecGzip; codec <= record.CodecZstd; codec++ {
		batch := func(size int) []byte {
			builder := record.NewBuilder()
			builder.Add(0, nil, make([]byte, size))
			plain := builder.Build()
			compressed, err := kafka.NewRecompressor().Deflate(codec, plain.Records(), nil)
			if err != nil {
				t.Fatal(err)
			}
			b := append(plain[:record.HeaderSize], compressed...)
			binary.BigEndian.PutUint16(b[attributesAt:], uint16(codec))
			b.Seal()
			return b
		}
		small, large := batch(limit-100), batch(limit)
		reply := &event.FetchReply{Partitions: []event.FetchPartitionReply{
			{Records: [][]byte{small, small}}, {Records: [][]byte{small, large, small}}, {Records: [][]byte{large}},
		}}
		newInflationLimit(limit).apply(&event.MirrorResult{Reply: reply})
		for i, code := range []event.Code{event.CodeNone, event.CodeNone, event.CodeMessageTooLarge} {
			if p := reply.Partitions[i]; p.Code != code || len(p.Records) != 2-i {
				t.Errorf("codec %d, partition %d: got %v and %d batches", codec, i, p.Code, len(p.Records))
			}
		}
	}
}
