package gateway

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
)

// Request is an authenticated request. It is valid until its handler returns, and not safe for concurrent use.
type Request struct {
	*http.Request
	Caller Caller

	gateway  *Gateway
	writer   http.ResponseWriter
	client   *client
	buffered int64
}

// Kafka returns a client with the caller's identity, which no other request uses meanwhile. The handler must not close
// it or leave it consuming.
func (r *Request) Kafka() *kgo.Client {
	if r.client == nil {
		r.client = r.gateway.pool.take(r.Caller)
		r.client.bind(r.Context())
	}
	return r.client.Client
}

// Allowed reports whether the ACLs allow the caller an operation. Without an authorizer, they allow everything.
func (r *Request) Allowed(kind event.ACLResource, name string, op event.ACLOperation) bool {
	return r.gateway.broker.Operations(r.Caller.Principal, r.Caller.Host, kind, name).Has(op)
}

func (r *Request) release() {
	r.gateway.bufferedBytes.Add(-r.buffered)
	if r.client != nil {
		r.recordThrottle()
		r.gateway.pool.put(r.client)
	}
}

var errBodyTooLarge = Errorf(http.StatusBadRequest, "BODY_TOO_LARGE",
	"the request body exceeds %d bytes: send less in each request", MaxBodyBytes)

// ReadBody returns the body, which may have up to MaxBodyBytes.
func (r *Request) ReadBody() ([]byte, error) {
	size := r.ContentLength
	switch {
	case size == 0:
		return nil, nil
	case size > MaxBodyBytes:
		return nil, errBodyTooLarge
	case size < 0:
		size = MaxBodyBytes
	}
	if !r.gateway.bufferedBytes.acquire(size, maxBufferedBytes) {
		return nil, busy("bytes of request bodies", maxBufferedBytes)
	}
	r.buffered += size
	_ = http.NewResponseController(r.writer).SetReadDeadline(time.Now().Add(Timeout)) // the read reports any failure
	body := bytes.NewBuffer(make([]byte, 0, r.ContentLength+bytes.MinRead))
	if _, err := body.ReadFrom(io.LimitReader(r.Body, MaxBodyBytes+1)); err != nil {
		return nil, Invalidf("cannot read the request body: %v", err)
	}
	if body.Len() > MaxBodyBytes {
		return nil, errBodyTooLarge
	}
	return body.Bytes(), nil
}

// ReadJSON decodes the body into v, and rejects unknown fields.
func (r *Request) ReadJSON(v any) error {
	body, err := r.ReadBody()
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return Invalidf("invalid JSON body: %.300v", err)
	}
	if len(bytes.TrimSpace(body[d.InputOffset():])) > 0 {
		return Invalidf("invalid JSON body: data follows the object")
	}
	return nil
}

// WriteJSON writes a response. It fails only if v cannot be encoded, and then writes nothing.
func WriteJSON(w http.ResponseWriter, status int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the client has disconnected
	return nil
}
