package event

import (
	"fmt"
	"strconv"
	"strings"
)

// This file formats events and effects on one line, for traces and logs. Payloads appear only as lengths, because
// their bytes may be large, secret or already reused.

// String returns the role's name.
func (r Role) String() string {
	switch r {
	case RoleMetadata:
		return "metadata"
	case RoleGroups:
		return "groups"
	case RoleTransactions:
		return "txns"
	case RoleShare:
		return "share"
	case RoleMirror:
		return "mirror"
	case RoleRelay:
		return "relay"
	case RoleRouter:
		return "router"
	case RoleShard:
		return "shard"
	}
	return "role" + strconv.Itoa(int(r))
}

// String returns m's name in operator-facing text. For a state machine with a store, this is the name of the store's
// directory: "shard-3", or "home" for the metadata manager.
func (m Machine) String() string {
	if m.Role == RoleMetadata {
		return metadataDir
	}
	return m.traceName()
}

// traceName returns m's name in traces: metadata, router-0, shard-3.
func (m Machine) traceName() string {
	if m.Role == RoleMetadata {
		return m.Role.String()
	}
	return m.Role.String() + "-" + strconv.Itoa(int(m.Index))
}

// String formats id as issuer and counter: shard-0#42.
func (id IOID) String() string {
	return id.Machine().traceName() + "#" + strconv.FormatUint(id.Ordinal(), 10)
}

// String formats t as connection and sequence number: conn7/3.
func (t RequestID) String() string {
	return "conn" + strconv.FormatUint(uint64(t.Conn), 10) + "/" + strconv.FormatUint(t.Seq, 10)
}

// String formats t as topic ID and partition, as in directory names.
func (t TP) String() string { return t.Topic.String() + "-" + strconv.Itoa(int(t.Partition)) }

// String formats t in seconds with microsecond precision.
func (t Time) String() string {
	if t == Never {
		return "never"
	}
	return fmt.Sprintf("%d.%06ds", t/Second, t%Second/Microsecond)
}

// String returns the name used in traces.
func (k Kind) String() string {
	switch k {
	case KindStart:
		return "start"
	case KindTick:
		return "tick"
	case KindStop:
		return "stop"
	case KindIODone:
		return "io-done"
	case KindConnClosed:
		return "conn-closed"
	case KindRequest:
		return "request"
	case KindMessage:
		return "message"
	case KindResponse:
		return "response"
	}
	return "kind" + strconv.Itoa(int(k))
}

// String returns the name used in traces. Simulation plans also select disk operations by these names.
func (o Op) String() string {
	switch o {
	case OpCreateFile:
		return "create"
	case OpAllocateFile:
		return "allocate"
	case OpWriteFile:
		return "write"
	case OpReadFile:
		return "read"
	case OpTruncateFile:
		return "truncate"
	case OpRenameFile:
		return "rename"
	case OpRemoveFile:
		return "remove"
	case OpListDir:
		return "list-dir"
	case OpStatFile:
		return "stat"
	case OpSyncFile:
		return "sync-file"
	case OpSyncDir:
		return "sync-dir"
	case OpSyncFs:
		return "sync-fs"
	case OpSendMachine:
		return "send"
	case OpReply:
		return "reply"
	case OpSendRequest:
		return "send-request"
	case OpCloseConn:
		return "close-conn"
	case OpHalt:
		return "halt"
	case OpRelease:
		return "release"
	case OpObject:
		return "object"
	case OpRunTask:
		return "run-task"
	}
	return "op" + strconv.Itoa(int(o))
}

// String returns the halt code's name.
func (h HaltCode) String() string {
	switch h {
	case HaltClean:
		return "clean"
	case HaltRefused:
		return "refused"
	case HaltDisk:
		return "disk"
	case HaltLost:
		return "lost"
	case HaltDuplicate:
		return "duplicate"
	case HaltCopy:
		return "copy"
	}
	return "halt" + strconv.Itoa(int(h))
}

// String returns f's path, or "." for the data directory itself.
func (f File) String() string {
	if p := f.Path(); p != "" {
		return p
	}
	return "."
}

// String renders e on one line.
func (e *Event) String() string {
	var b strings.Builder
	to := "broker"
	switch e.Kind {
	case KindIODone:
		to = e.IO.Machine().traceName()
	case KindMessage:
		to = e.To.traceName()
	}
	fmt.Fprintf(&b, "%s %s %s", e.Now, to, e.Kind)
	switch e.Kind {
	case KindIODone:
		fmt.Fprintf(&b, " %s %s n=%d", e.IO, e.Status, e.N)
		if e.Files != nil {
			fmt.Fprintf(&b, " files=%d", len(e.Files))
		}
	case KindConnClosed:
		fmt.Fprintf(&b, " conn%d", e.RequestID.Conn)
	case KindRequest:
		fmt.Fprintf(&b, " %s%s", e.RequestID, bodyName(e.Body))
	case KindMessage:
		fmt.Fprintf(&b, " from=%s %s%s", e.From.traceName(), e.RequestID, bodyName(e.Body))
	case KindResponse:
		fmt.Fprintf(&b, " peer=%d %s%s", e.Peer, e.RequestID, bodyName(e.Body))
	}
	if e.More {
		b.WriteString(" more")
	}
	return b.String()
}

// String renders e on one line.
func (e *Effect) String() string {
	switch e.Op {
	case OpSendMachine:
		return fmt.Sprintf("send to=%s %s%s", e.Machine.traceName(), e.RequestID, bodyName(e.Body))
	case OpReply:
		return fmt.Sprintf("reply %s%s", e.RequestID, bodyName(e.Body))
	case OpSendRequest:
		return fmt.Sprintf("send-request peer=%d %s%s", e.Peer, e.RequestID, bodyName(e.Body))
	case OpCloseConn:
		return fmt.Sprintf("close-conn conn%d %q", e.RequestID.Conn, e.Text)
	case OpHalt:
		return fmt.Sprintf("halt %s %q", e.Halt, e.Text)
	case OpRelease:
		return "release"
	case OpRunTask:
		return "run-task"
	case OpObject:
		if r, ok := e.Body.(*ObjectRequest); ok {
			return fmt.Sprintf("object %s %s %s at=%d len=%d keys=%d", r.Op, r.ID, r.Key, r.Offset, len(r.Data),
				len(r.Keys))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s %s", e.Op, e.IO, e.File)
	switch e.Op {
	case OpWriteFile, OpReadFile:
		fmt.Fprintf(&b, " at=%d len=%d", e.Offset, e.Length)
	case OpAllocateFile, OpTruncateFile:
		fmt.Fprintf(&b, " size=%d", e.Length)
	case OpRenameFile:
		if e.RenameTo != nil {
			fmt.Fprintf(&b, " to=%s", *e.RenameTo)
		}
	}
	if e.Durable {
		b.WriteString(" durable")
	}
	return b.String()
}

// bodyName returns a space and the unqualified type name of b, or "" if b is nil.
func bodyName(b Body) string {
	if b == nil {
		return ""
	}
	name := fmt.Sprintf("%T", b)
	return " " + name[strings.LastIndexByte(name, '.')+1:]
}
