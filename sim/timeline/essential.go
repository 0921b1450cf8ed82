package timeline

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
)

// subject is a set of the features that a verdict is about.
type subject uint8

const (
	groups subject = 1 << iota
	shares
	transactions
	compaction
	acls
)

var subjectPatterns = []struct {
	subject subject
	pattern *regexp.Regexp
}{
	{groups, regexp.MustCompile(`group|member|input offset|coordinator`)},
	{shares, regexp.MustCompile(`share (group|partition)|deliver|[Aa]cquire|dead.letter`)},
	{transactions, regexp.MustCompile(`transaction|marker|read_committed`)},
	{compaction, regexp.MustCompile(`[Cc]ompact|tombstone`)},
	{acls, regexp.MustCompile(`ACL|denied|authoriz`)},
}

// subjectOf returns the features that text mentions.
func subjectOf(text string) (s subject) {
	for _, p := range subjectPatterns {
		if p.pattern.MatchString(text) {
			s |= p.subject
		}
	}
	return s
}

// includes reports whether e, which must have a Key, belongs to a feature in s.
func (s subject) includes(e *Entry) bool {
	switch {
	case strings.HasPrefix(e.Key, transactionPrefix):
		return s&transactions != 0
	case s&shares != 0:
		return e.share
	}
	return s&groups != 0 && !e.share
}

// describeSaved returns what a share partition's state says about the first offset that the verdict names, or "".
func (f *focus) describeSaved(saved *event.ShareState) string {
	if len(f.offsets) == 0 || saved.Start < 0 {
		return ""
	}
	offset, state := f.offsets[0], string(share.Finished)
	for _, s := range slices.Backward(share.SavedSpans(saved)) {
		if saved.Start <= offset && offset < s.End {
			state = string(s.State)
			if s.Deliveries > 0 {
				state += fmt.Sprintf(" after delivery %d", s.Deliveries)
			}
		}
	}
	return fmt.Sprintf("; offset %d is %s", offset, state)
}

// Limits on the essential entries.
const (
	firstFacts, lastFacts = 4, 14 // a longer history of the object loses its middle
	lastSteps             = 6     // entries of the subject before the violation
	lastMemberships       = 2     // states of the member whose request the verdict shows
)

var senderPattern = regexp.MustCompile(`MemberID:"([^"]+)"`)

// essentials marks the entries from which the cause of a violation should be evident:
//
//   - the facts: what happened to the record, key, offset or member that the verdict names;
//   - the steps of the transactions that wrote them, and the last steps of the subject if there are few facts;
//   - the last states of the member whose request the verdict shows, and the last generation of its group;
//   - between any two of those, the last fault and the last election, restart or load.
//
// It marks none for a verdict about replication or storage, where any step of any replica may matter.
func (f *focus) essentials(entries []Entry) []bool {
	marked := make([]bool, len(entries))
	if f.subject == 0 || f.verdict == "" {
		return marked
	}
	end := len(entries)
	for end > 0 && int64(entries[end-1].Event) >= f.horizon {
		end--
	}
	// markLast marks the last n matching entries in [from, to).
	markLast := func(n, from, to int, matches func(*Entry) bool) {
		for i := to - 1; i >= from && n > 0; i-- {
			if matches(&entries[i]) {
				marked[i] = true
				n--
			}
		}
	}

	facts := f.facts(entries[:end])
	for _, i := range facts {
		marked[i] = true
		if e := &entries[i]; e.writer != "" {
			markLast(1, 0, i, func(o *Entry) bool { return o.Key == e.writer && o.Kind == KindRecord })
			markMarker(entries[i:end], marked[i:])
		}
		if entries[i].Involved { // The response that an operation got precedes it.
			markLast(1, 0, i, func(o *Entry) bool { return o.fetch && (f.touches(o) || len(f.offsets) == 0) })
		}
	}
	markLast(f.stepsToShow(len(facts)), 0, end, f.isStep)
	if m := senderPattern.FindStringSubmatch(f.verdict); m != nil {
		markLast(lastMemberships, 0, end, f.saysOfKeys("member "+shortID(m[1])+" "))
		markLast(1, 0, end, f.saysOfKeys(" is generation "))
	}

	previous := slices.Index(marked, true)
	for i := previous + 1; previous >= 0 && i <= end; i++ {
		if i == end || marked[i] {
			markLast(1, previous+1, i, func(e *Entry) bool { return e.Kind == KindFault })
			markLast(1, previous+1, i, f.isTakeover)
			previous = i
		}
	}
	return marked
}

// saysOfKeys returns a function that reports whether an entry is about one of f.keys and contains text.
func (f *focus) saysOfKeys(text string) func(*Entry) bool {
	return func(e *Entry) bool { return slices.Contains(f.keys, e.Key) && strings.Contains(e.Text, text) }
}

// stepsToShow returns how many of the subject's last steps are essential, given the number of facts.
func (f *focus) stepsToShow(facts int) int {
	switch {
	case facts == 0 || f.subject&acls != 0:
		return lastSteps
	case len(f.ops) > 0 || f.subject&shares != 0: // The facts lead up to the violation.
		return 0
	}
	return max(0, lastSteps-facts)
}

// markMarker marks the marker that ends the transaction of the first entry.
func markMarker(entries []Entry, marked []bool) {
	first := &entries[0]
	i := slices.IndexFunc(entries, func(e Entry) bool {
		return e.writer == first.writer && e.Partition == first.Partition && strings.Contains(e.Text, " marker of ")
	})
	if i >= 0 {
		marked[i] = true
	}
}

// facts returns the indexes of the entries about the object that the verdict names, without repetitions.
func (f *focus) facts(entries []Entry) (facts []int) {
	previous := map[string]string{} // the last text of each sort of entry
	for i := range entries {
		e := &entries[i]
		sort, text := fmt.Sprint(e.Broker, e.Kind), e.Text
		switch {
		case e.Involved:
		case e.saved != nil && strings.Contains(text, "the load of") && len(f.offsets) > 0:
			if len(facts) == 0 || strings.Contains(entries[facts[len(facts)-1]].Text, "the load of") {
				continue
			}
		case e.saved != nil: // Most saves are about other offsets. The write shows those that the coordinator accepts.
			sort, text = "save", f.describeSaved(e.saved)
			if text == "" || e.Kind == KindClient && strings.Contains(e.Text, "): ok") ||
				len(facts) == 0 && !strings.Contains(text, "after") {
				continue
			}
		case e.Key != "" && !e.share && f.namesMembers():
			if !f.namesMember(e) {
				continue
			}
		case !f.touches(e), e.Kind == KindClient && e.Key == "", f.subject&shares != 0 && !e.share:
			continue
		}
		if e.Involved || previous[sort] != text {
			facts = append(facts, i)
		}
		previous[sort] = text
	}
	if len(facts) > firstFacts+lastFacts {
		facts = slices.Delete(facts, firstFacts, len(facts)-lastFacts)
	}
	return facts
}

// namesMembers reports whether the verdict is about who owns a partition, rather than about an offset.
func (f *focus) namesMembers() bool {
	return f.subject&(groups|shares) == groups && len(f.data) > 0 && ownerPattern.MatchString(f.verdict)
}

var ownerPattern = regexp.MustCompile(`owner|partition moved|assign`)

// namesMember reports whether e assigns a partition that the verdict names, or commits an offset that it names.
func (f *focus) namesMember(e *Entry) bool {
	assigns := strings.Contains(e.Text, "assigned [") || strings.Contains(e.Text, "owns [")
	return f.touches(e) || assigns && slices.ContainsFunc(f.data, func(name string) bool {
		return strings.Contains(e.Text, name)
	})
}

// isStep reports whether e is something that the feature in the verdict has done.
func (f *focus) isStep(e *Entry) bool {
	switch {
	case f.subject&acls != 0:
		return e.Kind == KindAudit && strings.Contains(e.Text, "deletes the ACL") &&
			concernsPrincipal(e.Text, f.verdict)
	case len(f.keys) > 0:
		return slices.Contains(f.keys, e.Key) && !strings.HasPrefix(e.Text, "responds to Heartbeat")
	}
	return e.Kind == KindStorage || e.Kind == KindRecord
}

// isTakeover reports whether e is a leader or a coordinator that starts with what it has recovered.
func (f *focus) isTakeover(e *Entry) bool {
	leads := strings.HasPrefix(e.Text, "leads ") && e.Partition == f.partitions[0]
	return e.Kind == KindChange && (leads || strings.HasPrefix(e.Text, "truncates") ||
		f.subject&(groups|shares) == groups && strings.HasPrefix(e.Text, "coordinator has loaded"))
}
