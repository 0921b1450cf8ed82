package ring

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"
	"unsafe"

	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// BenchmarkRegistered measures the benefit of registered files and buffers. It overwrites a file with O_DIRECT at
// queue depth 1, without syncing, so that flush latency does not hide the difference.
func BenchmarkRegistered(b *testing.B) {
	for _, size := range []int{4 << 10, 1 << 20} {
		for _, registered := range []bool{false, true} {
			b.Run(fmt.Sprintf("%dKiB/registered=%v", size>>10, registered), func(b *testing.B) {
				benchWrite(b, size, registered)
			})
		}
	}
}

func benchWrite(b *testing.B, size int, registered bool) {
	r := newRing(b, 8, sys.OpWrite, sys.OpWriteFixed)
	sqe, data := directWrite(b, size)
	if registered {
		files := []int32{sqe.FD}
		vector := unix.Iovec{Base: &data[0]}
		vector.SetLen(size)
		if err := errors.Join(sys.Register(r.fd, sys.RegisterFiles, unsafe.Pointer(&files[0]), 1),
			sys.Register(r.fd, sys.RegisterBuffers, unsafe.Pointer(&vector), 1)); err != nil {
			b.Skip(err) // probably RLIMIT_MEMLOCK
		}
		sqe.Opcode, sqe.Flags, sqe.FD = sys.OpWriteFixed, sys.FixedFile, 0
	}
	measure(b, size, func(at uint64) {
		e := r.Push()
		*e = sqe
		e.Off = at
		submit(b, r, nil)
		reap(b, r, 1, func(_ uint64, result int32) { checkFullWrite(b, size, result) })
	})
}

// BenchmarkWait compares the wake-up cost of waiting on the eventfd in the netpoller with blocking a thread in
// io_uring_enter.
func BenchmarkWait(b *testing.B) {
	b.Run("eventfd", func(b *testing.B) { benchWait(b, func(r *Ring) error { return r.Wait() }) })
	b.Run("enter", func(b *testing.B) {
		benchWait(b, func(r *Ring) error {
			_, err := sys.Enter(r.fd, 0, 1, sys.EnterGetEvents)
			if errors.Is(err, unix.EINTR) {
				return nil
			}
			return err
		})
	})
}

func benchWait(b *testing.B, wait func(r *Ring) error) {
	const size = 4 << 10
	r := newRing(b, 8, sys.OpWrite)
	sqe, _ := directWrite(b, size)
	done := make(chan int32, 1)
	ended := make(chan error)
	go func() {
		for last := false; !last; {
			if err := wait(r); err != nil {
				ended <- err
				return
			}
			if _, err := r.Reap(func(id uint64, result int32) {
				last = id == 1
				if !last {
					done <- result
				}
			}); err != nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	measure(b, size, func(at uint64) {
		e := r.Push()
		*e = sqe
		e.Off = at
		submit(b, r, nil)
		checkFullWrite(b, size, <-done)
	})
	r.Push().UserData = 1 // a no-op that stops the reaper
	submit(b, r, nil)
	if err := <-ended; err != nil {
		b.Error(err)
	}
}

// benchFileSize is the size of the file that is repeatedly overwritten, in bytes.
const benchFileSize = 16 << 20

// directWrite returns an SQE that writes to a new O_DIRECT file, and its buffer.
func directWrite(b *testing.B, size int) (sqe sys.SQE, data []byte) {
	b.Helper()
	data, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := unix.Munmap(data); err != nil {
			b.Error(err)
		}
	})
	fd, err := unix.Open(filepath.Join(b.TempDir(), "f"), unix.O_RDWR|unix.O_CREAT|unix.O_DIRECT|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.EINVAL) {
		b.Skip("the temporary directory does not support O_DIRECT")
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := unix.Close(fd); err != nil {
			b.Error(err)
		}
	})
	sqe = sys.SQE{
		Opcode: sys.OpWrite, FD: int32(fd), Addr: uint64(uintptr(unsafe.Pointer(&data[0]))), Len: uint32(size),
	}
	return sqe, data
}

func checkFullWrite(b *testing.B, size int, result int32) {
	if int(result) != size {
		b.Fatalf("write: %d", result)
	}
}

// measure benchmarks sequential calls to write, after writing the whole file once.
func measure(b *testing.B, size int, write func(at uint64)) {
	at := uint64(0)
	one := func() {
		write(at)
		at = (at + uint64(size)) % benchFileSize
	}
	for range benchFileSize / size {
		one()
	}
	b.SetBytes(int64(size))
	before := processorTime(b)
	for b.Loop() {
		one()
	}
	b.ReportMetric(float64((processorTime(b)-before).Nanoseconds())/float64(b.N)/1000, "cpu-us/op")
}

// processorTime returns the user and system CPU time of the process.
func processorTime(b *testing.B) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
