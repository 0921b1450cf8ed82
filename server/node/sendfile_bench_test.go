package node

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// BenchmarkSendResponse measures the sender's CPU time per MiB over loopback: from memory (as the writer does), with
// sendfile, and with a read from the page cache followed by a write. See docs/internals/design/io.md#the-read-path.
func BenchmarkSendResponse(b *testing.B) {
	const chunk, chunks = 1 << 20, 64
	path := filepath.Join(b.TempDir(), "segment")
	if err := os.WriteFile(path, make([]byte, chunk*chunks), 0o600); err != nil {
		b.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = f.Close() }() // opened read-only
	memory := make([]byte, chunk*chunks)
	if _, err := f.ReadAt(memory, 0); err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct {
		name string
		send func(to *net.TCPConn, at int64) error
	}{
		{"memory", func(to *net.TCPConn, at int64) error {
			_, err := to.Write(memory[at : at+chunk])
			return err
		}},
		{"sendfile", func(to *net.TCPConn, at int64) error {
			_, moved := f.Seek(at, io.SeekStart)
			_, err := to.ReadFrom(io.LimitReader(f, chunk))
			return errors.Join(moved, err)
		}},
		{"read", func(to *net.TCPConn, at int64) error {
			_, read := f.ReadAt(memory[at:at+chunk], at)
			_, err := to.Write(memory[at : at+chunk])
			return errors.Join(read, err)
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			to := dialDiscard(b)
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			b.SetBytes(chunk)
			began, n := threadCPU(b), int64(0)
			for ; b.Loop(); n++ {
				if err := c.send(to, n%chunks*chunk); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((threadCPU(b)-began).Microseconds())/float64(n), "cpu-us/MiB")
		})
	}
}

// dialDiscard returns a connection whose peer discards all input.
func dialDiscard(b *testing.B) *net.TCPConn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = l.Close() }() // only one connection is needed
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	other, err := l.Accept()
	if err != nil {
		b.Fatal(err)
	}
	ended := make(chan error)
	go func() {
		_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{other}, make([]byte, 256<<10))
		ended <- errors.Join(err, other.Close())
	}()
	b.Cleanup(func() {
		if err := errors.Join(c.Close(), <-ended); err != nil {
			b.Error(err)
		}
	})
	return c.(*net.TCPConn)
}

func threadCPU(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
