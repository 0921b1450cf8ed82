package kafka

import "encoding/binary"

// minFetchEstimate is the lowest estimate for a Fetch response, whose first batch is returned whole regardless of max
// bytes.
const minFetchEstimate = 1 << 20

// EstimateResponseSize returns the approximate maximum response size for a request frame, in bytes. For Fetch it is
// based on max bytes. For other APIs, whose responses carry no records, it is 0.
func EstimateResponseSize(frame []byte) int {
	if KeyOf(frame) != KeyFetch {
		return 0
	}
	h, body, err := ReadHeader(frame)
	if err != nil {
		return 0 // the request will be rejected
	}
	at := 3 * 4 // replica ID, max wait, min bytes
	if h.Version >= 15 {
		at -= 4 // the replica id is a tagged field
	}
	if len(body) < at+4 {
		return 0
	}
	return max(int(int32(binary.BigEndian.Uint32(body[at:]))), minFetchEstimate)
}
