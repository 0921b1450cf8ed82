package backup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// Header is what is known of a backup without its snapshot. Only ID is set if the rest cannot be read.
type Header struct {
	ID      string
	Cluster string
	TimeMs  int64
	Partial bool
}

// Archive is the backups at one location.
type Archive interface {
	// Load returns the snapshot of a backup, which the caller does not modify. The error wraps ErrDamaged if it is
	// unreadable.
	Load(id string) (*Snapshot, error)
	// Read returns the verified batches of a chunk. They are valid until the next call.
	Read(*Chunk) ([]record.Batch, error)
	// ReadAhead announces some of the chunks that will be read next, in their order.
	ReadAhead([]*Chunk)
}

// Request says what to restore.
type Request struct {
	// Continues is set if Backup is that of an unfinished restore, and not the choice of the operator.
	Continues bool
	// Backup is the ID of the newest backup to use, or "" for any.
	Backup string
	// UntilMs is the time of the state in Unix milliseconds, or nil for that of the backup.
	UntilMs *int64
	// Selects reports whether to restore a topic. For the offsets topic, it decides on the groups' offsets. It accepts
	// the name "" if the restore is for topics of any name.
	Selects func(topic string) bool
}

// Plan is what a restore writes.
type Plan struct {
	// Snapshot has the selected topics and offsets, and lists what they may lack. It can only be restored.
	Snapshot *Snapshot
	// Backups has the IDs of the backups that it comes from. The first is the newest.
	Backups []string
	Notes   []string // for the operator

	// origins has the backup of each topic that addOmitted has added, by topic ID. It is never iterated.
	origins map[event.UUID]Header
}

func (p *Plan) notef(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *Plan) lack(o Omission) { p.Snapshot.Missing = append(p.Snapshot.Missing, o) }

// PlanRestore decides what a restore takes from which backup. headers is oldest first, is not empty, and includes
// req.Backup. Only backups of one cluster are used.
func PlanRestore(a Archive, headers []Header, req Request) (*Plan, error) {
	if at := slices.IndexFunc(headers, func(h Header) bool { return h.ID == req.Backup }); at >= 0 {
		headers = headers[:at+1]
	}
	newest := headers[len(headers)-1]
	headers = slices.DeleteFunc(slices.Clone(headers), func(h Header) bool {
		return h.Cluster != newest.Cluster && h.Cluster != "" && newest.Cluster != ""
	})
	if req.UntilMs == nil {
		p, err := planWhole(a, headers, req.Selects)
		if err == nil && (req.Backup == "" || req.Continues) {
			err = p.lackExcluded(a, headers[:len(headers)-1])
		}
		return p, err
	}

	next := len(headers) // A backup whose time is unknown counts as later, unless a known one shows otherwise.
	for next > 0 && (headers[next-1].TimeMs > *req.UntilMs || headers[next-1].Cluster == "") {
		next--
	}
	before, after := headers[:next], headers[next:]
	switch {
	case next > 0 && before[next-1].TimeMs == *req.UntilMs:
		return planWhole(a, before, req.Selects)
	case len(after) == 0:
		p, err := planWhole(a, before, req.Selects)
		if err == nil {
			p.lack(omissionf("", AllPartitions, "make another backup, or leave out --until",
				"may have changed in the %d ms between backup %s and that time", *req.UntilMs-newest.TimeMs, newest.ID))
		}
		return p, err
	case req.Backup != "":
		after = after[len(after)-1:]
	}
	return planUntil(a, before, after, req)
}

// lackExcluded lists as missing the excluded topics that one of the earlier backups has. The operator decides whether
// to restore them, because they are from another time than the rest.
func (p *Plan) lackExcluded(a Archive, earlier []Header) error {
	names := slices.Clone(p.Snapshot.Excluded)
	for i := len(earlier) - 1; i >= 0 && len(names) > 0; i-- {
		id := earlier[i].ID
		s, err := a.Load(id)
		if errors.Is(err, ErrDamaged) {
			p.lack(damagedBackup(id))
			continue
		} else if err != nil {
			return err
		}
		for _, name := range names {
			if s.Topic(name) != nil {
				p.lack(omissionf(name, AllPartitions, "restore it by name with --backup "+id,
					"is excluded from backup %s, but an earlier backup has it", p.Backups[0]))
			}
		}
		names = slices.DeleteFunc(names, func(name string) bool { return s.Topic(name) != nil || !s.mayOmit(name) })
	}
	return nil
}

// selectFrom returns a plan with copies of the selected topics of a backup. They share its logs.
func selectFrom(a Archive, id string, selects func(string) bool) (*Plan, error) {
	from, err := a.Load(id)
	if err != nil {
		return nil, err
	}
	s := new(*from)
	s.Topics = nil
	for _, t := range from.Topics {
		if selects(t.Name) {
			copied := new(*t)
			copied.Logs = slices.Clone(t.Logs)
			s.Topics = append(s.Topics, copied)
		}
	}
	s.Offsets = slices.DeleteFunc(slices.Clone(s.Offsets), func(o Offset) bool {
		return !selects(o.Topic) || !selects(metadata.OffsetsTopic)
	})
	s.Excluded = slices.DeleteFunc(slices.Clone(s.Excluded), func(name string) bool { return !selects(name) })
	transactional := slices.ContainsFunc(s.Topics, (*Topic).hasTransactions)
	s.Missing = slices.DeleteFunc(slices.Clone(s.Missing), func(o Omission) bool {
		if o.Topic == metadata.TransactionsTopic {
			return !transactional
		}
		return !selects(o.Topic)
	})
	for i := range s.Missing {
		s.Missing[i].Reason = fmt.Sprintf("[backup %s] %s", id, s.Missing[i].Reason)
		s.Missing[i].Remedy = "see highwater backup list for a complete backup"
	}
	return &Plan{Snapshot: s, Backups: []string{id}}, nil
}

func (t *Topic) hasTransactions() bool {
	return slices.ContainsFunc(t.Logs, func(l *Log) bool {
		return slices.ContainsFunc(l.Chunks, func(c Chunk) bool { return c.Transactional })
	})
}

// planWhole plans the restore of the last of headers. A log that it lacks comes from the backup with the most of it.
func planWhole(a Archive, headers []Header, selects func(string) bool) (*Plan, error) {
	p, err := selectFrom(a, headers[len(headers)-1].ID, selects)
	if err != nil {
		return nil, err
	}
	for i := len(headers) - 2; i >= 0 && len(p.Snapshot.Missing) > 0; i-- {
		older, err := a.Load(headers[i].ID)
		if errors.Is(err, ErrDamaged) {
			continue
		} else if err != nil {
			return nil, err
		}
		p.fillFrom(older, headers[i].ID)
		if !headers[i].Partial {
			break
		}
	}
	return p, nil
}

// fillFrom replaces each missing log of which an older backup has more.
func (p *Plan) fillFrom(older *Snapshot, id string) {
	for _, t := range p.Snapshot.Topics {
		from := older.topicWithID(t.ID, t.Name)
		if from == nil {
			continue
		}
		if t.Configs == nil {
			t.Configs, t.Inherited = from.Configs, from.Inherited
		}
		for i, l := range from.Logs[:min(len(from.Logs), len(t.Logs))] {
			if l.Cut.End <= t.Logs[i].Cut.End || !p.Snapshot.Lacks(t.Name, int32(i)) {
				continue
			}
			taken := new(*l)
			taken.Start = max(l.Start, t.Logs[i].Start)
			t.Logs[i] = taken
			p.takeOffsets(older, l)
			p.notef("%s-%d is taken from backup %s, up to offset %d", t.Name, i, id, l.Cut.End)
			if !slices.Contains(p.Backups, id) {
				p.Backups = append(p.Backups, id)
			}
		}
	}
}

// takeOffsets gives the groups in a log of an older backup's offsets topic their offsets of that backup.
func (p *Plan) takeOffsets(older *Snapshot, l *Log) {
	if len(l.Offsets) == 0 {
		return
	}
	s, groups := p.Snapshot, map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(l.Offsets)) {
		groups[l.Offsets[key].Group] = true
	}
	s.Offsets = slices.DeleteFunc(s.Offsets, func(o Offset) bool { return groups[o.Group] })
	for _, o := range older.Offsets {
		if t, _ := s.locate(&o); t != nil && groups[o.Group] {
			o.Topic = t.Name
			s.Offsets = append(s.Offsets, o)
		}
	}
	slices.SortStableFunc(s.Offsets, compareOffsets)
}

// planUntil plans a restore to a time, given the backups before it and at least one after it.
func planUntil(a Archive, before, after []Header, req Request) (*Plan, error) {
	earlier := &Plan{Snapshot: &Snapshot{}}
	var unreadable []Omission
	for ; len(before) > 0; before = before[:len(before)-1] {
		p, err := planWhole(a, before, func(string) bool { return true })
		if err == nil {
			earlier = p
			break
		}
		if !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		unreadable = append(unreadable, damagedBackup(before[len(before)-1].ID))
	}
	later, err := selectFrom(a, after[0].ID, req.Selects)
	if err != nil {
		return nil, err
	}
	skipped, err := earlier.addOmitted(a, before, func(name string) bool {
		return req.Selects(name) && !slices.Contains(later.Snapshot.Excluded, name)
	})
	if err != nil {
		return nil, err
	}
	p, err := planBetween(a, earlier, after[0].ID, req)
	if err != nil {
		return nil, err
	}

	complete, err := p.findComplete(a, after, req.Selects)
	if err != nil {
		return nil, err
	}
	if first := p.Snapshot; complete > 0 {
		selects := req.Selects
		req.Selects = func(name string) bool { return first.Topic(name) != nil || selects(name) && first.mayOmit(name) }
		other, err := planBetween(a, earlier, after[complete].ID, req)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		if err == nil && other.Snapshot.improves(first) {
			p = other
		}
	}
	p.Snapshot.Missing = slices.Concat(p.Snapshot.Missing, unreadable, skipped)
	return p, nil
}

func damagedBackup(id string) Omission {
	return omissionf("", AllPartitions, "see highwater backup verify", "may be only in backup %s, which is damaged", id)
}

// addOmitted adds the wanted topics that the last of headers has excluded or could not see, each from the newest backup
// that has it. p is the plan for that last backup. The result lists the damaged backups that might have had one.
func (p *Plan) addOmitted(a Archive, headers []Header, wants func(string) bool) (unreadable []Omission, _ error) {
	// Every backup since headers[i] has left out the named topics. If hidden is set, it may have left out any other.
	names := slices.DeleteFunc(slices.Clone(p.Snapshot.Excluded), func(name string) bool { return !wants(name) })
	hidden := p.Snapshot.Lacks("", AllPartitions)
	for i := len(headers) - 2; i >= 0 && (hidden || len(names) > 0); i-- {
		older, err := planWhole(a, headers[:i+1], func(name string) bool {
			omitted := hidden && wants(name) || slices.Contains(names, name)
			return omitted && name != "" && p.Snapshot.Topic(name) == nil
		})
		if errors.Is(err, ErrDamaged) {
			unreadable = append(unreadable, damagedBackup(headers[i].ID))
			continue
		} else if err != nil {
			return nil, err
		}
		p.addTopics(older)

		whole, err := a.Load(headers[i].ID)
		if err != nil {
			return nil, err
		}
		if !whole.Lacks("", AllPartitions) {
			hidden = false
			names = older.Snapshot.Excluded
		}
	}
	return unreadable, nil
}

// addTopics adds the topics of an older plan, except those that p has under another name.
func (p *Plan) addTopics(older *Plan) {
	for _, t := range older.Snapshot.Topics {
		if p.Snapshot.topicWithID(t.ID, t.Name) != nil {
			continue
		}
		p.Snapshot.Topics = append(p.Snapshot.Topics, t)
		slices.SortFunc(p.Snapshot.Topics, func(a, b *Topic) int { return cmp.Compare(a.Name, b.Name) })
		put(&p.origins, t.ID, older.originOf(t))
		for _, id := range older.Backups {
			if !slices.Contains(p.Backups, id) {
				p.Backups = append(p.Backups, id)
			}
		}
	}
}

// originOf returns the ID and time of the newest backup from which p has t.
func (p *Plan) originOf(t *Topic) Header {
	return cmp.Or(p.origins[t.ID], Header{ID: p.Backups[0], TimeMs: p.Snapshot.TimeMs})
}

// findComplete returns the index of the first backup that lacks nothing selected and excludes no topic of p. It returns
// -1 if there is none, or if p lacks nothing.
func (p *Plan) findComplete(a Archive, headers []Header, selects func(string) bool) (int, error) {
	isPlanned := func(name string) bool { return p.Snapshot.Topic(name) != nil }
	for i := 0; i < len(headers) && len(p.Snapshot.Missing) > 0; i++ {
		if headers[i].Cluster == "" {
			continue
		}
		other, err := selectFrom(a, headers[i].ID, selects)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return -1, err
		}
		if err == nil && len(other.Snapshot.Missing) == 0 && !slices.ContainsFunc(other.Snapshot.Excluded, isPlanned) {
			return i, nil
		}
	}
	return -1, nil
}

// improves reports whether s has every topic of other, and lacks only some of what that lacks.
func (s *Snapshot) improves(other *Snapshot) bool {
	return len(s.Missing) < len(other.Missing) &&
		!slices.ContainsFunc(s.Missing, func(o Omission) bool { return !other.Lacks(o.Topic, o.Partition) }) &&
		!slices.ContainsFunc(other.Topics, func(t *Topic) bool { return s.topicWithID(t.ID, t.Name) == nil })
}
