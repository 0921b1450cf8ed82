package metrics

import (
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
)

// numCodes is the number of error code slots, starting at code -1. Larger codes share the last slot.
const numCodes = 136

// errorCounts counts response error codes by API. Errors are rare, so it is not striped.
type errorCounts [numAPIs]codeCounts

// codeCounts counts the error codes of one API.
type codeCounts [numCodes]atomic.Uint64

// Count implements event.CodeCounter.
func (c *codeCounts) Count(code event.Code) {
	if code != event.CodeNone {
		c[min(max(int(code)+1, 0), numCodes-1)].Add(1)
	}
}

// codeName returns Kafka's name for an error code, or its number if the code is unknown.
func codeName(code int) string {
	// kerr maps unknown codes to UNKNOWN_SERVER_ERROR, so compare the code.
	if err := kerr.TypedErrorForCode(int16(code)); err != nil && int(err.Code) == code {
		return err.Message
	}
	return strconv.Itoa(code)
}
