package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

const clientID = "highwater-bench"

// brokerConn sends synchronous kmsg requests during setup and teardown. During the run its owner uses the embedded
// Conn directly.
type brokerConn struct {
	net.Conn
	correlation int32
	timeout     time.Duration
}

// maxResponseBytes limits the size of a response.
const maxResponseBytes = 64 << 20

// dial connects and sends ApiVersions. This checks that the broker responds before the run starts.
func (p *Plan) dial(ctx context.Context, address string) (*brokerConn, error) {
	dial := p.Dial
	if dial == nil {
		dial = (&net.Dialer{Timeout: p.Timeout}).DialContext
	}
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	w := &brokerConn{Conn: c, timeout: p.Timeout}
	resp, err := w.roundTrip(&kmsg.ApiVersionsRequest{Version: 0})
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.ApiVersionsResponse).ErrorCode)
	}
	if err == nil && len(p.SASL) > 0 {
		err = w.authenticate(ctx, address, p.SASL[0])
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", address, err), c.Close())
	}
	return w, nil
}

// interruptAfter makes the reads and writes of w fail once ctx is done.
func (w *brokerConn) interruptAfter(ctx context.Context) {
	context.AfterFunc(ctx, func() { _ = w.SetDeadline(time.Unix(1, 0)) }) // It may be closed by then.
}

func (w *brokerConn) authenticate(ctx context.Context, address string, mechanism sasl.Mechanism) error {
	resp, err := w.roundTrip(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, address)
	for done := false; !done && err == nil; {
		resp, err = w.roundTrip(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: message})
		if err != nil {
			return err
		}
		r := resp.(*kmsg.SASLAuthenticateResponse)
		if err = kerr.ErrorForCode(r.ErrorCode); err == nil {
			done, message, err = session.Challenge(r.SASLAuthBytes)
		}
	}
	return err
}

// roundTrip sends one request and waits for its response. The version of req must not be flexible.
func (w *brokerConn) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	w.correlation++
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, w.correlation)
	if err := w.SetDeadline(time.Now().Add(w.timeout)); err != nil {
		return nil, err
	}
	if _, err := w.Write(frame); err != nil {
		return nil, err
	}
	body, err := w.readResponse()
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("decode %s response: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, w.SetDeadline(time.Time{})
}

// readResponse reads one response and returns the bytes after the correlation ID.
func (w *brokerConn) readResponse() ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(w, head[:]); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(head[:]))
	if size < 4 || size > maxResponseBytes {
		return nil, fmt.Errorf("invalid response size %d", size)
	}
	if got := int32(binary.BigEndian.Uint32(head[4:])); got != w.correlation {
		return nil, fmt.Errorf("response has correlation ID %d, expected %d", got, w.correlation)
	}
	body := make([]byte, size-4)
	_, err := io.ReadFull(w, body)
	return body, err
}

// PartitionError is the failure of a write to a partition, or of a read from it.
type PartitionError struct {
	Partition int32
	Reading   bool
	Err       error
}

func (e *PartitionError) Error() string { return fmt.Sprintf("partition %d: %v", e.Partition, e.Err) }
func (e *PartitionError) Unwrap() error { return e.Err }

func writeError(partition int32, code int16) error {
	err := &PartitionError{Partition: partition, Err: kerr.ErrorForCode(code)}
	if kerr.IsRetriable(err.Err) { // The requests behind this one are already sent, so a retry would reorder them.
		return fmt.Errorf("%w\nThe raw client does not send a batch again: repeat the run, or use --client kgo", err)
	}
	return err
}
