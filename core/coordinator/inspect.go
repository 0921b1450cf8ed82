package coordinator

import (
	"iter"

	"github.com/highwater-log/highwater/core/event"
)

// Loaded yields the partitions that serve calls. It is for the simulator's checkers, which must not modify them.
func (r *Runtime) Loaded() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		for _, p := range r.partitions {
			if p != nil && p.notLoaded.Code == event.CodeNone && !yield(p) {
				return
			}
		}
	}
}

// State returns the partition's state machine.
func (p *Partition) State() State { return p.state }

// Progress counts what a Partition has done in its leader epoch.
type Progress struct {
	Operations         int64 // calls, timers and responses that the State has handled; nothing else changes it
	Written, Committed int64 // records
}

// Progress returns the partition's counts.
func (p *Partition) Progress() Progress { return Progress{p.operations, p.written, p.committed} }
