package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	strictjson "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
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
	revoked  atomic.Bool   // the caller has lost its credentials during the request
	done     chan struct{} // closed once the request has released its slot and its memory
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

// Explicit reports whether an ACL allows the caller an operation, and whether one denies it.
func (r *Request) Explicit(kind event.ACLResource, name string, op event.ACLOperation) (allowed, denied bool) {
	allows, denies := r.gateway.broker.ExplicitOperations(r.Caller.Principal, r.Caller.Host, kind, name)
	return allows.Has(op), denies.Has(op)
}

// MaxBatchBytes is Broker.MaxBatchBytes.
func (r *Request) MaxBatchBytes(topic string) int { return r.gateway.broker.MaxBatchBytes(topic) }

// Reserve charges n bytes to the gateway's memory until release is called or the handler returns.
func (r *Request) Reserve(n int64) (release func(), err error) {
	if err := r.acquire(r.gateway.bufferedBytes, r.buffered, n); err != nil {
		return func() {}, err
	}
	r.buffered += n
	return func() {
		r.gateway.bufferedBytes.release(r.Caller.Principal, n)
		r.buffered, n = r.buffered-n, 0
	}, nil
}

// ReadShare returns how many bytes a long request should fetch at once, so that all of them fit in memory.
func (r *Request) ReadShare() int {
	return int(r.gateway.bufferedBytes.pool.Limit / 2 / max(1, r.gateway.longRequests.used()))
}

// Detach lets the handler continue for up to Timeout even if the caller disconnects. It must then call done.
func (r *Request) Detach() (done func()) {
	r.returnClient()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), Timeout)
	r.Request = r.WithContext(ctx)
	return func() {
		r.returnClient()
		cancel()
	}
}

func (r *Request) release() {
	r.gateway.bufferedBytes.release(r.Caller.Principal, r.buffered)
	r.returnClient()
}

func (r *Request) returnClient() {
	if r.client != nil {
		r.recordThrottle()
		r.gateway.pool.put(r.client)
		r.client = nil
	}
}

var errBodyTooLarge = Errorf(http.StatusBadRequest, "BODY_TOO_LARGE",
	"the request body exceeds %d bytes: send less in each request", MaxBodyBytes)

// ReadBody returns the body, which may have up to MaxBodyBytes. Its buffer grows as data arrives, so that small chunked
// bodies and stalled callers do not use up the gateway's memory.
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
	_ = http.NewResponseController(r.writer).SetReadDeadline(time.Now().Add(Timeout)) // the read reports any failure
	r.gateway.uploads.add(r)
	defer r.gateway.uploads.remove(r)
	const firstBuffer, growth = 32 << 10, 8
	var body []byte
	for release := func() {}; ; {
		if len(body) == cap(body) {
			larger, releaseLarger, err := r.ReserveBuffer(min(int(size)+1, max(firstBuffer, growth*len(body))))
			if err != nil {
				return nil, err
			}
			body = append(larger, body...)
			release()
			release = releaseLarger
		}
		n, err := r.Body.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		switch {
		case r.revoked.Load(): // Otherwise a body that is held back could still be written.
			return nil, ErrUnauthenticated
		case int64(len(body)) > size:
			return nil, errBodyTooLarge
		case errors.Is(err, io.EOF):
			return body, nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil, Invalidf("the request body must arrive within %s, or within %s while the listener is busy: "+
				"send less in each request", Timeout, slowBody)
		case err != nil:
			return nil, Invalidf("cannot read the request body: %v", err)
		}
	}
}

// A JSON value of two bytes takes far more memory once it is decoded, so values are limited and charged for.
const (
	maxJSONValues  = 250_000
	jsonValueBytes = 128
)

// A Scanner decodes its JSON faster than reflection does.
type Scanner interface {
	// Scan either has the result of ReadJSON and keeps no part of body, or changes nothing and returns false.
	Scan(body []byte) bool
}

// ReadJSON decodes the body into v, which may be a Scanner. It rejects unknown and repeated fields, and invalid
// Unicode.
func (r *Request) ReadJSON(v any) error {
	body, err := r.ReadBody()
	if err != nil {
		return err
	}
	return r.DecodeJSON(body, v)
}

// DecodeJSON is ReadJSON for the result of ReadBody, which it gives to the pool. The memory of that stays reserved, for
// what the handler makes of v.
func (r *Request) DecodeJSON(body []byte, v any) (err error) {
	defer GiveBuffer(body)
	commas := bytes.Count(body, []byte{','}) // at least one for each further value
	if _, err := r.Reserve(jsonValueBytes * int64(min(commas, maxJSONValues))); err != nil {
		return err
	}
	if commas > maxJSONValues {
		d := jsontext.NewDecoder(bytes.NewBuffer(body))
		for n := 0; err == nil; n++ {
			if _, err = d.ReadToken(); n > 2*maxJSONValues {
				return Invalidf("the body has too many JSON values: send less in each request")
			}
		}
	}
	if s, ok := v.(Scanner); ok && s.Scan(body) {
		return nil
	}
	err = strictjson.Unmarshal(body, v, strictjson.RejectUnknownMembers(true))
	if e, ok := errors.AsType[*strictjson.SemanticError](err); ok {
		return Invalidf("invalid body at %.200q: %.200v", e.JSONPointer, cmp.Or(e.Err, errors.New("wrong type")))
	}
	if err != nil {
		return Invalidf("the body is not valid JSON: %.300v", err)
	}
	return nil
}

// WriteJSON writes a response. It fails only if v cannot be encoded, and then writes nothing.
func WriteJSON(w http.ResponseWriter, status int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	WriteEncoded(w, status, append(body, '\n'))
	return nil
}

// WriteEncoded writes a response whose body is a line of JSON.
func WriteEncoded(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has disconnected
}

// DateMs returns the timestamp for a record whose sender gave none. It allows for a clock that is behind, which would
// make the record expire early.
func (r *Request) DateMs() int64 {
	now := time.Now().UnixMilli()
	if r.gateway.behindMs == nil {
		return now
	}
	return now + r.gateway.behindMs()
}
