package ledger

import (
	"sync"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

var codecs = sync.Pool{New: func() any { return kafka.NewCodec(kafka.StoredLimits()) }}

// RecordsOf returns the uncompressed records of b, or nil if they cannot be decompressed.
func RecordsOf(b record.Batch) []byte {
	if b.Codec() == record.CodecNone {
		return b.Records()
	}
	codec := codecs.Get().(*kafka.Codec)
	defer codecs.Put(codec)
	p, err := codec.Inflate(b, nil)
	if err != nil {
		return nil
	}
	return p
}
