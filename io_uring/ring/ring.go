package ring

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// Ring is one submission ring and its completion ring.
type Ring struct {
	fd      int
	ringMem []byte // mapping of both rings, excluding the SQEs
	sqeMem  []byte // mapping of the SQEs

	submission
	completion
}

// submission is owned by the submitter, except for the head and flags, which the kernel writes.
type submission struct {
	sqes    []sys.SQE
	sqMask  uint32
	sqHead  *uint32
	sqTail  *uint32
	sqFlags *uint32 // also read by the reaper
	pushed  uint32  // local tail; Submit publishes it to *sqTail
}

// completion is owned by the caller of Reap, except for the tail and entries, which the kernel writes.
type completion struct {
	cqes      []sys.CQE
	cqMask    uint32
	cqHead    *uint32
	cqTail    *uint32
	reaped    atomic.Uint32 // local head; also read by Wait
	eventFile *os.File
	poll      syscall.RawConn    // of eventFile
	readyFunc func(uintptr) bool // r.ready, bound once to avoid allocations
	eventFD   int                // descriptor of eventFile
	awake     atomic.Bool        // set by Wake, cleared by Wait
}

// UnsupportedError means that the kernel's io_uring lacks a required feature.
type UnsupportedError struct{ Feature string }

// Error implements error.
func (e *UnsupportedError) Error() string {
	return "the kernel's io_uring does not support " + e.Feature
}

// New creates a ring with the given number of SQEs, a power of two, and checks that the kernel supports the
// operations. Setup errors wrap a unix.Errno, usually ENOSYS, EPERM or ENOMEM.
func New(entries uint32, operations ...uint8) (*Ring, error) {
	var p sys.Params
	fd, err := sys.Setup(entries, &p)
	if err != nil {
		return nil, fmt.Errorf("io_uring_setup: %w", err)
	}
	r := &Ring{fd: fd}
	if err := r.open(&p, operations); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Ring) open(p *sys.Params, operations []uint8) error {
	if p.Features&sys.FeatureSingleMmap == 0 {
		return &UnsupportedError{"IORING_FEAT_SINGLE_MMAP (Linux 5.4)"}
	}
	if p.Features&sys.FeatureNoDrop == 0 {
		return &UnsupportedError{"IORING_FEAT_NODROP (Linux 5.5)"}
	}
	if err := r.probe(operations); err != nil {
		return err
	}
	if err := r.mmap(p); err != nil {
		return err
	}
	return r.registerEventFD()
}

// probe checks that the kernel supports the operations.
func (r *Ring) probe(operations []uint8) error {
	var known sys.Probe
	if err := sys.Register(r.fd, sys.RegisterProbe, unsafe.Pointer(&known), sys.ProbeOps); err != nil {
		if errors.Is(err, unix.EINVAL) {
			return &UnsupportedError{"IORING_REGISTER_PROBE (Linux 5.6)"}
		}
		return fmt.Errorf("io_uring_register probe: %w", err)
	}
	for _, op := range operations {
		if known.Ops[op].Flags&sys.OpSupported == 0 {
			return &UnsupportedError{fmt.Sprintf("opcode %d (Linux 5.6 or later is required)", op)}
		}
	}
	return nil
}

func (r *Ring) mmap(p *sys.Params) (err error) {
	const protection, flags = unix.PROT_READ | unix.PROT_WRITE, sys.MapFlags
	size := max(p.SQOff.Array+p.SQEntries*uint32(unsafe.Sizeof(uint32(0))),
		p.CQOff.CQEs+p.CQEntries*uint32(unsafe.Sizeof(sys.CQE{})))
	r.ringMem, err = unix.Mmap(r.fd, sys.OffRings, int(size), protection, flags)
	if err != nil {
		return fmt.Errorf("mmap io_uring rings: %w", err)
	}
	size = p.SQEntries * uint32(unsafe.Sizeof(sys.SQE{}))
	r.sqeMem, err = unix.Mmap(r.fd, sys.OffSQEs, int(size), protection, flags)
	if err != nil {
		return fmt.Errorf("mmap io_uring SQEs: %w", err)
	}
	r.submission = submission{
		sqes:   unsafe.Slice((*sys.SQE)(unsafe.Pointer(&r.sqeMem[0])), p.SQEntries),
		sqMask: *r.word(p.SQOff.RingMask),
		sqHead: r.word(p.SQOff.Head), sqTail: r.word(p.SQOff.Tail), sqFlags: r.word(p.SQOff.Flags),
	}
	r.cqes = unsafe.Slice((*sys.CQE)(unsafe.Pointer(&r.ringMem[p.CQOff.CQEs])), p.CQEntries)
	r.cqMask = *r.word(p.CQOff.RingMask)
	r.cqHead, r.cqTail = r.word(p.CQOff.Head), r.word(p.CQOff.Tail)
	// The kernel finds SQEs through an index array. Use a fixed identity mapping.
	array := unsafe.Slice(r.word(p.SQOff.Array), p.SQEntries)
	for i := range array {
		array[i] = uint32(i)
	}
	return nil
}

func (r *Ring) word(offset uint32) *uint32 { return (*uint32)(unsafe.Pointer(&r.ringMem[offset])) }

// registerEventFD creates the eventfd that the kernel signals on each completion.
func (r *Ring) registerEventFD() error {
	fd, err := sys.Eventfd()
	if err != nil {
		return fmt.Errorf("eventfd: %w", err)
	}
	r.eventFD, r.eventFile = fd, os.NewFile(uintptr(fd), "io_uring completions") // pollable, because it is non-blocking
	if err := r.eventFile.SetReadDeadline(time.Time{}); err != nil {
		return fmt.Errorf("add eventfd to the netpoller: %w", err) // only pollable files support deadlines
	}
	r.poll, err = r.eventFile.SyscallConn()
	if err != nil {
		return fmt.Errorf("add eventfd to the netpoller: %w", err)
	}
	r.readyFunc = r.ready
	number := int32(fd)
	if err := sys.Register(r.fd, sys.RegisterEventFD, unsafe.Pointer(&number), 1); err != nil {
		return fmt.Errorf("io_uring_register eventfd: %w", err)
	}
	return nil
}

// Entries returns how many SQEs can be pushed between two calls to Submit.
func (r *Ring) Entries() int { return len(r.sqes) }

// Close releases the ring. No operation or call to Wait may be in progress.
func (r *Ring) Close() error {
	errs := []error{unix.Close(r.fd)}
	for _, mapping := range [][]byte{r.ringMem, r.sqeMem} {
		if mapping != nil {
			errs = append(errs, unix.Munmap(mapping))
		}
	}
	if r.eventFile != nil {
		errs = append(errs, r.eventFile.Close())
	}
	return errors.Join(errs...)
}
