package highwatertest

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxExchanges bounds the requests of a connection that are tracked at once. Produce with acks=0 never completes.
const maxExchanges = 1024

// exchanges tracks which responses the client of a connection has read. Entries of the timeline refer to it instead of
// the connection, so that they keep no buffers alive.
type exchanges struct {
	process *Process // nil unless an instance dialed
	closed  bool     // by the client
	open    []*exchange
	// established is true once the client has read a response other than that of ApiVersions.
	established bool

	header []byte // the length and correlation ID of the response that is being read
	left   int    // its bytes after those
}

// exchange is a request and its response.
type exchange struct {
	owner       *exchanges
	api         kmsg.Key
	correlation uint32
	stage       stage
}

type stage uint8

const (
	stageWritten stage = iota
	stageExecuting
	stageAnswered
	stageComplete // the client has read the response, or expects none
)

// isUnread reports whether the client has not read the whole response, and no longer can. e may be nil.
func (e *exchange) isUnread() bool {
	return e != nil && e.stage != stageComplete && (e.owner.closed || e.owner.process != nil && e.owner.process.ended)
}

// onWritten adds a request that the client has written.
func (x *exchanges) onWritten(api kmsg.Key, correlation uint32) {
	if len(x.open) == maxExchanges {
		x.open[0].stage = stageComplete // its outcome will not be known
		x.open = x.open[1:]
	}
	x.open = append(x.open, &exchange{owner: x, api: api, correlation: correlation})
}

// advance moves the oldest exchange of an API that is at one stage to the next, and returns it or nil.
func (x *exchanges) advance(api kmsg.Key, from stage) *exchange {
	for _, e := range x.open {
		if e.api == api && e.stage == from {
			e.stage++
			return e
		}
	}
	return nil
}

// onRead sees the next bytes that the client reads.
func (x *exchanges) onRead(p []byte) {
	const headerSize = 8
	for len(p) > 0 {
		if len(x.header) < headerSize {
			n := min(headerSize-len(x.header), len(p))
			x.header, p = append(x.header, p[:n]...), p[n:]
			if len(x.header) < headerSize {
				return
			}
			x.left = int(binary.BigEndian.Uint32(x.header)) - 4
		}
		n := min(x.left, len(p))
		x.left, p = x.left-n, p[n:]
		if x.left == 0 {
			x.complete(binary.BigEndian.Uint32(x.header[4:]))
			x.header = x.header[:0]
		}
	}
}

// complete ends an exchange and all earlier ones, because responses arrive in the order of their requests.
func (x *exchanges) complete(correlation uint32) {
	end := 1 + slices.IndexFunc(x.open, func(e *exchange) bool { return e.correlation == correlation })
	for _, e := range x.open[:end] {
		e.stage = stageComplete
		x.established = x.established || e.api != kmsg.ApiVersions
	}
	x.open = slices.Delete(x.open, 0, end)
}
