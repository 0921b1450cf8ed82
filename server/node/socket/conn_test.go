package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

// connect returns the ends of a loopback connection whose buffers are small, so that writes are partial.
func connect(t *testing.T) (near, far *Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err := errors.Join(err, dialed.(*net.TCPConn).SetWriteBuffer(128<<10)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		dialed.Close()
		accepted.Close()
	})
	return Wrap(dialed).(*Conn), Wrap(accepted).(*Conn)
}

func TestConn_WritesEveryByteInOrder(t *testing.T) {
	near, far := connect(t)
	want := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want) // never fails
	// The list begins with more empty buffers than one system call accepts.
	bufs := slices.Repeat([][]byte{nil}, maxBuffers+1)
	rest := want[1<<20:]
	for size := 0; len(rest) > 2<<20; size = (size + 1) % 700 {
		bufs, rest = append(bufs, rest[:size]), rest[size:]
	}
	bufs = append(bufs, rest, nil)
	original := slices.Clone(bufs)
	written := make(chan error, 1)
	go func() {
		_, err := near.Write(want[:1<<20])
		written <- errors.Join(err, near.WriteBuffers(bufs), near.Close())
	}()
	got, err := io.ReadAll(far)
	if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("got %d bytes, %v; want the %d bytes that were written", len(got), err, len(want))
	}
	if !slices.EqualFunc(bufs, original, bytes.Equal) {
		t.Error("WriteBuffers changed its argument")
	}
}

func TestConn_TryWriteStopsAtAFullSocket(t *testing.T) {
	near, far := connect(t)
	part, sent := make([]byte, 100_000), 0
	for n := 2 * len(part); n == 2*len(part); {
		n = near.TryWrite([][]byte{part, part})
		sent += n
	}
	near.Close()
	if got, err := io.ReadAll(far); err != nil || sent == 0 || len(got) != sent {
		t.Errorf("received %d bytes, %v; TryWrite reported %d", len(got), err, sent)
	}
}

func TestConn_ErrorsAreThoseOfPackageNet(t *testing.T) {
	near, far := connect(t)
	if err := near.SetDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	_, writeErr := near.Write(make([]byte, 32<<20))
	_, readErr := near.Read(make([]byte, 1))
	if !errors.Is(writeErr, os.ErrDeadlineExceeded) || !errors.Is(readErr, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v and %v", writeErr, readErr)
	}

	if err := errors.Join(near.SetDeadline(time.Time{}), far.Conn.(*net.TCPConn).SetLinger(0)); err != nil {
		t.Fatal(err)
	}
	blocked := make(chan error)
	go func() {
		_, err := io.Copy(io.Discard, far)
		blocked <- err
	}()
	far.Close()
	if err := <-blocked; !errors.Is(err, net.ErrClosed) {
		t.Errorf("read during Close: %v", err)
	}
	if _, err := near.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("read after a reset: %v", err)
	}
	if _, err := near.Write([]byte{1}); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("write after a reset: %v", err)
	}
}
