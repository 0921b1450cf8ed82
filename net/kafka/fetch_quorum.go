package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordsOffset is the position of the records length in a single-partition Fetch response. It follows the header,
// throttle time, error code, session ID, topic count and ID, partition count and index, error code, three offsets,
// aborted transaction count and preferred read replica.
const recordsOffset = responseHeader + 4 + 2 + 4 + 1 + 16 + 1 + 4 + 2 + 3*8 + 1 + 4

// EncodeQuorumFetch encodes a response to a metadata log Fetch, including the length prefix, as buffers to send in
// order. resp must have one partition and no records; records are spliced in without copying.
func EncodeQuorumFetch(h Header, resp *kmsg.FetchResponse, records [][]byte) [][]byte {
	frame := Encode(h, resp, 128)
	size := sizeOf(records)
	if size == 0 {
		return [][]byte{frame}
	}
	head := binary.AppendUvarint(frame[:recordsOffset:recordsOffset], uint64(size)+1)
	tail := frame[recordsOffset+1:] // skip the length of the empty records field
	out := make([][]byte, 0, len(records)+2)
	out = append(append(append(out, head), records...), tail)
	binary.BigEndian.PutUint32(head, uint32(len(head)+size+len(tail)-4))
	return out
}
