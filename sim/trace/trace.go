package trace

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// Trace records one run. The zero value is ready to use and prints nothing.
type Trace struct {
	Out io.Writer // receives the printed trace; may be nil
	// SkipPayloads leaves the contents of reads, writes and messages out of the digest, to save time.
	SkipPayloads bool
	// Disabled makes Step, Effect and Bytes record nothing, so the digest is meaningless.
	Disabled bool

	digest  uint64
	line    bytes.Buffer
	open    bool // the current line is a step, and effects may still be appended
	effects int
}

// Digest returns the hash of everything recorded so far.
func (t *Trace) Digest() uint64 { return t.digest }

// mix adds a word to the digest. It runs about a million times per run, so it must be cheap. It is a bijection in
// both the digest and v, so runs that differ in a single word have different digests.
func (t *Trace) mix(v uint64) { t.digest = bits.RotateLeft64((t.digest^v)*multiplier, 29) + 1 }

const multiplier = 0x9e3779b97f4a7c15

func (t *Trace) begin(id uint64, now event.Time, kind uint64, actor uint64) {
	t.flush()
	t.mix(id)
	t.mix(uint64(now))
	t.mix(kind<<56 | actor)
}

// Kinds of entries.
const (
	entryStep = iota + 1
	entryNote
	entryBytes
)

// Location identifies the worker that runs a step. Workers is the node's worker count.
type Location struct{ Node, Incarnation, Worker, Workers int }

// String formats p as n0.3 (node 0, incarnation 3), or as n0.3/1 if there are several workers.
func (p Location) String() string {
	if p.Workers <= 1 {
		return fmt.Sprintf("n%d.%d", p.Node, p.Incarnation)
	}
	return fmt.Sprintf("n%d.%d/%d", p.Node, p.Incarnation, p.Worker)
}

// Step records that a worker is about to apply ev.
func (t *Trace) Step(id uint64, now event.Time, at Location, ev *event.Event) {
	if t.Disabled {
		return
	}
	t.begin(id, now, entryStep, uint64(at.Node)<<32|uint64(at.Worker)<<24|uint64(at.Incarnation))
	more := uint64(0)
	if ev.More {
		more = 1
	}
	t.mix(uint64(ev.Kind) | uint64(ev.Status)<<8 | more<<16 | packMachine(ev.To)<<24 | packMachine(ev.From)<<40)
	t.mix(uint64(ev.Now))
	t.mix(uint64(ev.Wall))
	t.mix(uint64(ev.RequestID.Conn))
	t.mix(ev.RequestID.Seq)
	t.mix(uint64(ev.IO))
	t.mix(uint64(ev.N))
	t.mixPayload(ev.Data)
	for i := range ev.Files {
		t.mixFile(&ev.Files[i].File)
		t.mix(uint64(ev.Files[i].Size))
	}
	if t.Out != nil {
		t.writePrefix(id, now, at.String(), ' ')
		text := ev.String()
		_, text, _ = strings.Cut(text, " ")
		fmt.Fprintf(&t.line, "%-50s |", text)
		t.open = true
	}
}

// Effect records one effect of the step.
func (t *Trace) Effect(e *event.Effect) {
	if t.Disabled {
		return
	}
	durable := uint64(0)
	if e.Durable {
		durable = 1
	}
	t.mix(uint64(e.Op) | durable<<8 | uint64(e.Halt)<<16 | packMachine(e.Machine)<<24 | packMachine(e.From)<<40)
	t.mix(uint64(e.IO))
	if e.File.Kind != event.FileNone {
		t.mixFile(&e.File)
		t.mix(uint64(e.Offset))
		t.mix(uint64(e.Length))
	}
	if e.RenameTo != nil {
		t.mixFile(e.RenameTo)
	}
	if e.Op != event.OpReadFile { // a read's buffer is not filled yet
		t.mixPayload(e.Data)
	}
	t.mix(uint64(e.RequestID.Conn))
	t.mix(e.RequestID.Seq)
	if t.open {
		t.effects++
		if t.effects > 1 {
			t.line.WriteString(";")
		}
		t.line.WriteByte(' ')
		t.line.WriteString(e.String())
	}
}

// Note records a simulator action on a node. label, a and b are hashed. text, which may be nil, adds detail to the
// printed line and is called only if Out is set.
func (t *Trace) Note(id uint64, now event.Time, node, incarnation int, label string, a, b uint64, text func() string) {
	t.begin(id, now, entryNote, uint64(node)<<32|uint64(incarnation))
	t.mix(rand.Label(label))
	t.mix(a)
	t.mix(b)
	if t.Out != nil {
		t.writePrefix(id, now, fmt.Sprintf("n%d.%d", node, incarnation), '!')
		t.line.WriteString(label)
		if text != nil {
			t.line.WriteByte(' ')
			t.line.WriteString(text())
		}
		t.flush()
	}
}

// Bytes records that p arrived on connection conn: at the node, or at the client.
func (t *Trace) Bytes(id uint64, now event.Time, client int, conn event.ConnID, atNode bool, p []byte) {
	if t.Disabled {
		return
	}
	mark := byte('<')
	direction := uint64(0)
	if atNode {
		mark, direction = '>', 1
	}
	t.begin(id, now, entryBytes, uint64(conn))
	t.mix(direction)
	sum := t.mixPayload(p)
	if t.Out != nil {
		t.writePrefix(id, now, fmt.Sprintf("c%d", client), mark)
		fmt.Fprintf(&t.line, "conn %d: %d bytes crc %08x", conn, len(p), sum)
		t.flush()
	}
}

// Close writes the last line.
func (t *Trace) Close() { t.flush() }

func (t *Trace) writePrefix(id uint64, now event.Time, actor string, mark byte) {
	fmt.Fprintf(&t.line, "%8d %13s %-6s %c ", id, now, actor, mark)
}

func (t *Trace) flush() {
	if t.Out == nil || t.line.Len() == 0 {
		return
	}
	line := bytes.TrimRight(t.line.Bytes(), " |")
	_, err := t.Out.Write(append(line, '\n'))
	if err != nil {
		t.Out = nil
	}
	t.line.Reset()
	t.open, t.effects = false, 0
}

// mixPayload hashes the length and checksum of p, and returns the checksum.
func (t *Trace) mixPayload(p []byte) uint32 {
	if len(p) == 0 || t.SkipPayloads {
		t.mix(0)
		return 0
	}
	sum := record.Checksum(p)
	t.mix(uint64(len(p))<<32 | uint64(sum))
	return sum
}

func (t *Trace) mixFile(f *event.File) {
	t.mix(uint64(f.Kind) | packMachine(f.Store)<<8 | uint64(uint32(f.Partition))<<32)
	t.mix(uint64(f.Base))
	t.mix(binary.BigEndian.Uint64(f.Topic[:8]))
	t.mix(binary.BigEndian.Uint64(f.Topic[8:]))
}

func packMachine(m event.Machine) uint64 { return uint64(m.Role)<<8 | uint64(m.Index) }
