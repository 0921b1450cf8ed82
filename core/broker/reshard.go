package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// Reshard changes the shard count of a data directory before the broker starts. It runs on one thread and ends by
// halting, with HaltClean on success.
//
//	broker with n shards:  start -> recover -> register -> stop     drains the journals into final checkpoints
//	core/store:            stage -> record -> move -> record        resumes after a crash once first recorded
//	broker with m shards:  started by the caller afterwards         registers the new directories
//
// The first stage performs all the usual startup checks, but accepts no connections and appends no records.
type Reshard struct {
	from, to int
	old      *Broker // nil once it has stopped
	stores   *store.Reshard
	scratch  event.Buf // effects of the worker that was just stepped
	messages []event.Effect
	stopSent bool // the old broker was sent KindStop
	halt     event.Effect
	halting  bool
}

// NeedsReshard reports whether a data directory must be resharded before use with the given shard count. hard is the
// hard state of its metadata store.
func NeedsReshard(hard store.HardState, shards int) bool {
	return !hard.Cluster.IsZero() && (hard.ReshardTo != 0 || max(1, int(hard.Shards)) != shards)
}

// AddsShards reports whether a broker changes to the given shard count by adding empty shards rather than by
// resharding, which only a standalone broker with one data directory can do. several is set if it has more.
func AddsShards(hard store.HardState, shards int, several bool) bool {
	return hard.ReshardTo == 0 && shards > max(1, int(hard.Shards)) && (several || len(hard.BootstrapVoters) > 0)
}

// NewReshard prepares to reshard a directory to cfg's shard count; hard is the hard state of its metadata store. An
// interrupted reshard is finished with its recorded count instead, so check NeedsReshard again afterwards. It returns
// an error for a cluster member, which cannot start without its peers.
func NewReshard(cfg Config, hard store.HardState) (*Reshard, error) {
	if len(hard.BootstrapVoters) > 0 && hard.ReshardTo == 0 {
		return nil,
			fmt.Errorf("the data directory has %d shards, and a cluster member cannot be resharded: start it with "+
				"num.shards=%d or more", hard.Shards, hard.Shards)
	}
	m := &Reshard{from: max(1, int(hard.Shards)), to: len(cfg.Shards)}
	if hard.ReshardTo != 0 {
		m.to = int(hard.ReshardTo)
	}
	cfg.Metadata.Machine = event.MetadataManager
	all := cfg
	all.SetShards(max(m.from, m.to), cfg.Rand)
	if err := all.validate(); err != nil {
		return nil, fmt.Errorf("broker configuration: %w", err)
	}
	m.stores = store.NewReshard(store.ReshardConfig{
		Metadata: cfg.Metadata, Shards: all.Shards, To: m.to, Set: uuid(cfg.Rand),
		Place: func(tp event.TP, shards int) int { return int(metadata.HashShard(tp, shards)) },
	})
	if hard.ReshardTo != 0 {
		return m, nil
	}
	if mutant.Enabled(mutant.ShardsUndrained) {
		return m, nil
	}
	was := cfg
	was.Quorum, was.Address = nil, ""            // a standalone broker that is about to grow does so afterwards
	was.LogDirs, was.RebuildsShards = nil, false // LogDirs lists the new shards
	was.Shards, was.draining = slices.Clone(all.Shards[:m.from]), true
	for i := range was.Shards {
		was.Shards[i].Consolidate = true
	}
	var err error
	m.old, err = New(was)
	return m, err
}

// Shards returns the old and new shard counts.
func (m *Reshard) Shards() (from, to int) { return m.from, m.to }

// Progress returns the number of partitions moved and the total to move. Both are 0 until the total is known.
func (m *Reshard) Progress() (moved, total int) { return m.stores.Progress() }

// RetainedBytes returns the bytes that must still be copied from retained journal chunks to segments.
func (m *Reshard) RetainedBytes() (n int64) {
	if m.old != nil {
		for _, w := range m.old.Workers() {
			n += w.shard.Stats().Store.Retained.Live
		}
	}
	return n
}

// Step applies one event.
func (m *Reshard) Step(ev *event.Event, out *event.Buf) {
	if m.halting {
		return
	}
	m.scratch.Probing = out.Probing
	switch {
	case ev.Kind == event.KindStop && (m.old == nil || m.stopSent):
		m.end(event.HaltClean, "", out) // the next start resumes the work
	case m.old == nil:
		m.stepStores(ev, out)
	case ev.Kind == event.KindIODone:
		m.stepWorker(WorkerOf(ev.IO.Machine()), ev, out)
	case ev.Kind == event.KindMessage:
		m.stepWorker(WorkerOf(ev.To), ev, out)
	default:
		m.stepAll(ev, out)
	}
	m.advance(ev, out)
}

// advance moves to the next stage if the current one is complete.
func (m *Reshard) advance(ev *event.Event, out *event.Buf) {
	if m.old != nil && !m.stopSent && m.halt.Op == event.OpNone && m.old.Ready() {
		if m.old.Image().RequiredShards(m.old.manager.node) > 0 {
			m.end(event.HaltRefused, fmt.Sprintf("the broker's replicas are assigned to particular shards, so it "+
				"cannot be resharded. Start with num.shards=%d", m.from), out)
			return
		}
		m.stopSent = true
		stop := *ev
		stop.Kind = event.KindStop
		m.stepAll(&stop, out)
	}
	switch {
	case m.halting || m.halt.Op == event.OpNone:
	case m.halt.Halt != event.HaltClean || !m.stopSent:
		m.end(m.halt.Halt, m.halt.Text, out)
	case m.old != nil:
		m.old = nil
		out.Hit("broker/old-shards-drained")
		start := *ev
		start.Kind = event.KindStart
		m.stepStores(&start, out)
	}
	if r := m.stores.Refusal(); r != nil {
		m.end(r.Code, r.Text, out)
	} else if m.stores.Done() {
		m.end(event.HaltClean, "", out)
	}
}

func (m *Reshard) end(code event.HaltCode, text string, out *event.Buf) {
	if !m.halting {
		m.halting = true
		out.Halt(code, text)
	}
}

// stepStores passes ev to the second stage.
func (m *Reshard) stepStores(ev *event.Event, out *event.Buf) {
	switch ev.Kind {
	case event.KindStart:
		m.stores.Start(ev.Now, out)
	case event.KindIODone:
		m.stores.OnIO(ev, out)
	case event.KindTick:
		m.stores.OnTick(ev.Now, out)
	}
}

// stepAll passes ev to every worker of the old broker.
func (m *Reshard) stepAll(ev *event.Event, out *event.Buf) {
	for i := range m.old.Workers() {
		m.stepWorker(i, ev, out)
	}
}

// stepWorker steps one worker of the old broker and delivers the resulting messages.
func (m *Reshard) stepWorker(i int, ev *event.Event, out *event.Buf) {
	m.stepOne(i, ev, out)
	for len(m.messages) > 0 {
		e := m.messages[0]
		m.messages = append(m.messages[:0], m.messages[1:]...)
		m.stepOne(WorkerOf(e.Machine), &event.Event{
			Kind: event.KindMessage, To: e.Machine, From: e.From, Now: ev.Now, Wall: ev.Wall, RequestID: e.RequestID,
			Body: e.Body,
		}, out)
	}
}

func (m *Reshard) stepOne(i int, ev *event.Event, out *event.Buf) {
	step := *ev
	step.More = false
	m.scratch.Reset()
	m.old.Workers()[i].Step(&step, &m.scratch)
	for _, probe := range m.scratch.Probes() {
		out.Hit(probe)
	}
	for _, entry := range m.scratch.Audits() {
		out.Audit(entry)
	}
	out.Touch(m.scratch.Cost() - m.scratch.Len())
	for _, e := range m.scratch.Effects() {
		switch {
		case e.Op == event.OpSendMachine:
			m.messages = append(m.messages, e)
		case e.Op != event.OpHalt:
			out.Forward(e)
		case m.halt.Op == event.OpNone:
			m.halt = e
		}
	}
}

// NextDeadline returns when the next KindTick is due.
func (m *Reshard) NextDeadline() event.Time {
	next := event.Never
	switch {
	case m.halting:
	case m.old == nil:
		next = m.stores.NextDeadline()
	default:
		for _, c := range m.old.Workers() {
			next = min(next, c.NextDeadline())
		}
	}
	return next
}

// Ready always returns false. It lets the I/O layer drive a Reshard like a Worker.
func (m *Reshard) Ready() bool { return false }
