package sys

import "unsafe"

// Params is struct io_uring_params, the input and output of Setup.
type Params struct {
	SQEntries    uint32
	CQEntries    uint32
	Flags        uint32
	SQThreadCPU  uint32
	SQThreadIdle uint32
	Features     uint32 // Feature bits, set by the kernel
	WQFD         uint32
	_            [3]uint32
	SQOff        SQOffsets
	CQOff        CQOffsets
}

// SQOffsets is struct io_sqring_offsets: the byte offsets of the submission ring's fields in its mapping.
type SQOffsets struct {
	Head, Tail, RingMask, RingEntries uint32
	Flags, Dropped, Array             uint32
	_                                 uint32
	UserAddr                          uint64
}

// CQOffsets is struct io_cqring_offsets: the byte offsets of the completion ring's fields in its mapping.
type CQOffsets struct {
	Head, Tail, RingMask, RingEntries uint32
	Overflow, CQEs, Flags             uint32
	_                                 uint32
	UserAddr                          uint64
}

// SQE is struct io_uring_sqe, a submission queue entry. Unused fields must be zero.
type SQE struct {
	Opcode      uint8
	Flags       uint8
	IOPriority  uint16
	FD          int32
	Off         uint64
	Addr        uint64
	Len         uint32
	OpFlags     uint32 // rw_flags of reads and writes, fsync_flags of fsync
	UserData    uint64 // echoed in the CQE
	BufIndex    uint16
	Personality uint16
	SpliceFD    int32
	Addr3       uint64
	_           uint64
}

// CQE is struct io_uring_cqe, a completion queue entry.
type CQE struct {
	UserData uint64
	Res      int32 // result of the equivalent system call, or -errno
	Flags    uint32
}

// ProbeOps is the capacity of Probe.Ops.
const ProbeOps = 256

// Probe is struct io_uring_probe with its operations.
type Probe struct {
	LastOp uint8
	OpsLen uint8
	_      uint16
	_      [3]uint32
	Ops    [ProbeOps]ProbeOp
}

// ProbeOp is struct io_uring_probe_op.
type ProbeOp struct {
	Op    uint8
	_     uint8
	Flags uint16
	_     uint32
}

// Compile-time checks of sizes and offsets.
var (
	_ [120]byte  = [unsafe.Sizeof(Params{})]byte{}
	_ [40]byte   = [unsafe.Offsetof(Params{}.SQOff)]byte{}
	_ [80]byte   = [unsafe.Offsetof(Params{}.CQOff)]byte{}
	_ [40]byte   = [unsafe.Sizeof(SQOffsets{})]byte{}
	_ [24]byte   = [unsafe.Offsetof(SQOffsets{}.Array)]byte{}
	_ [40]byte   = [unsafe.Sizeof(CQOffsets{})]byte{}
	_ [20]byte   = [unsafe.Offsetof(CQOffsets{}.CQEs)]byte{}
	_ [64]byte   = [unsafe.Sizeof(SQE{})]byte{}
	_ [8]byte    = [unsafe.Offsetof(SQE{}.Off)]byte{}
	_ [16]byte   = [unsafe.Offsetof(SQE{}.Addr)]byte{}
	_ [24]byte   = [unsafe.Offsetof(SQE{}.Len)]byte{}
	_ [28]byte   = [unsafe.Offsetof(SQE{}.OpFlags)]byte{}
	_ [32]byte   = [unsafe.Offsetof(SQE{}.UserData)]byte{}
	_ [40]byte   = [unsafe.Offsetof(SQE{}.BufIndex)]byte{}
	_ [44]byte   = [unsafe.Offsetof(SQE{}.SpliceFD)]byte{}
	_ [48]byte   = [unsafe.Offsetof(SQE{}.Addr3)]byte{}
	_ [16]byte   = [unsafe.Sizeof(CQE{})]byte{}
	_ [8]byte    = [unsafe.Offsetof(CQE{}.Res)]byte{}
	_ [8]byte    = [unsafe.Sizeof(ProbeOp{})]byte{}
	_ [16]byte   = [unsafe.Offsetof(Probe{}.Ops)]byte{}
	_ [2064]byte = [unsafe.Sizeof(Probe{})]byte{}
)
