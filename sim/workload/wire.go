package workload

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// cutFrame splits the first complete network frame off p.
func cutFrame(p []byte) (frame, rest []byte, ok bool) {
	if len(p) < 4 {
		return nil, p, false
	}
	n := int(binary.BigEndian.Uint32(p))
	if len(p)-4 < n {
		return nil, p, false
	}
	return p[4 : 4+n], p[4+n:], true
}

// readResponse decodes a response into resp and checks that its correlation ID is want.
func readResponse(frame []byte, want int32, resp kmsg.Response) error {
	if len(frame) < 4 {
		return fmt.Errorf("response has %d bytes, expected at least 4", len(frame))
	}
	if got := int32(binary.BigEndian.Uint32(frame)); got != want {
		return fmt.Errorf("response has correlation ID %d, expected %d", got, want)
	}
	body := frame[4:]
	if resp.IsFlexible() && resp.Key() != 18 {
		if len(body) == 0 || body[0] != 0 {
			return fmt.Errorf("flexible response for API key %d lacks the empty tagged-fields section in its header",
				resp.Key())
		}
		body = body[1:]
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("decode response for API key %d version %d: %w", resp.Key(), resp.GetVersion(), err)
	}
	return nil
}
