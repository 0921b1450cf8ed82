package certs

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"net"
	"sync"
)

// Buffer sizes in bytes: the payload of one TLS record, and the encrypted data of one system call.
const (
	recordBytes = 16 << 10
	writeBytes  = 128 << 10
)

// Conn is a TLS connection with a non-blocking Close and a vectored write.
type Conn struct {
	*tls.Conn
	transport *transport
}

// Close closes the socket. It sends no close_notify alert, because that write could block an event loop. Kafka's
// framing already detects truncation.
func (c *Conn) Close() error { return c.transport.Close() }

// Socket returns the underlying connection, which the caller must not read or write.
func (c *Conn) Socket() net.Conn { return c.transport.Conn }

type writeBuffers struct{ plain, encrypted *bufio.Writer }

var writePool = sync.Pool{New: func() any {
	return &writeBuffers{bufio.NewWriterSize(nil, recordBytes), bufio.NewWriterSize(nil, writeBytes)}
}}

// WriteBuffers writes bufs in order. On its own, crypto/tls would use at least one record for each buffer and one
// system call for each record. Only one goroutine may call it at a time.
func (c *Conn) WriteBuffers(bufs [][]byte) error {
	w := writePool.Get().(*writeBuffers)
	defer writePool.Put(w)
	w.plain.Reset(c.Conn)
	w.encrypted.Reset(c.transport.Conn)
	c.transport.startBuffering(w.encrypted)
	for _, b := range bufs {
		_, _ = w.plain.Write(b) // Flush returns the first error
	}
	return cmp.Or(w.plain.Flush(), c.transport.flush())
}

// transport is the socket below crypto/tls.
type transport struct {
	net.Conn
	mu     sync.Mutex    // reading a TLS connection can also write to it
	buffer *bufio.Writer // nil outside WriteBuffers
}

func (t *transport) startBuffering(buffer *bufio.Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buffer = buffer
}

func (t *transport) flush() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.buffer.Flush()
	t.buffer = nil
	return err
}

// Write implements io.Writer.
func (t *transport) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.buffer != nil {
		return t.buffer.Write(p)
	}
	return t.Conn.Write(p)
}
