package api

import (
	"sync"

	"github.com/highwater-log/highwater/net/kafka"
)

// CodecPool limits how many APIs decompress batches at once. A request of a few kilobytes can need a decoder
// of about CodecBytes, for longer than a time slice. A CodecPool is safe for concurrent use.
type CodecPool struct {
	slots chan struct{}
	idle  sync.Pool // of *kafka.Codec
}

// CodecBytes is the approximate memory of a codec in use, at most.
const CodecBytes = 10 << 20

// leaseBytes is how much a request may decompress before it lets waiting requests go first.
const leaseBytes = 4 << 20

// NewCodecPool returns a pool of at most n codecs in use.
func NewCodecPool(n int, limits kafka.Limits) *CodecPool {
	p := &CodecPool{slots: make(chan struct{}, n)}
	p.idle.New = func() any { return kafka.NewCodec(limits) }
	return p
}

// codecLease is one request's use of a pool.
type codecLease struct {
	pool     *CodecPool
	codec    *kafka.Codec // nil unless it has a slot
	inflated int
}

// acquire returns the lease's codec, and first waits for a slot if it has none.
func (l *codecLease) acquire() *kafka.Codec {
	if l.codec == nil {
		l.pool.slots <- struct{}{}
		l.codec, l.inflated = l.pool.idle.Get().(*kafka.Codec), 0
	}
	return l.codec
}

func (l *codecLease) validate(batch []byte, version int16) kafka.ValidationResult {
	v := l.acquire().Validate(batch, version)
	l.inflated += v.Inflated
	if l.inflated >= leaseBytes {
		l.release()
	}
	return v
}

func (l *codecLease) release() {
	if l.codec != nil {
		l.pool.idle.Put(l.codec)
		l.codec = nil
		<-l.pool.slots
	}
}
