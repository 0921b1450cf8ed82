package event

// Op is the type of an effect.
type Op uint8

// Effect types. Each disk operation is completed by one KindIODone event with the same IO.
const (
	OpNone Op = iota
	// OpCreateFile creates File, empty, and any missing parent directories, unless it exists. The file is durable
	// after OpSyncFile and an OpSyncDir of File.Dir(). For a FileReserve, the directory must exist.
	OpCreateFile
	// OpAllocateFile extends File to Length bytes that read as zeros, and reserves their space from Offset on. For a
	// segment it may run concurrently with reads and writes, and does nothing on a file system that cannot reserve.
	OpAllocateFile
	// OpWriteFile writes Data at Offset; the offset and length are multiples of BlockSize. With Durable set,
	// completion means that the bytes, and a file size that covers them, survive power loss, provided that the file's
	// creation is durable. The completion's N is len(Data).
	OpWriteFile
	// OpReadFile reads Length bytes at Offset, both multiples of BlockSize, into Data, or into garbage-collected
	// memory if Data is nil. A read past the end of the file returns StatusShort and the bytes that exist.
	OpReadFile
	// OpTruncateFile sets the size of File to Length bytes, which need not be aligned. It is durable after
	// OpSyncFile.
	OpTruncateFile
	// OpRenameFile renames File to RenameTo, replacing the target. It is durable after OpSyncDir of both directories.
	OpRenameFile
	// OpRemoveFile removes File, recursively for a directory. It succeeds if File does not exist.
	OpRemoveFile
	// OpListDir returns the entries of the directory File in Event.Files, or StatusNotFound.
	OpListDir
	// OpStatFile returns the size of File in Event.N.
	OpStatFile
	// OpSyncFile makes the contents and size of File durable.
	OpSyncFile
	// OpSyncDir makes the entries of the directory File durable, and those of its parents up to the data directory.
	OpSyncDir
	// OpSyncFs makes all earlier changes in the data directory durable: contents, sizes and directory entries.
	OpSyncFs

	// OpSendMachine sends Body from the state machine From to Machine on another worker. The I/O layer delivers it as
	// a KindMessage event (V-7).
	OpSendMachine
	// OpReply sends Body as the response to RequestID.
	OpReply
	// OpSendRequest sends the request Body to the broker Peer, whose inter-broker listener is at Text ("host:port").
	// It is completed by one KindResponse event with the same RequestID, in which Conn is 0 and Seq is chosen by the
	// sender.
	OpSendRequest
	// OpCloseConn closes RequestID.Conn without a response. Text is the reason.
	OpCloseConn
	// OpHalt terminates the broker. Halt classifies the exit; Text gives the cause and the remedy.
	OpHalt
	// OpRelease returns Memory to the I/O layer for reuse.
	OpRelease
	// OpObject sends Body, an *ObjectRequest, to the object store. It is completed by one ObjectResult message.
	OpObject
	// OpRunTask runs Body, a *Task, on another thread. It is completed by the event that Task.Run returns.
	OpRunTask
)

// HaltCode classifies why a broker terminates.
type HaltCode uint8

// Halt codes.
const (
	HaltClean     HaltCode = iota + 1 // requested shutdown; all data is durable and checkpointed
	HaltRefused                       // the data directory is unusable and was left unchanged
	HaltDisk                          // a write or flush failed; nothing later was acknowledged (DISK6)
	HaltLost                          // acknowledged data is lost, and the loss is not confined to known partitions
	HaltDuplicate                     // another process is running with this broker's ID
	HaltCopy                          // like HaltDuplicate, and the data directory is a copy of that process's
)

// Effect is one action for the I/O layer. Each Op documents the fields it uses.
type Effect struct {
	Op        Op
	Durable   bool
	Halt      HaltCode
	IO        IOID
	File      File
	Offset    int64
	Length    int64
	Data      []byte
	Memory    *Buffer
	RenameTo  *File
	Machine   Machine
	From      Machine // sender of an OpSendMachine; set by TakeMessages
	RequestID RequestID
	Peer      NodeID
	Body      Body
	Text      string
}

// Buf collects the effects of a step in order, with the probes it hit and its cost. Call Reset to reuse it.
type Buf struct {
	effects []Effect
	probes  []string
	audits  []Audit
	touched int
	// Probing enables probe recording. Only the simulator sets it.
	Probing bool
	// Observer is nil except in the simulator.
	Observer Observer
}

// Reset empties b for the next step.
func (b *Buf) Reset() {
	clear(b.effects)
	b.effects = b.effects[:0]
	b.probes = b.probes[:0]
	b.audits = nil
	b.touched = 0
}

// Effects returns the effects emitted so far. The slice is valid until Reset.
func (b *Buf) Effects() []Effect { return b.effects }

// Len returns the number of effects emitted so far.
func (b *Buf) Len() int { return len(b.effects) }

// Probes returns the names passed to Hit since the last Reset.
func (b *Buf) Probes() []string { return b.probes }

// Hit records a probe: a named rare branch that simulation is expected to reach. Names have the form
// "component/what-happened".
func (b *Buf) Hit(name string) {
	if b.Probing {
		b.probes = append(b.probes, name)
	}
}

// Touch adds n processed items, such as partitions, records or messages, to the step's cost.
func (b *Buf) Touch(n int) { b.touched += n }

// Cost estimates the work done by the step: one unit per effect, per block of effect data and per touched item. It is
// deterministic, so the simulator can detect long steps without a clock.
func (b *Buf) Cost() int {
	cost := len(b.effects) + b.touched
	for i := range b.effects {
		cost += len(b.effects[i].Data) / BlockSize
	}
	return cost
}

// Forward emits an effect taken from another Buf.
func (b *Buf) Forward(e Effect) { b.effects = append(b.effects, e) }

// CreateFile emits OpCreateFile.
func (b *Buf) CreateFile(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpCreateFile, IO: io, File: f})
}

// AllocateFile emits OpAllocateFile to extend f to size bytes.
func (b *Buf) AllocateFile(io IOID, f File, size int64) {
	b.effects = append(b.effects, Effect{Op: OpAllocateFile, IO: io, File: f, Length: size})
}

// ReserveFile is AllocateFile, but reserves space only from byte from on.
func (b *Buf) ReserveFile(io IOID, f File, from, size int64) {
	b.effects = append(b.effects, Effect{Op: OpAllocateFile, IO: io, File: f, Offset: from, Length: size})
}

// WriteFile emits OpWriteFile. The caller must not modify data until the write completes.
func (b *Buf) WriteFile(io IOID, f File, offset int64, data []byte, durable bool) {
	b.effects = append(b.effects, Effect{
		Op: OpWriteFile, IO: io, File: f, Offset: offset, Length: int64(len(data)), Data: data, Durable: durable,
	})
}

// ReadFile emits OpReadFile.
func (b *Buf) ReadFile(io IOID, f File, offset, length int64) {
	b.effects = append(b.effects, Effect{Op: OpReadFile, IO: io, File: f, Offset: offset, Length: length})
}

// ReadInto emits OpReadFile into dst, which must not be accessed until the read completes.
func (b *Buf) ReadInto(io IOID, f File, offset int64, dst []byte) {
	b.effects = append(b.effects, Effect{
		Op: OpReadFile, IO: io, File: f, Offset: offset, Length: int64(len(dst)), Data: dst,
	})
}

// TruncateFile emits OpTruncateFile.
func (b *Buf) TruncateFile(io IOID, f File, size int64) {
	b.effects = append(b.effects, Effect{Op: OpTruncateFile, IO: io, File: f, Length: size})
}

// RenameFile emits OpRenameFile.
func (b *Buf) RenameFile(io IOID, f, to File) {
	b.effects = append(b.effects, Effect{Op: OpRenameFile, IO: io, File: f, RenameTo: &to})
}

// RemoveFile emits OpRemoveFile.
func (b *Buf) RemoveFile(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpRemoveFile, IO: io, File: f})
}

// ListDir emits OpListDir.
func (b *Buf) ListDir(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpListDir, IO: io, File: f})
}

// StatFile emits OpStatFile.
func (b *Buf) StatFile(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpStatFile, IO: io, File: f})
}

// SyncFile emits OpSyncFile.
func (b *Buf) SyncFile(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpSyncFile, IO: io, File: f})
}

// SyncDir emits OpSyncDir.
func (b *Buf) SyncDir(io IOID, f File) {
	b.effects = append(b.effects, Effect{Op: OpSyncDir, IO: io, File: f})
}

// SyncFs emits OpSyncFs.
func (b *Buf) SyncFs(io IOID) {
	b.effects = append(b.effects, Effect{Op: OpSyncFs, IO: io})
}

// SendMachine sends body to another state machine of this broker, on behalf of request t (zero for none).
func (b *Buf) SendMachine(to Machine, t RequestID, body Body) {
	b.effects = append(b.effects, Effect{Op: OpSendMachine, Machine: to, RequestID: t, Body: body})
}

// Reply sends the response to request t.
func (b *Buf) Reply(t RequestID, body Body) {
	b.effects = append(b.effects, Effect{Op: OpReply, RequestID: t, Body: body})
}

// SendRequest sends a request to another broker. The response event carries seq.
func (b *Buf) SendRequest(peer NodeID, address string, seq uint64, body Body) {
	b.effects = append(b.effects, Effect{
		Op: OpSendRequest, Peer: peer, Text: address, RequestID: RequestID{Seq: seq}, Body: body,
	})
}

// CloseConn closes a connection without a response.
func (b *Buf) CloseConn(c ConnID, reason string) {
	b.effects = append(b.effects, Effect{Op: OpCloseConn, RequestID: RequestID{Conn: c}, Text: reason})
}

// Halt terminates the broker.
func (b *Buf) Halt(code HaltCode, text string) {
	b.effects = append(b.effects, Effect{Op: OpHalt, Halt: code, Text: text})
}

// Message is the content of an OpSendMachine effect, with its sender.
type Message struct {
	From, To  Machine
	RequestID RequestID
	Body      Body
}

// TakeMessages removes the OpSendMachine effects at index from or later that have a local receiver, and appends them
// to dst in order, for the worker to deliver within the step. The other messages stay in b for the I/O layer, with
// From set to sender.
func (b *Buf) TakeMessages(from int, sender Machine, local func(Machine) bool, dst []Message) []Message {
	kept := from
	for i := from; i < len(b.effects); i++ {
		e := &b.effects[i]
		if e.Op == OpSendMachine {
			if local(e.Machine) {
				dst = append(dst, Message{From: sender, To: e.Machine, RequestID: e.RequestID, Body: e.Body})
				continue
			}
			e.From = sender
		}
		if kept < i {
			b.effects[kept] = *e
		}
		kept++
	}
	if kept < len(b.effects) {
		clear(b.effects[kept:])
		b.effects = b.effects[:kept]
	}
	return dst
}
