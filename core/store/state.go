package store

// State is where a store is in its life.
type State uint8

// States of a store. It goes from Opening to Ready to Stopping to Stopped; Refused, Failed and ReadOnly are for good.
const (
	Opening  State = iota // reading, judging and repairing what the directory holds; no partition is visible
	Ready                 // appends and reads are served
	Refused               // the directory must not be used: Refusal says why; nothing was changed
	Failed                // a write or flush failed before it was Ready, or while it stopped: Refusal says which
	ReadOnly              // one failed while it was Ready: nothing is written or acknowledged any more, and reads are served (DISK6)
	Stopping              // writing everything behind
	Stopped               // all is durable, and the directory says that it is clean
)

// String names a state in messages.
func (s State) String() string {
	switch s {
	case Opening:
		return "opening"
	case Ready:
		return "ready"
	case Refused:
		return "refused"
	case Failed:
		return "failed"
	case ReadOnly:
		return "read-only"
	case Stopping:
		return "stopping"
	case Stopped:
		return "stopped"
	}
	return "state?"
}
