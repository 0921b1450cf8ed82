package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// property names a promise. Failures start with it.
type property string

const (
	recordsKept     property = "records-kept"     // an acknowledged record stays at its offset, or its loss is listed
	recordsGenuine  property = "records-genuine"  // no record is aborted, repeated, or from another time
	topicsKept      property = "topics-kept"      // a command that succeeds leaves out no topic
	progressKept    property = "progress-kept"    // groups and share groups keep their offsets, and skip nothing
	configsKept     property = "configs-kept"     // topic configs, group configs and cluster defaults are copied
	atomicCommit    property = "atomic-commit"    // a transaction is wholly visible or not at all
	clientsContinue property = "clients-continue" // a client works, or gets an error that an action explains
	notBlocked      property = "not-blocked"      // an irrelevant topic does not prevent a command
	honestExit      property = "honest-exit"      // a command's exit code says what it did
	onlyOurs        property = "only-ours"        // nothing of another program or cluster is changed
	backupsKept     property = "backups-kept"     // a prune keeps the newest backups, and the last complete one
)

const partitions = 2

// topicNames are the only topics of a sequence, so that actions often meet. The last is compacted.
var topicNames = []string{"debits", "credits", compactedTopic}

const compactedTopic = "balances"

// record is a record that a client has sent. Its value is unique in the sequence.
type record struct {
	value, key, topic string
	partition         int32
	offset            int64         // -1 unless the write was acknowledged
	sent              time.Time     // the real time
	skew              time.Duration // what the timestamp adds to sent
	transaction       *transaction  // nil outside transactions
	deletedWith       *topic        // the deleted topic that holds this record of an open transaction
}

func (r *record) String() string {
	return fmt.Sprintf("%s at %s-%d@%d", r.value, r.topic, r.partition, r.offset)
}

// uncertain reports whether the client got an error that leaves the record's fate open.
func (r *record) uncertain() bool {
	if r.transaction != nil {
		return r.transaction.uncertain
	}
	return r.offset < 0
}

// committed reports whether a read_committed consumer of some cluster may see the record.
func (r *record) committed() bool { return r.transaction == nil || !r.transaction.commitSent.IsZero() }

type transaction struct {
	records    []*record
	commitSent time.Time // zero unless the client has tried to commit
	uncertain  bool      // the commit returned an error
}

// position identifies the offset of a group or share group in a topic.
type position struct {
	group     string
	partition int32
}

// topic is the content of a topic.
type topic struct {
	records  map[*record]int64 // the committed records, with their offsets
	progress map[position]int64
	config   string // the value of topicConfig
	// logs are as last read. Actions choose their arguments by them.
	logs [partitions]bounds
}

// bounds describe a partition's log.
type bounds struct {
	start, stable, end int64
}

func newTopic() *topic { return &topic{records: map[*record]int64{}, progress: map[position]int64{}} }

func (t *topic) clone() *topic {
	return &topic{maps.Clone(t.records), maps.Clone(t.progress), t.config, t.logs}
}

// has reports whether t, which may be nil, has the record.
func (t *topic) has(r *record) bool {
	if t == nil {
		return false
	}
	_, found := t.records[r]
	return found
}

// covers reports whether t has the record, or a later one for which compaction may have removed it.
func (t *topic) covers(r *record) bool {
	if t != nil && r.topic == compactedTopic {
		for later, offset := range t.records {
			if later.key == r.key && later.partition == r.partition && offset > r.offset {
				return true
			}
		}
	}
	return t.has(r)
}

// deleteBefore removes the records of a partition below offset.
func (t *topic) deleteBefore(partition int32, offset int64) {
	maps.DeleteFunc(t.records, func(r *record, at int64) bool { return r.partition == partition && at < offset })
}

// state is the content of a cluster.
type state struct {
	topics  map[string]*topic
	configs map[string]string // the group config and the cluster default
}

func newState() *state { return &state{map[string]*topic{}, map[string]string{}} }

func (s *state) clone() *state {
	c := &state{map[string]*topic{}, maps.Clone(s.configs)}
	for name, t := range s.topics {
		c.topics[name] = t.clone()
	}
	return c
}

func (s *state) has(r *record) bool { return s.topics[r.topic].has(r) }

// expectation is a state, and the ways in which a cluster may differ from it.
type expectation struct {
	*state
	mayLack func(*record) bool // nil for no record
	mayAdd  func(*record) bool // nil for no record; it is asked only about committed records
	// approximate accepts further topics, other configs, and offsets that make groups repeat records.
	approximate bool
}

// violations hold one example for each violated property.
type violations map[property]string

func (v violations) add(p property, format string, args ...any) {
	v[p] = cmp.Or(v[p], fmt.Sprintf(format, args...))
}

func (e expectation) compare(got *state) violations {
	found := violations{}
	for _, name := range topicNames {
		switch want, has := e.topics[name], got.topics[name]; {
		case want != nil && has != nil:
			e.compareRecords(want, has, found)
			e.compareProgress(name, want, has, found)
			if want.config != has.config && !e.approximate {
				found.add(configsKept, "topic %s has %s=%s, want %s", name, topicConfig, has.config, want.config)
			}
		case want != nil && (!e.approximate || len(e.missing(want, nil)) > 0):
			found.add(topicsKept, "topic %s with %d record(s) is missing", name, len(want.records))
		case has != nil && !e.approximate:
			found.add(recordsGenuine, "topic %s should not exist", name)
		case has != nil:
			e.compareRecords(newTopic(), has, found)
		}
	}
	if !e.approximate && !maps.Equal(e.configs, got.configs) {
		found.add(configsKept, "the cluster has the configs %v, want %v", got.configs, e.configs)
	}
	return found
}

// missing returns the records of want that got must have but lacks, in the order of their writes.
func (e expectation) missing(want, got *topic) (missing []*record) {
	for r := range want.records {
		if !got.covers(r) && (e.mayLack == nil || !e.mayLack(r)) {
			missing = append(missing, r)
		}
	}
	slices.SortFunc(missing, func(a, b *record) int { return a.sent.Compare(b.sent) })
	return missing
}

func (e expectation) compareRecords(want, got *topic, found violations) {
	if missing := e.missing(want, got); len(missing) > 0 {
		r := missing[0]
		found.add(recordsKept, "%d of %d record(s) are missing, such as %s; the log is %+v, and was %+v",
			len(missing), len(want.records), r, got.logs[r.partition], want.logs[r.partition])
	}
	for r, offset := range got.records {
		switch {
		case r.offset >= 0 && r.offset != offset:
			found.add(recordsKept, "%s has moved to offset %d", r, offset)
		case !r.committed():
			found.add(atomicCommit, "%s is visible, but was never committed", r)
		case !want.covers(r) && !r.uncertain() && (e.mayAdd == nil || !e.mayAdd(r)):
			found.add(recordsGenuine, "%s should not be visible", r)
		}
	}
}

func (e expectation) compareProgress(name string, want, got *topic, found violations) {
	for at, wanted := range want.progress {
		offset, exists := got.progress[at]
		start := got.logs[at.partition].start // All offsets up to this one mean the same.
		switch offset, wanted := max(offset, start), max(wanted, start); {
		case !exists && !e.approximate:
			found.add(progressKept, "group %s has no offset in %s-%d, want %d", at.group, name, at.partition, wanted)
		case offset > wanted, offset < wanted && !e.approximate:
			found.add(progressKept, "group %s is at %s-%d@%d, want %d", at.group, name, at.partition, offset, wanted)
		}
	}
	for at, offset := range got.progress {
		if end := got.logs[at.partition].end; offset > end {
			found.add(progressKept, "group %s is at %s-%d@%d, beyond the end %d",
				at.group, name, at.partition, offset, end)
		}
	}
}

// findSplit returns two records of one transaction of which a copy has only the first, although the original has both.
func findSplit(original, copied *state) (visible, missing *record) {
	for _, t := range copied.topics {
		for r := range t.records {
			if r.transaction == nil {
				continue
			}
			for _, other := range r.transaction.records {
				if original.has(other) && !copied.topics[other.topic].covers(other) {
					return r, other
				}
			}
		}
	}
	return nil, nil
}
