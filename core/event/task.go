package event

// Task is a computation that would make a step too long, because it grows with the cluster
// (docs/internals/design/io.md#tasks). The I/O layer runs it on another thread, while its owner goes on with other
// events.
//
//	owner --OpRunTask--> I/O layer: Run --KindMessage with the Task as its Body--> owner: Buf.EndTask
type Task struct {
	Owner Machine
	// Work may read only immutable data, and data that the owner leaves alone until the task has returned. It may
	// record probes and audit entries in notes, but must emit no effect.
	Work func(notes *Buf)

	notes Buf
}

func (*Task) body() {}

// RunTask emits OpRunTask.
func (b *Buf) RunTask(t *Task) {
	t.notes.Probing = b.Probing
	b.effects = append(b.effects, Effect{Op: OpRunTask, Body: t})
}

// Run does the work, on any thread, and returns the event that completes the effect.
func (t *Task) Run() Event {
	t.Work(&t.notes)
	t.Work = nil // A trace of recent events must not keep the inputs alive.
	return Event{Kind: KindMessage, From: t.Owner, To: t.Owner, Body: t}
}

// EndTask takes over the probes and audit entries of a task that has returned, but not its cost.
func (b *Buf) EndTask(t *Task) {
	b.probes = append(b.probes, t.notes.probes...)
	b.audits = append(b.audits, t.notes.audits...)
	t.notes = Buf{}
}
