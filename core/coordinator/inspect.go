package coordinator

import (
	"iter"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Loaded yields the partitions that serve calls. The simulator's checkers must not modify them.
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

// Shadow is a State that only replays batches. It shares no memory limit, timer or log with its Runtime.
type Shadow struct {
	partition *Partition
	Err       error // of the first batch that could not be replayed
}

// NewShadow returns an empty State of the runtime's type.
func (r *Runtime) NewShadow() *Shadow {
	p := &Partition{rt: &Runtime{cfg: r.cfg}, charges: charges{bytes: map[string]int64{}}}
	p.state = r.cfg.NewState(p)
	return &Shadow{partition: p}
}

// Replay applies whole batches, as a load would.
func (s *Shadow) Replay(pieces ...[]byte) {
	for b := range record.Batches(pieces) {
		if s.Err == nil {
			s.Err = s.partition.replayBatch(b)
		}
	}
}

// State returns the state machine, whose Loaded has not been called.
func (s *Shadow) State() State { return s.partition.state }
