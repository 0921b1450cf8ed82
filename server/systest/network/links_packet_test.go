package network

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// packet is a virtio header and an IPv4 packet. It may hold many TCP segments, which makes 1 Gbit/s affordable. The
// kernel does not verify the TCP checksums of such packets.
type packet []byte

// The offsets of the headers and their fields in a packet (virtio_net_hdr, RFC 791 and RFC 9293).
const (
	gsoType, gsoSize, gsoEnd = 1, 4, 6

	ipStart    = 10
	ipLength   = ipStart + 2
	ipProtocol = ipStart + 9
	ipChecksum = ipStart + 10
	ipHost     = ipStart + 19 // the last byte of the destination

	tcpStart      = ipStart + 20
	tcpSequence   = tcpStart + 4
	tcpDataOffset = tcpStart + 12
	tcpFlags      = tcpStart + 13
)

const (
	ethernetOverhead = 38 // bytes on the wire around each segment
	flagFIN          = 1
)

// isTCP reports whether p is TCP over IPv4 without IP options. The other methods require that.
func (p packet) isTCP() bool {
	return len(p) >= tcpStart+20 && p[ipStart] == 0x45 && p[ipProtocol] == unix.IPPROTO_TCP
}

// layout returns where the payload starts, the payload of a full segment, and the number of segments.
func (p packet) layout() (start, each, segments int) {
	start = tcpStart + 4*int(p[tcpDataOffset]>>4)
	if p[gsoType] == unix.VIRTIO_NET_HDR_GSO_NONE {
		return start, len(p) - start, 1
	}
	each = int(binary.NativeEndian.Uint16(p[gsoSize:]))
	return start, each, (len(p) - start + each - 1) / each
}

// slice returns a packet with the segments from first up to end.
func (p packet) slice(first, end int) packet {
	start, each, segments := p.layout()
	if end-first == segments {
		return p
	}
	q := slices.Concat(p[:start], p[start+first*each:min(start+end*each, len(p))])
	if end-first == 1 {
		clear(q[gsoType:gsoEnd])
	}
	if end < segments {
		q[tcpFlags] &^= flagFIN
	}
	order := binary.BigEndian
	order.PutUint32(q[tcpSequence:], order.Uint32(q[tcpSequence:])+uint32(first*each))
	order.PutUint16(q[ipLength:], uint16(len(q)-ipStart))
	order.PutUint16(q[ipChecksum:], 0)
	sum := 0
	for i := ipStart; i < tcpStart; i += 2 {
		sum += int(order.Uint16(q[i:]))
	}
	order.PutUint16(q[ipChecksum:], ^uint16((sum-1)%0xffff+1))
	return q
}
