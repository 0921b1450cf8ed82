package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// maxBuffers is the most buffers that one system call accepts (IOV_MAX).
const maxBuffers = 1024

// Conn is a TCP connection. It is safe for concurrent use.
type Conn struct {
	net.Conn
	raw syscall.RawConn
	in  reader
	out writer
}

// Wrap returns a *Conn that replaces c, or c itself if it has no file descriptor.
func Wrap(c net.Conn) net.Conn {
	file, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &Conn{Conn: c, raw: raw}
	wrapped.in.call, wrapped.out.call = wrapped.in.read, wrapped.out.write
	return wrapped
}

// SyscallConn implements syscall.Conn.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }

// reader holds the argument and the results of a read, so that a read allocates no closure.
type reader struct {
	sync.Mutex
	call  func(fd uintptr) (done bool)
	space []byte
	n     int
	errno syscall.Errno
}

func (r *reader) read(fd uintptr) (done bool) {
	for {
		r.n, r.errno = receive(fd, r.space)
		if r.errno != syscall.EINTR {
			return r.errno != syscall.EAGAIN
		}
	}
}

// Read implements io.Reader.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r := &c.in
	r.Lock()
	defer r.Unlock()
	r.space = p
	err := c.raw.Read(r.call)
	r.space = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, c.wrapError("read", r.errno)
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// writer is like reader, for a write.
type writer struct {
	sync.Mutex
	call    func(fd uintptr) (done bool)
	bufs    [][]byte // not completely written
	skip    int      // bytes of bufs[0] that are written
	wait    bool     // until the socket has accepted everything
	n       int
	errno   syscall.Errno
	single  [1][]byte
	vectors []syscall.Iovec
}

func (w *writer) write(fd uintptr) (done bool) {
	for w.advance(0); len(w.bufs) > 0; {
		n, errno := send(fd, w.nextVectors())
		clear(w.vectors)
		switch errno {
		case 0:
			w.advance(n)
		case syscall.EINTR:
		case syscall.EAGAIN:
			return !w.wait
		default:
			w.errno = errno
			return true
		}
	}
	return true
}

// nextVectors describes the unwritten bytes, or as many as one system call accepts.
func (w *writer) nextVectors() []syscall.Iovec {
	w.vectors = w.vectors[:0]
	skip := w.skip
	for _, b := range w.bufs[:min(len(w.bufs), maxBuffers)] {
		if len(b) > skip {
			v := syscall.Iovec{Base: &b[skip]}
			v.SetLen(len(b) - skip)
			w.vectors = append(w.vectors, v)
		}
		skip = 0
	}
	return w.vectors
}

// advance records that n more bytes are written, and drops the buffers that have none left.
func (w *writer) advance(n int) {
	w.n += n
	w.skip += n
	for len(w.bufs) > 0 && w.skip >= len(w.bufs[0]) {
		w.skip -= len(w.bufs[0])
		w.bufs = w.bufs[1:]
	}
}

// Write implements io.Writer.
func (c *Conn) Write(p []byte) (int, error) {
	c.out.Lock()
	defer c.out.Unlock()
	c.out.single[0] = p
	return c.write(c.out.single[:], true)
}

// WriteBuffers blocks until the socket has accepted all of bufs, in order. It does not change bufs.
func (c *Conn) WriteBuffers(bufs [][]byte) error {
	c.out.Lock()
	defer c.out.Unlock()
	_, err := c.write(bufs, true)
	return err
}

// TryWrite writes as much of bufs as the socket accepts at once, and returns the number of bytes. It never blocks, and
// it ignores errors: a blocking write of the remainder gets the same error.
func (c *Conn) TryWrite(bufs [][]byte) int {
	if !c.out.TryLock() {
		return 0
	}
	defer c.out.Unlock()
	n, _ := c.write(bufs, false)
	return n
}

// write is called with c.out locked.
func (c *Conn) write(bufs [][]byte, wait bool) (int, error) {
	w := &c.out
	w.bufs, w.wait, w.skip, w.n, w.errno = bufs, wait, 0, 0, 0
	err := c.raw.Write(w.call)
	w.bufs, w.single[0] = nil, nil
	if err == nil && w.errno != 0 {
		err = c.wrapError("write", w.errno)
	}
	return w.n, err
}

func (c *Conn) wrapError(op string, errno syscall.Errno) error {
	return &net.OpError{
		Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno),
	}
}
