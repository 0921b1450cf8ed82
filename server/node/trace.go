package node

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"sync"

	"github.com/highwater-log/highwater/core/event"
)

// traceLines is the number of events and effects that a trace keeps.
const traceLines = 512

// trace is a ring buffer of recent events and effects, for crash reports. Recording does not allocate or retain
// payloads; lines are formatted only when dumped.
type trace struct {
	mu      sync.Mutex
	lines   [traceLines]traceLine
	details [traceLines]traceDetail // valid for the lines that are not brief
	next    int                     // index to write next; the oldest line once full
	count   uint64
}

// traceLine is an effect if op is set, and otherwise an event. Every request adds several brief lines, so they are
// small enough for the ring to stay in the processor's cache.
type traceLine struct {
	op        event.Op
	kind      event.Kind
	brief     bool // the line has everything that is printed
	more      bool
	to, from  event.Machine
	now       event.Time
	requestID event.RequestID
	body      reflect.Type // nil if there is no body
}

// traceDetail holds a line's event or effect without its payload. The other field is stale.
type traceDetail struct {
	event  event.Event
	effect event.Effect
	bytes  int
}

func (t *trace) addEvent(ev *event.Event) {
	brief := ev.Kind == event.KindRequest || ev.Kind == event.KindMessage
	t.mu.Lock()
	defer t.mu.Unlock()
	if !brief {
		d := &t.details[t.next]
		d.event, d.bytes = *ev, len(ev.Data)
		d.event.Data, d.event.Files, d.event.Body = nil, nil, nil
	}
	t.add(traceLine{
		kind: ev.Kind, brief: brief, more: ev.More, to: ev.To, from: ev.From, now: ev.Now, requestID: ev.RequestID,
		body: reflect.TypeOf(ev.Body),
	})
}

func (t *trace) addEffect(e *event.Effect) {
	brief := e.Op == event.OpReply || e.Op == event.OpSendMachine
	t.mu.Lock()
	defer t.mu.Unlock()
	if !brief {
		d := &t.details[t.next]
		d.effect, d.bytes = *e, len(e.Data)
		d.effect.Data, d.effect.Body, d.effect.Memory = nil, nil, nil
		if e.Memory != nil {
			d.bytes = len(e.Memory.Bytes)
		}
	}
	t.add(traceLine{op: e.Op, brief: brief, to: e.Machine, requestID: e.RequestID, body: reflect.TypeOf(e.Body)})
}

func (t *trace) add(l traceLine) {
	t.lines[t.next] = l
	t.next = (t.next + 1) % traceLines
	t.count++
}

// detail returns the event or effect of line i.
func (t *trace) detail(i int) traceDetail {
	l := &t.lines[i]
	if !l.brief {
		return t.details[i]
	}
	return traceDetail{
		event:  event.Event{Kind: l.kind, More: l.more, To: l.to, From: l.from, Now: l.now, RequestID: l.requestID},
		effect: event.Effect{Op: l.op, Machine: l.to, RequestID: l.requestID},
	}
}

// dump writes the trace, oldest line first. It ignores write errors, since the process is usually about to exit.
func (t *trace) dump(w io.Writer) {
	var b strings.Builder
	t.snapshot().render(&b)
	_, _ = io.WriteString(w, b.String())
}

// snapshot returns a copy, so that the worker does not wait while the lines are formatted.
func (t *trace) snapshot() *trace {
	c := &trace{}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.lines, c.details, c.next, c.count = t.lines, t.details, t.next, t.count
	return c
}

// render formats a snapshot.
func (t *trace) render(w *strings.Builder) {
	shown := min(t.count, traceLines)
	fmt.Fprintf(w, "the last %d of %d events (>) and effects (<):\n", shown, t.count)
	for i := range int(shown) {
		at := (t.next + traceLines - int(shown) + i) % traceLines
		l, d := &t.lines[at], t.detail(at)
		mark, text := ">", ""
		if l.op != event.OpNone {
			mark, text = "  <", d.effect.String()
		} else {
			text = d.event.String()
		}
		fmt.Fprintf(w, "%s %s", mark, text)
		if l.body != nil {
			fmt.Fprintf(w, " %s", l.body.Elem().Name())
		}
		if d.bytes > 0 {
			fmt.Fprintf(w, " bytes=%d", d.bytes)
		}
		fmt.Fprintln(w)
	}
}
