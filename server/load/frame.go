package load

import "encoding/binary"

// The raw client encodes a request once and patches it for each send. It uses Produce v7 and Fetch v11, in which all
// fields have fixed positions for a single topic. frame_test.go checks the encoding against kmsg.
const (
	keyProduce, versionProduce = 0, 7
	keyFetch, versionFetch     = 1, 11
)

// Byte positions in the request header: length, API key, version, correlation ID, client ID.
const (
	atCorrelation = 8
	atClient      = 12
)

// appendRequest appends a request header. endRequest fills in the length.
func appendRequest(p []byte, key, version uint16) []byte {
	p = append(p, 0, 0, 0, 0)
	p = binary.BigEndian.AppendUint16(p, key)
	p = binary.BigEndian.AppendUint16(p, version)
	p = append(p, 0, 0, 0, 0)
	return appendString(p, clientID)
}

func appendString(p []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(p, uint16(len(s))), s...)
}

func endRequest(p []byte) []byte {
	binary.BigEndian.PutUint32(p, uint32(len(p)-4))
	return p
}

// produceFrame is an encoded Produce request with one batch.
type produceFrame struct {
	bytes       []byte
	atPartition int
	atBatch     int
}

// newProduceFrame encodes a request with a copy of batch at position atBatch.
func newProduceFrame(topic string, acks int16, timeoutMillis int32, batch []byte) *produceFrame {
	f := &produceFrame{}
	p := appendRequest(make([]byte, 0, 128+len(topic)+len(batch)), keyProduce, versionProduce)
	p = binary.BigEndian.AppendUint16(p, 0xffff) // no transactional id
	p = binary.BigEndian.AppendUint16(p, uint16(acks))
	p = binary.BigEndian.AppendUint32(p, uint32(timeoutMillis))
	p = binary.BigEndian.AppendUint32(p, 1)
	p = appendString(p, topic)
	p = binary.BigEndian.AppendUint32(p, 1)
	f.atPartition = len(p)
	p = binary.BigEndian.AppendUint32(p, 0)
	p = binary.BigEndian.AppendUint32(p, uint32(len(batch)))
	f.atBatch = len(p)
	f.bytes = endRequest(append(p, batch...))
	return f
}

// setTarget patches the correlation ID and partition.
func (f *produceFrame) setTarget(correlation, partition int32) {
	binary.BigEndian.PutUint32(f.bytes[atCorrelation:], uint32(correlation))
	binary.BigEndian.PutUint32(f.bytes[f.atPartition:], uint32(partition))
}

// produceReply is the layout of the response to a produceFrame. Its size is fixed for a given topic name.
//
//	length correlation 1 topic 1 partition error baseOffset appendTime logStart throttle
type produceReply struct{ size, atPartition int }

func newProduceReply(topic string) produceReply {
	at := 4 + 4 + 4 + 2 + len(topic) + 4
	return produceReply{size: at + 4 + 2 + 8 + 8 + 8 + 4, atPartition: at}
}

// read decodes one response. ok is false if its length is unexpected.
func (r produceReply) read(p []byte) (correlation, partition int32, code int16, base int64, ok bool) {
	ok = int(binary.BigEndian.Uint32(p)) == r.size-4
	correlation = int32(binary.BigEndian.Uint32(p[4:]))
	p = p[r.atPartition:]
	partition = int32(binary.BigEndian.Uint32(p))
	code = int16(binary.BigEndian.Uint16(p[4:]))
	return correlation, partition, code, int64(binary.BigEndian.Uint64(p[6:])), ok
}

// fetchFrame is an encoded sessionless Fetch request for partitions of one topic.
type fetchFrame struct {
	bytes   []byte
	entries int // byte position of the first partition entry
}

// fetchEntry is the size in bytes of a partition entry: partition, epoch, offset, log start offset, max bytes.
const fetchEntry = 4 + 4 + 8 + 8 + 4

func newFetchFrame(topic string, partitions []int32, waitMillis, minBytes, maxBytes, partitionBytes int32) *fetchFrame {
	f := &fetchFrame{}
	p := appendRequest(nil, keyFetch, versionFetch)
	p = binary.BigEndian.AppendUint32(p, 0xffffffff) // replica ID -1: a consumer
	p = binary.BigEndian.AppendUint32(p, uint32(waitMillis))
	p = binary.BigEndian.AppendUint32(p, uint32(minBytes))
	p = binary.BigEndian.AppendUint32(p, uint32(maxBytes))
	p = append(p, 0)                                 // read uncommitted
	p = binary.BigEndian.AppendUint32(p, 0)          // no session
	p = binary.BigEndian.AppendUint32(p, 0xffffffff) // session epoch -1: do not create one
	p = binary.BigEndian.AppendUint32(p, 1)
	p = appendString(p, topic)
	p = binary.BigEndian.AppendUint32(p, uint32(len(partitions)))
	f.entries = len(p)
	for _, partition := range partitions {
		p = binary.BigEndian.AppendUint32(p, uint32(partition))
		p = binary.BigEndian.AppendUint32(p, 0xffffffff)
		p = binary.BigEndian.AppendUint64(p, 0)
		p = binary.BigEndian.AppendUint64(p, ^uint64(0))
		p = binary.BigEndian.AppendUint32(p, uint32(partitionBytes))
	}
	p = binary.BigEndian.AppendUint32(p, 0) // no forgotten topics
	f.bytes = endRequest(appendString(p, ""))
	return f
}

// setOffset patches the fetch offset of entry i.
func (f *fetchFrame) setOffset(i int, offset int64) {
	binary.BigEndian.PutUint64(f.bytes[f.entries+i*fetchEntry+8:], uint64(offset))
}
