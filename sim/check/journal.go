package check

import (
	"encoding/binary"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// journalChecker follows the frames that stores write. It checks the reuse of chunks (journal-reuse) and picks the
// moments for store trials (store-recovery).
type journalChecker struct {
	header *fault.Header
	seed   uint64
	stores []nodeJournals            // by node
	trials map[journal.EntryKind]int // by the kind of entry that prompted them; never iterated
}

// nodeJournals holds the journals of a node by cluster.StoreNumber. Resharding may use any shard index.
type nodeJournals [2 + math.MaxUint8]*journalWrites

// journalWrites is the state of one journal in one process.
type journalWrites struct {
	last    map[int64]uint64 // newest frame by chunk; never iterated
	covered uint64           // a checkpoint is known to cover the frames below
	trialIn int              // frames until the next trial; 0 for none
	trialAt event.IOID       // the write after which it runs
	failed  bool             // an operation has failed, so the disk may not match the store
}

// trialRates gives, for each kind of entry, how many of them there are per trial, and the limit per run. Rare kinds
// get more than their share.
var trialRates = map[journal.EntryKind]struct {
	every uint64
	limit int
}{
	journal.EntryAppend: {100, 1}, journal.EntryDirect: {30, 1}, journal.EntryLogStart: {15, 1},
	journal.EntryDelete: {30, 1}, journal.EntryTruncate: {1, 3}, journal.EntryProducerSnapshot: {1, 2},
}

func attachJournal(r *run) cluster.Hooks {
	h := r.header
	c := &journalChecker{
		header: h, seed: h.Seed, stores: make([]nodeJournals, h.NodeCount()),
		trials: map[journal.EntryKind]int{},
	}
	return cluster.Hooks{
		OnBoot:   func(_ *cluster.Cluster, node int) { c.stores[node] = nodeJournals{} },
		OnEffect: c.onEffect, OnComplete: c.onComplete,
	}
}

// onEffect reads frame headers as docs/internals/formats describes them.
func (c *journalChecker) onEffect(cl *cluster.Cluster, node int, e *event.Effect) {
	if e.Op != event.OpWriteFile || e.File.Kind != event.FileChunk || string(e.Data[:4]) != "HWJF" {
		return
	}
	j := c.stores[node][cluster.StoreNumber(e.File.Store)]
	// A frame without a predecessor starts an incarnation. Resharding starts several in one process.
	if previousCRC := binary.BigEndian.Uint32(e.Data[52:]); j == nil || previousCRC == 0 {
		j = &journalWrites{last: map[int64]uint64{}}
		c.stores[node][cluster.StoreNumber(e.File.Store)] = j
	}
	if last, used := j.last[e.File.Base]; used && e.Offset == 0 && last >= j.covered {
		cl.Count(property.JournalReuse)
		x := cluster.Examine(cl.Disk(node), e.File.Store)
		j.covered = x.ReplayFrom
		if last >= j.covered && x.Refusal == nil {
			report(cl, violated(property.JournalReuse,
				"broker %d overwrites %s, which holds frame %d, but recovery needs the frames from %d on", node,
				e.File.Path(), last, j.covered), changedFiles(node))
		}
	}
	j.last[e.File.Base] = binary.BigEndian.Uint64(e.Data[24:])
	if e.File.Store.Role != event.RoleShard {
		return
	}
	for i := range uint64(binary.BigEndian.Uint32(e.Data[12:])) {
		kind, draw := journal.EntryKind(e.Data[64+64*i]), rand.Mix3(c.seed, cl.Event(), i)
		if kind == journal.EntryTest {
			cl.Hit("check/test-level-journaled")
			if min(cl.Release(node), cl.Ledger().Image().Level()) < event.TestLevel {
				report(cl, violated(property.FeatureLevel, "broker %d journals an entry of a level that is not final",
					node), changedFiles(node))
			}
		}
		if rate := trialRates[kind]; j.trialIn == 0 && c.trials[kind] < rate.limit && draw%rate.every == 0 {
			c.trials[kind]++
			j.trialIn = 1 + int(draw>>32%3)
		}
	}
	if j.trialIn > 0 {
		j.trialIn--
		if j.trialIn == 0 {
			j.trialAt = e.IO
		}
	}
}

func (c *journalChecker) onComplete(cl *cluster.Cluster, node int, ev *event.Event) {
	m := ev.IO.Machine()
	j := c.stores[node][cluster.StoreNumber(m)]
	if j == nil {
		return
	}
	j.failed = j.failed || ev.Status == event.StatusIOError || ev.Status == event.StatusInaccessible
	if j.trialAt != ev.IO || j.failed || cl.Broker(node) == nil || !cl.Broker(node).Ready() {
		return
	}
	if live := cl.Broker(node).Shard(int(m.Index)).Store(); live.State() == store.Ready {
		cl.Count(property.StoreRecovery)
		if text := newStoreTrial(cl, node, m, c.header).run(live); text != "" {
			report(cl, violated(property.StoreRecovery, "broker %d, copy of %s: %s", node, m, text), changedFiles(node))
		}
	}
}

// changedFiles returns the scope of a fault that has changed what a node's stores would recover.
func changedFiles(node int) waiver.Scope {
	return waiver.Of(waiver.Files).On(event.NodeID(node))
}
