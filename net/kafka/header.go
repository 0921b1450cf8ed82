package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Header is a Kafka request header.
type Header struct {
	Key         Key
	Version     int16
	Correlation int32
	// ClientID aliases the frame; nil is null.
	ClientID []byte
	// Flexible is set if the request uses compact lengths and tagged fields (KIP-482).
	Flexible bool
	// ThrottleMs is the throttle time to report in the response (KIP-219). It is not read from the request.
	ThrottleMs int32
}

// ErrUnsupported is returned by ReadHeader for an unsupported API key or version. The header's Key, Version and
// Correlation are still set, because ApiVersions must be answered regardless (KIP-511).
var ErrUnsupported = errors.New("not supported")

// fixedHeader is the part of the header that every version has, in bytes.
const fixedHeader = 8

// ReadHeader splits a client's request frame into header and body.
func ReadHeader(frame []byte) (h Header, body []byte, err error) { return APIs().ReadHeader(frame) }

// ReadHeader splits a request frame into header and body. It reads header versions 1 and 2. The client ID has a
// two-byte length in both, and version 2 adds tagged fields (KIP-482).
func (t Table) ReadHeader(frame []byte) (h Header, body []byte, err error) {
	if len(frame) < fixedHeader {
		return h, nil, fmt.Errorf("request header: %d bytes, %d needed", len(frame), fixedHeader)
	}
	h.Key = Key(binary.BigEndian.Uint16(frame))
	h.Version = int16(binary.BigEndian.Uint16(frame[2:]))
	h.Correlation = int32(binary.BigEndian.Uint32(frame[4:]))
	api, ok := t.Lookup(h.Key)
	if !ok {
		return h, nil, fmt.Errorf("API key %d: %w", h.Key, ErrUnsupported)
	}
	if !api.Serves(h.Version) {
		return h, nil, fmt.Errorf("%s version %d: %w (use %d to %d)",
			api.Name, h.Version, ErrUnsupported, api.Served, api.Max)
	}
	h.Flexible = api.IsFlexible(h.Version)
	r := reader{rest: frame[fixedHeader:]}
	h.ClientID = r.nullableShort()
	if h.Flexible {
		r.tags(nil)
	}
	if r.err != nil {
		return h, nil, fmt.Errorf("request header: %w", r.err)
	}
	return h, r.rest, nil
}

// KeyOf returns the API key of a request frame, supported or not. The frame must have at least two bytes.
func KeyOf(frame []byte) Key { return Key(binary.BigEndian.Uint16(frame)) }

// responseHeader is the length prefix and the largest response header, in bytes.
const responseHeader = 4 + 4 + 1

// appendHeader appends a length placeholder and the response header. ApiVersions always uses header version 0, which
// has no tag section, so that clients can parse it before negotiating versions.
func (h Header) appendHeader(dst []byte) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.Correlation))
	if h.Flexible && h.Key != KeyAPIVersions {
		dst = append(dst, 0)
	}
	return dst
}

// Encode encodes the response to request h, including the length prefix. resp must have its version set, and size is
// a capacity hint in bytes. Encode returns nil if a string exceeds MaxString.
func Encode(h Header, resp kmsg.Response, size int) []byte {
	if h.ThrottleMs > 0 {
		if r, ok := resp.(kmsg.SetThrottleResponse); ok {
			r.SetThrottle(h.ThrottleMs)
		}
	}
	dst := resp.AppendTo(h.appendHeader(make([]byte, 0, responseHeader+size)))
	if dst == nil {
		return nil
	}
	return setFrameLength(dst)
}

// requestHeader is the maximum size of the length prefix and header of an outgoing request, in bytes.
const requestHeader = 4 + fixedHeader + 2 + 1

// appendRequestHeader appends a length placeholder and a request header with a null client ID.
func (h Header) appendRequestHeader(dst []byte) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(h.Key))
	dst = binary.BigEndian.AppendUint16(dst, uint16(h.Version))
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.Correlation))
	dst = append(dst, 0xff, 0xff)
	if h.Flexible {
		dst = append(dst, 0)
	}
	return dst
}

// EncodeRequest encodes a request with a null client ID, including the length prefix.
func EncodeRequest(h Header, req kmsg.Request) []byte {
	return setFrameLength(req.AppendTo(h.appendRequestHeader(make([]byte, 0, 256))))
}

// EncodeMessage is EncodeRequest for KeyMessage.
func EncodeMessage(h Header, m event.WireMessage) []byte {
	return setFrameLength(event.Marshal(h.appendRequestHeader(make([]byte, 0, 256)), m))
}

// EncodeMessageResponse is Encode for KeyMessage.
func EncodeMessageResponse(h Header, m event.WireMessage) []byte {
	return setFrameLength(event.Marshal(h.appendHeader(make([]byte, 0, 128)), m))
}

// ReadResponse strips the header from the response to request h and returns the body. The caller must check the
// correlation ID.
func ReadResponse(h Header, frame []byte) (body []byte, err error) {
	r := reader{rest: frame}
	r.int32()
	if h.Flexible && h.Key != KeyAPIVersions {
		r.tags(nil)
	}
	if r.err != nil {
		return nil, fmt.Errorf("response header: %w", r.err)
	}
	return r.rest, nil
}
