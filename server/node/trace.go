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
	mu    sync.Mutex
	lines [traceLines]traceLine
	next  int // index to write next; the oldest line once full
	count uint64
}

// traceLine holds an effect if effect.Op is set and otherwise an event, in both cases without payload. The unused
// field is left stale, because recording is on the hot path.
type traceLine struct {
	event  event.Event
	effect event.Effect
	bytes  int
	body   reflect.Type // nil if there is no body
}

func (t *trace) addEvent(ev *event.Event) {
	t.mu.Lock()
	l := t.line()
	l.effect.Op = event.OpNone
	l.event, l.bytes, l.body = *ev, len(ev.Data), reflect.TypeOf(ev.Body)
	l.event.Data, l.event.Files, l.event.Body = nil, nil, nil
	t.mu.Unlock()
}

func (t *trace) addEffect(e *event.Effect) {
	t.mu.Lock()
	l := t.line()
	l.bytes, l.body = len(e.Data), reflect.TypeOf(e.Body)
	if e.Memory != nil {
		l.bytes = len(e.Memory.Bytes)
	}
	if e.Op == event.OpReply {
		l.effect.Op, l.effect.RequestID = e.Op, e.RequestID // the only fields printed for a reply
	} else {
		l.effect = *e
		l.effect.Data, l.effect.Body, l.effect.Memory = nil, nil, nil
	}
	t.mu.Unlock()
}

func (t *trace) line() *traceLine {
	l := &t.lines[t.next]
	t.next = (t.next + 1) % traceLines
	t.count++
	return l
}

// dump writes the trace, oldest line first. It ignores write errors, since the process is usually about to exit.
func (t *trace) dump(w io.Writer) {
	var b strings.Builder
	t.render(&b)
	_, _ = io.WriteString(w, b.String())
}

// snapshot returns a copy of the lines, oldest first, so that the worker does not wait while they are formatted.
func (t *trace) snapshot() (lines []traceLine, count uint64) {
	lines = make([]traceLine, 0, traceLines)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count >= traceLines {
		lines = append(lines, t.lines[t.next:]...)
	}
	return append(lines, t.lines[:t.next]...), t.count
}

func (t *trace) render(w *strings.Builder) {
	lines, count := t.snapshot()
	fmt.Fprintf(w, "the last %d of %d events (>) and effects (<):\n", len(lines), count)
	for i := range lines {
		l := &lines[i]
		mark, text := ">", ""
		if l.effect.Op != event.OpNone {
			mark, text = "  <", l.effect.String()
		} else {
			text = l.event.String()
		}
		fmt.Fprintf(w, "%s %s", mark, text)
		if l.body != nil {
			fmt.Fprintf(w, " %s", l.body.Elem().Name())
		}
		if l.bytes > 0 {
			fmt.Fprintf(w, " bytes=%d", l.bytes)
		}
		fmt.Fprintln(w)
	}
}
