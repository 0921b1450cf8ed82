package kafka

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
)

// tagEndpoints is the NodeEndpoints field of Produce and Fetch responses, which holds the addresses of hinted leaders
// (KIP-951).
const tagEndpoints = 0

// endpointSize is the maximum encoded size of an endpoint excluding host and rack: ID, port, lengths and tags.
const endpointSize = 4 + 4 + 5 + 5 + 1

// endpointsSize returns an upper bound on the bytes that endpoints appends, excluding the tag count.
func endpointsSize(brokers []event.Broker) int {
	if len(brokers) == 0 {
		return 0
	}
	size := 1 + 5 + 5
	for i := range brokers {
		size += endpointSize + len(brokers[i].Host) + len(brokers[i].Rack)
	}
	return size
}

// endpoints writes a response's final tag section, with NodeEndpoints if brokers is not empty.
func (e *encoder) endpoints(brokers []event.Broker) {
	if len(brokers) == 0 {
		e.tagsEnd()
		return
	}
	size := uvarintSize(len(brokers) + 1)
	for i := range brokers {
		size += 4 + compactSize(brokers[i].Host) + 4 + compactSize(brokers[i].Rack) + 1
	}
	e.buf = append(e.buf, 1)
	e.tag(tagEndpoints, size)
	e.endpointList(brokers)
}

func (e *encoder) endpointList(brokers []event.Broker) {
	e.length(len(brokers))
	for i := range brokers {
		b := &brokers[i]
		e.int32(int32(b.Node))
		e.length(len(b.Host))
		e.buf = append(e.buf, b.Host...)
		e.int32(b.Port)
		if b.Rack == "" {
			e.buf = append(e.buf, 0) // null rack
		} else {
			e.length(len(b.Rack))
			e.buf = append(e.buf, b.Rack...)
		}
		e.tagsEnd()
	}
}

// compactSize returns the encoded size of a compact string. Empty and null have the same size.
func compactSize(s string) int { return uvarintSize(len(s)+1) + len(s) }

func uvarintSize(n int) int {
	var b [binary.MaxVarintLen64]byte
	return binary.PutUvarint(b[:], uint64(n))
}
