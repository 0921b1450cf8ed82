package highwatertest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/timeline"
)

// leaderAppends is the text of a state in which the log of a leader has grown.
const leaderAppends = "appends"

// position is what the history has last recorded of a replica.
type position struct {
	progress ledger.Progress
	state    timeline.Entry // zero for an internal topic
}

// onChange records elections, truncations, and the states of replicas for the page.
func (h *history) onChange(c ledger.Change) {
	r := c.Replica
	if c.View == nil || h.cluster.closed {
		return
	}
	name, old := partition{r.Partition.Name, r.Partition.TP.Partition}, h.replicas[r].progress
	changed := old.Role != r.Role || old.Epoch != r.Epoch
	if !changed && !c.NewLog && old.PartitionEpoch == r.PartitionEpoch && old.End == r.End && old.HW == r.HW &&
		old.Flushed == r.Flushed && old.Start == r.Start {
		return
	}
	if changed && r.Role == replica.Leader && len(r.Partition.Elections) > 1 {
		h.add(Entry{
			Kind: EntryElection, Broker: int(r.Node), internal: metadata.IsCoordinatorTopic(name.topic),
			Text: fmt.Sprintf("broker %d leads %s in epoch %d", r.Node, name, r.Epoch),
		})
	}
	if metadata.IsCoordinatorTopic(name.topic) {
		h.replicas.set(r, position{progress: r.Progress})
		return
	}
	if r.End < old.End {
		s := span{name, r.End, old.End}
		h.add(Entry{
			Kind: EntryWarning, Broker: int(r.Node), spans: []span{s}, truncation: true,
			Text: fmt.Sprintf("broker %d loses %s from its log", r.Node, s),
		})
	}
	h.noteBrokers()
	a := c.View.Replica.Assignment()
	e := timeline.Entry{Broker: int(r.Node), Partition: name.String(), Kind: timeline.KindProgress, Text: "advances"}
	e.State = &timeline.State{
		Role: r.Role.String(), Leader: a.Leader, Epoch: r.Epoch, ISR: slices.Clone(a.ISR),
		MinISR: int(a.Limits.MinInsyncReplicas), Start: r.Start, End: r.End, Flushed: r.Flushed, HighWatermark: r.HW,
	}
	if changed || c.NewLog || old.PartitionEpoch != r.PartitionEpoch || r.End < old.End {
		e.Kind, e.Text = timeline.KindChange, fmt.Sprintf("is %s in epoch %d", r.Role, r.Epoch)
	} else if r.Role == replica.Leader && r.End > old.End {
		e.Text = leaderAppends
	}
	h.replicas.set(r, position{r.Progress, h.addState(e)})
}

// noteBrokers records the brokers that have stopped or started since the last call.
func (h *history) noteBrokers() {
	for id, wasDown := range h.down {
		h.down[id] = !h.cluster.sim.Up(id)
		switch {
		case h.down[id] == wasDown, !h.recording:
		case wasDown:
			h.addState(timeline.Entry{Broker: id, Kind: timeline.KindUp, Text: "has restarted"})
		default:
			h.addState(timeline.Entry{Broker: id, Kind: timeline.KindDown, Text: "is down"})
		}
	}
}

// addState numbers and records e, and returns the result.
func (h *history) addState(e timeline.Entry) timeline.Entry {
	if h.recording {
		e.Time = event.Time(h.cluster.elapsed())
	}
	e.Event = uint64(h.states.added)
	h.states.add(e)
	return e
}

// listStates returns the recent states in order, after the last of each replica that has not changed since.
func (h *history) listStates() (states []timeline.Entry) {
	dropped := uint64(h.states.added - len(h.states.items))
	for _, p := range h.replicas {
		if p.state.State != nil && p.state.Event < dropped {
			states = append(states, p.state)
		}
	}
	slices.SortFunc(states, func(a, b timeline.Entry) int { return cmp.Compare(a.Event, b.Event) })
	return append(states, h.states.list()...)
}
