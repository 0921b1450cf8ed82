package mirror

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// inflationLimit keeps out batches that the broker would refuse from a producer for their decompressed size. The log
// cleaner, the console and the writers of dead letters decompress a whole batch at a time. It holds the idle decoders,
// and is nil if there is no limit.
type inflationLimit chan *kafka.Codec

const inflationDecoders = 2

// newInflationLimit returns a limit of the given bytes. None is needed from kafka.MaxInflated, at which those readers
// stop by themselves, so a broker with enough memory copies batches without decompressing them.
func newInflationLimit(bytes int) inflationLimit {
	if bytes == 0 || bytes >= kafka.MaxInflated {
		return nil
	}
	l := make(inflationLimit, inflationDecoders)
	for range cap(l) {
		l <- kafka.NewCodec(kafka.Limits{Floor: bytes, Inflated: bytes})
	}
	return l
}

// apply ends each partition of a response before its first batch that is too large. As in mirror.Convert, that is an
// error only if no batch remains.
func (l inflationLimit) apply(result *event.MirrorResult) {
	reply, isFetch := result.Reply.(*event.FetchReply)
	if l == nil || !isFetch {
		return
	}
	codec := <-l
	defer func() { l <- codec }()
	for i := range reply.Partitions {
		p := &reply.Partitions[i]
		at := slices.IndexFunc(p.Records, func(batch []byte) bool { return codec.Exceeds(batch) })
		if at >= 0 {
			p.Records = p.Records[:at]
		}
		if at == 0 {
			p.Code = cmp.Or(p.Code, event.CodeMessageTooLarge)
		}
	}
}
