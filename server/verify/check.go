package verify

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
)

const (
	// windowAppends is the number of appends that one search covers.
	windowAppends = 100
	searchTimeout = 10 * time.Second
)

// round is the history of one workload in one round.
type round struct {
	number       int
	begun, ended time.Time
	ops          []*history.Op
}

// historyFile returns the name of the file to which all workloads append their part of a round.
func historyFile(round int) string { return fmt.Sprintf("round-%05d.ndjson", round) }

// checkRounds checks and saves each closed round, and removes the files of expired ones.
func (r *Run) checkRounds() {
	saved := map[int]time.Time{} // when each file that may be removed was last written
	for closed := range r.closed {
		slices.SortStableFunc(closed.ops, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
		if err := r.save(closed); err != nil {
			r.results.addOmission("Some of the history was not saved in %s: %s.", r.config.Dir, describeError(err))
		}
		saved[closed.number] = time.Now()
		closed.check(r.results)
		for number, at := range saved {
			// A round must outlast the second read of its records, which may report it.
			if time.Since(at) <= r.config.Retain+2*r.config.Round {
				continue
			}
			delete(saved, number)
			if !r.results.hasAnomalyIn(number) {
				_ = os.Remove(filepath.Join(r.config.Dir, historyFile(number))) // A file that stays does no damage.
			}
		}
	}
}

func (r *Run) save(closed *round) error {
	name := filepath.Join(r.config.Dir, historyFile(closed.number))
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(history.Write(f, closed.ops), f.Close())
}

// check runs the checks of `highwater check --moved`, with enough windows to search every append. It reports the first
// violation of each property by each partition or group.
func (c *round) check(to *results) {
	seen := map[[2]string]bool{}
	report := func(name property.Name, target, detail string) {
		if key := [2]string{string(name), target}; !seen[key] {
			seen[key] = true
			to.addAnomaly(Anomaly{
				Property: name, Target: target, From: c.begun, To: c.ended, Round: c.number, Detail: detail,
			})
		}
	}
	counted := c.count(report)
	direct := check.Check(c.ops, check.Options{LeaderChanged: func(string, int32) bool { return true }})
	for _, v := range direct.Violations {
		report(v.Invariant, v.Log, v.Text)
	}
	windows := model.Check(c.ops, model.Options{
		MaxOps: 2 * windowAppends, Windows: counted.appends/windowAppends + 1, Timeout: searchTimeout,
		LeaderChanged: true,
	})
	for _, w := range windows {
		target := fmt.Sprintf("%s-%d", w.Topic, w.Partition)
		switch w.Verdict {
		case model.Illegal:
			report(property.Linearizability, target,
				fmt.Sprintf("the %d operations on offsets [%d, %d) are not linearizable", w.Ops, w.From, w.To))
		case model.Unknown:
			to.addUnknown("The search of %s in round %d timed out.", target, c.number)
		}
	}
	offsets := model.CheckOffsets(c.ops, searchTimeout)
	for _, o := range offsets {
		switch o.Verdict {
		case model.Illegal:
			report(property.CommittedOffsets, o.Group, o.Text)
		case model.Unknown:
			to.addUnknown("The search of %s in round %d timed out.", o.Group, c.number)
		}
	}
	to.count(func(t *Totals) {
		t.Rounds = max(t.Rounds, c.number)
		t.Searches += int64(len(windows) + len(offsets))
		t.Records += counted.records
		t.Transactions += counted.transactions
		t.Lost += counted.lost
		t.Duplicated += counted.duplicated
	})
}

// counts are the figures of one round.
type counts struct {
	appends                                 int
	records, transactions, lost, duplicated int64
}

// count compares the acknowledged records with the final reads, and reports how many each partition has lost. The
// checkers cannot tell, because they stop after a few violations.
func (c *round) count(report func(name property.Name, target, detail string)) (n counts) {
	final := map[int32]map[int64]history.Value{} // by partition and offset; a workload has one topic
	copies := map[history.Value]int{}
	for _, op := range c.ops {
		if !op.Final {
			continue
		}
		final[op.Partition] = map[int64]history.Value{}
		for _, r := range op.Records {
			final[op.Partition][r.Offset] = r.Value
			copies[r.Value]++
			if copies[r.Value] == 2 && r.Value != history.Foreign {
				n.duplicated++
			}
		}
	}
	lost := map[int32][]history.TxnWrite{}
	for _, op := range c.ops {
		switch {
		case op.Kind == history.Produce:
			n.appends++
		case op.Kind == history.Transaction && op.Outcome == history.OK:
			n.transactions++
		}
		for _, w := range acknowledgedWrites(op) {
			n.records++
			if log := final[w.Partition]; log != nil && log[w.Offset] != w.Value {
				lost[w.Partition] = append(lost[w.Partition], w)
				n.lost++
			}
		}
	}
	for _, writes := range lost {
		first := writes[0]
		detail := fmt.Sprintf("%d acknowledged record(s) are lost, starting with %v at offset %d", len(writes),
			first.Value, first.Offset)
		report(property.LostRecord, fmt.Sprintf("%s-%d", first.Topic, first.Partition), detail)
	}
	return n
}
