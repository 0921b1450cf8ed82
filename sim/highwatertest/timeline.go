package highwatertest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/timeline"
)

// Timeline is what has happened in a cluster, in order.
type Timeline struct {
	Entries []Entry `json:"entries"` // the last 10,000
	Dropped int     `json:"dropped"` // the number of earlier entries

	brokers, faults           int
	states                    []timeline.Entry
	clientTracks, faultTracks []timeline.Track
}

// EntryKind is the kind of an Entry.
type EntryKind string

// Kinds of entries.
const (
	EntryFault     EntryKind = "fault"     // a fault fired or ended
	EntryFailure   EntryKind = "failure"   // an assertion failed, or the brokers violated an invariant
	EntryProcess   EntryKind = "process"   // an instance started or returned
	EntryLog       EntryKind = "log"       // from Logf
	EntryElection  EntryKind = "election"  // a partition has a new leader
	EntryRebalance EntryKind = "rebalance" // a member joined or left, or got its partitions or offsets
	EntryProducer  EntryKind = "producer"  // a client initialized a transactional ID
	EntryProduce   EntryKind = "produce"   // a leader appended a client's batch
	EntryFetch     EntryKind = "fetch"     // a broker sent records to a consumer
	EntryCommit    EntryKind = "commit"    // of offsets or of a transaction, or a share consumer's acknowledgement
	EntryAbort     EntryKind = "abort"     // of a transaction
	EntryWarning   EntryKind = "warning"   // a commit went back or was for another's partition, or a log was truncated
	EntryError     EntryKind = "error"     // a broker sent an error, or a response was lost
)

// Entry is one thing that happened. It has the time at which the broker acted: the client may learn of it later, or
// never (see Unread).
type Entry struct {
	At      time.Duration `json:"at_ns"` // since the cluster became ready
	Kind    EntryKind     `json:"kind"`
	Client  string        `json:"client,omitempty"`
	Broker  int           `json:"broker"` // -1 for none or several
	Text    string        `json:"text"`   // for people; its wording may change
	Repeats int           `json:"repeats,omitempty"`
	// Unread is true if the client's connection or process ended before it had read the response that reports this. A
	// client of Config.Listeners counts as having read what was written to its socket.
	Unread bool `json:"unread,omitempty"`

	exchange   *exchange // that reports it to the client, or nil; only in the history
	spans      []span    // the records that it concerns
	internal   bool      // it concerns an internal topic
	handover   bool      // a partition has moved to another member of its group
	truncation bool      // a replica has discarded the first span
	victim     string    // the name or pattern of the clients that a fault acts on
	output     string    // the last topic of a failed assertion

	batch    *ledger.Batch // that a leader has appended
	weakAcks bool          // it was sent with acks=0 or acks=1; for a failure, its lost output was
	waits    bool          // the client has got no response from a broker
	suspects []int         // of a failure: the numbers of the entries that explain a missing output
	number   int           // counts the entries of the history
}

const noBroker = -1

// span is a range of offsets, without its end.
type span struct {
	partition
	from, to int64
}

func (s span) String() string {
	if s.to == s.from+1 {
		return fmt.Sprintf("%s at %d", s.partition, s.from)
	}
	return fmt.Sprintf("%s at %d to %d", s.partition, s.from, s.to-1)
}

func (s span) overlaps(t span) bool {
	return s.partition == t.partition && s.from < t.to && t.from < s.to
}

// Logf adds a line to the timeline.
func (c *Cluster) Logf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.lock()
	defer c.unlock()
	c.history.add(Entry{Kind: EntryLog, Broker: noBroker, Text: text})
}

// Timeline returns a copy of the timeline so far.
func (c *Cluster) Timeline() *Timeline {
	c.lock()
	defer c.unlock()
	h := &c.history
	entries := h.entries.list()
	for i := range entries {
		e := &entries[i]
		e.Unread, e.exchange = e.exchange.isUnread(), nil
	}
	return &Timeline{
		Entries: entries, Dropped: h.entries.added - len(h.entries.items),
		brokers: len(c.addrs), faults: len(c.faults.all), states: h.listStates(),
		clientTracks: c.clientTracks(), faultTracks: c.faultTracks(),
	}
}

// label returns the text of e with its number of repetitions, and whether the client learned of it.
func (e *Entry) label() string {
	text := e.Text
	if e.Repeats > 0 {
		text += fmt.Sprintf(" (%d times)", e.Repeats+1)
	}
	if e.Unread {
		text += " [response never read]"
	}
	return text
}

// failure returns the last failure, or a zero entry.
func (t *Timeline) failure() Entry {
	for _, e := range slices.Backward(t.Entries) {
		if e.Kind == EntryFailure {
			return e
		}
	}
	return Entry{}
}

// concerns reports whether e is about a record that a failure names, or about its missing output.
func (e *Entry) concerns(failure *Entry) bool {
	if slices.Contains(failure.suspects, e.number) {
		return true
	}
	if failure.weakAcks && e.Kind != EntryProduce { // The input was processed, so its consumer is not at fault.
		return false
	}
	return slices.ContainsFunc(e.spans, func(s span) bool { return slices.ContainsFunc(failure.spans, s.overlaps) })
}

// loggedTwice returns the texts that were logged exactly twice, which suggests a repeated side effect. If there are
// many, it returns the first few.
func (t *Timeline) loggedTwice() (texts []string) {
	counts := map[string]int{}
	for _, e := range t.Entries {
		if e.Kind == EntryLog {
			counts[e.Text]++
		}
	}
	for _, e := range t.Entries {
		if e.Kind == EntryLog && counts[e.Text] == 2 && len(texts) < listed && !slices.Contains(texts, e.Text) {
			texts = append(texts, e.Text)
		}
	}
	return texts
}

// priorities ranks the entries from 0: by their kind, and their distance from a fault, the records of the failure or a
// repeated side effect.
func (t *Timeline) priorities() []int {
	failure, twice, n := t.failure(), t.loggedTwice(), len(t.Entries)
	distance, repeats, seen := make([]int, n), make([]int, n), map[[2]string]int{}
	for i, e := range t.Entries {
		line := [2]string{e.Client, e.Text}
		repeats[i] = max(0, seen[line]-1) // two rounds of a retry loop explain it
		seen[line]++
		distance[i] = n - i // the end matters too
		notable := e.Kind == EntryFault || e.Kind == EntryWarning || e.concerns(&failure) ||
			slices.Contains(twice, e.Text)
		if repeats[i] == 0 && notable {
			distance[i] = 0
		} else if i > 0 {
			distance[i] = min(distance[i]+4, distance[i-1]+1)
		}
	}
	for i := n - 2; i >= 0; i-- {
		distance[i] = min(distance[i], distance[i+1]+1)
	}
	order, cost := make([]int, n), make([]int, n)
	for i := range t.Entries {
		order[i], cost[i] = i, t.Entries[i].cost(&failure, distance[i])+8*repeats[i]
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Or(cost[a]-cost[b], b-a) })
	priorities := make([]int, n)
	for priority, i := range order {
		priorities[i] = priority
	}
	return priorities
}

// cost is lower for an entry that is more likely to explain a failure.
func (e *Entry) cost(failure *Entry, distance int) int {
	switch {
	case e.Kind == EntryFailure && e.At == failure.At:
		return 0
	case e.concerns(failure):
		return 1
	case e.Kind == EntryFault, e.Kind == EntryWarning:
		return 2
	case e.handover, e.Unread:
		return 3
	case e.internal:
		return 20 + 4*distance
	case e.Kind == EntryProduce, e.Kind == EntryFetch, e.Kind == EntryCommit, e.Kind == EntryLog:
		return 3 + 4*distance
	}
	return 3 + distance/2
}

// Text formats at most limit entries, or all if limit is 0. It prefers faults, what concerns the records of the last
// failed assertion, and the entries near those. Faults are marked with "!", and entries about those records with ">".
func (t *Timeline) Text(limit int) string {
	var b strings.Builder
	failure, priorities, width := t.failure(), t.priorities(), len("client")
	for _, e := range t.Entries {
		width = max(width, min(len(e.Client), 24))
	}
	fmt.Fprintf(&b, "   seconds  %-*s  event\n", width, "client")
	omitted := t.Dropped
	for i, e := range t.Entries {
		if limit > 0 && priorities[i] >= limit {
			omitted++
			continue
		}
		if omitted > 0 {
			fmt.Fprintf(&b, "%*s(%d more)\n", width+14, "", omitted)
			omitted = 0
		}
		mark := ' '
		if e.Kind == EntryFault {
			mark = '!'
		} else if e.Kind == EntryFailure || e.concerns(&failure) {
			mark = '>'
		}
		fmt.Fprintf(&b, "%c%9.3f  %-*s  %s\n", mark, e.At.Seconds(), width, e.Client, e.label())
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "%*s(%d more)\n", width+14, "", omitted)
	}
	return b.String()
}
