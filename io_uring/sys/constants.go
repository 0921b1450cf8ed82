package sys

// Values of SQE.Opcode.
const (
	OpNop        = 0
	OpFsync      = 3
	OpReadFixed  = 4
	OpWriteFixed = 5
	OpRead       = 22
	OpWrite      = 23
)

// Bits of SQE.Flags.
const (
	FixedFile = 1 << 0 // FD is an index into the registered files
	Async     = 1 << 4 // skip the inline attempt and run on a kernel thread
)

// FsyncDatasync in SQE.OpFlags turns OpFsync into fdatasync.
const FsyncDatasync = 1 << 0

// EnterGetEvents makes Enter wait for completions. With minComplete 0 it only moves overflowed completions into the
// ring.
const EnterGetEvents = 1 << 0

// FlagCQOverflow is set in the submission ring's flags when the completion ring has overflowed.
const FlagCQOverflow = 1 << 1

// Bits of Params.Features.
const (
	FeatureSingleMmap = 1 << 0 // both rings share one mapping (Linux 5.4)
	FeatureNoDrop     = 1 << 1 // overflowed completions are kept (Linux 5.5)
)

// Opcodes of Register.
const (
	RegisterBuffers = 0
	RegisterFiles   = 2
	RegisterEventFD = 4
	RegisterProbe   = 8
)

// OpSupported is set in ProbeOp.Flags if the kernel supports the operation.
const OpSupported = 1 << 0

// Offsets at which the parts of a ring are mapped.
const (
	OffRings = 0
	OffSQEs  = 0x10000000
)

// StopSubmitting is the notification that ends SubmitLoop. The others never add up to it.
const StopSubmitting = 1 << 62
