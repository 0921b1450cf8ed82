package badinput

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// timeout limits the wait for a response or a disconnect.
const timeout = 5 * time.Second

// rawConn is a client connection that can send arbitrary bytes.
type rawConn struct {
	t    testing.TB
	conn net.Conn
	next int32 // correlation id
}

func dial(t testing.TB, address string) *rawConn {
	t.Helper()
	c, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		t.Fatal(err)
	}
	w := &rawConn{t: t, conn: c}
	t.Cleanup(w.close)
	return w
}

func (w *rawConn) close() { _ = w.conn.Close() } // may already be closed

// send writes p. It is not an error if the server has closed the connection.
func (w *rawConn) send(p []byte) {
	w.t.Helper()
	if err := w.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.conn.Write(p); err != nil && !isDisconnect(err) {
		w.t.Fatal(err)
	}
}

func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, syscall.ECONNRESET)
}

// expectClosed checks that the server closes the connection without sending anything.
func (w *rawConn) expectClosed() {
	w.t.Helper()
	if err := w.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		w.t.Fatal(err)
	}
	var p [1]byte
	if n, err := w.conn.Read(p[:]); n > 0 || !isDisconnect(err) {
		w.t.Errorf("read %d bytes with error %v, want a closed connection", n, err)
	}
	w.close()
}

// frame encodes req with its header and length prefix.
func frame(req kmsg.Request, correlation int32) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bad")).AppendRequest(nil, req, correlation)
}

// framed adds a length prefix to p.
func framed(p []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(p))), p...) }

// receive reads one response and returns the bytes after the correlation ID.
func (w *rawConn) receive(correlation int32) []byte {
	w.t.Helper()
	return w.receiveWithin(correlation, timeout)
}

func (w *rawConn) receiveWithin(correlation int32, limit time.Duration) []byte {
	w.t.Helper()
	if err := w.conn.SetDeadline(time.Now().Add(limit)); err != nil {
		w.t.Fatal(err)
	}
	var size [4]byte
	if _, err := io.ReadFull(w.conn, size[:]); err != nil {
		w.t.Fatalf("no response: %v", err)
	}
	p := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(w.conn, p); err != nil {
		w.t.Fatalf("truncated response: %v", err)
	}
	if got := int32(binary.BigEndian.Uint32(p)); got != correlation {
		w.t.Fatalf("got correlation ID %d, want %d", got, correlation)
	}
	return p[4:]
}

// roundTrip sends a request and returns its response.
func roundTrip[R kmsg.Response](w *rawConn, req kmsg.Request) R {
	w.t.Helper()
	w.next++
	w.send(frame(req, w.next))
	p := w.receive(w.next)
	resp := req.ResponseKind()
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		p = p[1:] // no tags
	}
	if err := resp.ReadFrom(p); err != nil {
		w.t.Fatalf("decode response for key %d version %d: %v", req.Key(), req.GetVersion(), err)
	}
	return resp.(R)
}
