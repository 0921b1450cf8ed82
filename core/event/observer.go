package event

// Observer is told what happens inside a worker's step, where the I/O layer cannot see. Only the simulator installs
// one. It must not modify the broker or the arguments.
type Observer interface {
	// Stepped is called after the state machine ev.To has applied ev. effects includes its messages to state machines
	// of the same worker.
	Stepped(ev *Event, effects []Effect)
	// Appending is called before a store appends a stamped batch, and after any segment roll that it causes.
	Appending(tp TP, batch []byte)
	// Trimming is called when a store is asked to advance a log start offset.
	Trimming(tp TP, start int64)
	// Expiring is called when the leader of a tiered log decides that retention deletes the records below start.
	Expiring(tp TP, start int64)
	// Applying is called before a committed metadata batch is applied. One step may apply several.
	Applying(batch []byte)
	// Saved is called when a store considers its hard state durable. state is a store.HardState.
	Saved(store Machine, state any)
}
