package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/schema"
)

// Kinds of entry.
const (
	kindSchema  = "schema"
	kindSubject = "subject"
	kindLastID  = "lastId"
)

// global is the name of the subject entry that holds the default settings.
const global = ""

// entry names a unit of state, which one record replaces as a whole.
type entry struct {
	Kind    string `json:"kind"`
	ID      int32  `json:"id,omitempty"`
	Subject string `json:"subject,omitempty"`
}

// recordKey is unique to one attempt to write an entry, so that compaction never replaces a record with one that lost.
type recordKey struct {
	entry
	Offset int64  `json:"offset"` // the record counts only if it was appended here
	Write  string `json:"write"`  // identifies the attempt
}

// change gives an entry a new value, or removes it if that is nil.
type change struct {
	entry
	value any
}

type storedSchema struct {
	schema.Definition
	GUID schema.GUID `json:"guid"`
}

type subject struct {
	Versions    []version      `json:"versions,omitempty"` // ascending
	LastVersion int            `json:"lastVersion,omitempty"`
	Config      map[string]any `json:"config,omitempty"`
	Mode        string         `json:"mode,omitempty"`
}

type version struct {
	Number  int   `json:"version"`
	ID      int32 `json:"id"`
	Deleted bool  `json:"deleted,omitempty"` // softly
}

// use is a version together with its subject's name.
type use struct {
	subject string
	version
}

// location is a record's key, offset and size in bytes, and the digest of its writer.
type location struct {
	key, writer  string
	offset, size int64
}

// state is the result of applying the log below an offset. It is immutable once it has been indexed.
type state struct {
	topic      event.UUID
	truncation event.Truncation // of the topic's last failback, which may have replaced records below next
	next       int64
	ownWrite   string // the last successful write of this process
	lastID     int32
	schemas    map[int32]*storedSchema
	subjects   map[string]subject
	live       map[entry]location
	garbage    map[string]int64 // offsets by key, of the records that need a tombstone

	ids     map[schema.GUID]int32
	uses    map[int32][]use
	bytes   int64
	bytesBy map[string]int64 // by the digest of the last writer
}

func newState() *state {
	return &state{
		schemas: map[int32]*storedSchema{}, subjects: map[string]subject{}, live: map[entry]location{},
		garbage: map[string]int64{},
	}
}

func (s *state) clone() *state {
	return &state{
		topic: s.topic, next: s.next, ownWrite: s.ownWrite, lastID: s.lastID, schemas: maps.Clone(s.schemas),
		subjects: maps.Clone(s.subjects), live: maps.Clone(s.live), garbage: maps.Clone(s.garbage),
		truncation: s.truncation,
	}
}

func (s *state) index() *state {
	s.ids, s.uses = make(map[schema.GUID]int32, len(s.schemas)), make(map[int32][]use, len(s.schemas))
	for id, stored := range s.schemas {
		s.ids[stored.GUID] = min(id, cmp.Or(s.ids[stored.GUID], id))
	}
	for _, name := range slices.Sorted(maps.Keys(s.subjects)) {
		for _, v := range s.subjects[name].Versions {
			s.uses[v.ID] = append(s.uses[v.ID], use{name, v})
		}
	}
	s.bytesBy = map[string]int64{}
	for _, at := range s.live {
		s.bytesBy[at.writer] += at.size
		s.bytes += at.size
	}
	return s
}

// apply applies a record. It returns the attempt that wrote it, if that succeeded.
func (s *state) apply(offset int64, key, value []byte) (write string, err error) {
	var k recordKey
	if err := json.Unmarshal(key, &k); err != nil {
		return "", err
	}
	if k.Write == "" { // otherwise another application's record would get a tombstone, like a write that lost
		return "", errors.New("its key has no write identifier")
	}
	old, exists := s.live[k.entry]
	switch {
	case value == nil:
		delete(s.garbage, string(key))
		if old.key == string(key) {
			s.remove(k.entry) // compaction overtook this reader, and dropped the record that removed the entry
		}
		return "", nil
	case k.Offset != offset:
		s.garbage[string(key)] = offset
		return "", nil
	case string(value) == "null":
		s.remove(k.entry)
		s.garbage[string(key)] = offset
	default:
		if err := s.set(k.entry, value); err != nil {
			return "", err
		}
		s.live[k.entry] = location{string(key), writerOf(k.Write), offset, int64(len(key) + len(value))}
	}
	if exists {
		s.garbage[old.key] = old.offset
	}
	return k.Write, nil
}

func (s *state) set(e entry, value []byte) error {
	switch e.Kind {
	case kindLastID:
		return json.Unmarshal(value, &s.lastID)
	case kindSchema:
		s.schemas[e.ID] = &storedSchema{}
		return json.Unmarshal(value, s.schemas[e.ID])
	case kindSubject:
		var sub subject
		err := json.Unmarshal(value, &sub)
		s.subjects[e.Subject] = sub
		return err
	}
	return fmt.Errorf("unknown kind %q", e.Kind)
}

func (s *state) remove(e entry) {
	delete(s.live, e)
	switch e.Kind {
	case kindSchema:
		delete(s.schemas, e.ID)
	case kindSubject:
		delete(s.subjects, e.Subject)
	}
}

// maxTombstones limits the tombstones added to one write.
const maxTombstones = 500

// encode emits the records for changes, followed by tombstones. Compaction honors those even if the write loses, so
// they cover only records that are already obsolete: oldest first, so that a removal outlasts what it removed.
func (s *state) encode(changes []change, write string, emit func(key, value []byte)) error {
	for i, c := range changes {
		key, keyErr := json.Marshal(recordKey{c.entry, s.next + int64(i), write})
		value, err := json.Marshal(c.value)
		if err := cmp.Or(keyErr, err); err != nil {
			return err
		}
		emit(key, value)
	}
	keys := slices.SortedFunc(maps.Keys(s.garbage), func(a, b string) int {
		return cmp.Compare(s.garbage[a], s.garbage[b])
	})
	for _, key := range keys[:min(len(keys), maxTombstones)] {
		emit([]byte(key), nil)
	}
	return nil
}

func putSubject(name string, s subject) change {
	c := change{entry: entry{Kind: kindSubject, Subject: name}}
	if len(s.Versions)+len(s.Config)+len(s.Mode) > 0 {
		c.value = s
	}
	return c
}

// find returns a schema and its number, or nil.
func (s *state) find(id schema.ID) (*storedSchema, int32) {
	if id.Number == 0 {
		id.Number = s.ids[id.GUID]
	}
	return s.schemas[id.Number], id.Number
}

// versions returns a copy of a subject's versions, with or without the softly deleted ones.
func (s *state) versions(name string, deleted bool) ([]version, error) {
	all := slices.DeleteFunc(slices.Clone(s.subjects[name].Versions), func(v version) bool {
		return v.Deleted && !deleted
	})
	if len(all) == 0 {
		return nil, errorf(codeSubjectNotFound, "Subject '%s' not found.", name)
	}
	return all, nil
}

// latest stands for a subject's highest version.
const latest = -1

func (s *state) version(name string, number int, deleted bool) (version, error) {
	all, err := s.versions(name, deleted)
	for _, v := range slices.Backward(all) {
		if v.Number == number || number == latest {
			return v, nil
		}
	}
	return version{}, cmp.Or(err, errorf(codeVersionNotFound, "Version %d of subject '%s' not found.", number, name))
}

func (s *state) resolve(r schema.Reference) (schema.Definition, error) {
	v, err := s.version(r.Subject, r.Version, true)
	if err != nil {
		return schema.Definition{}, err
	}
	return s.schemas[v.ID].Definition, nil
}

// referrers returns the schemas that reference each version of a subject, in ascending order.
func (s *state) referrers(name string) map[int][]int32 {
	ids := map[int][]int32{}
	for _, id := range slices.Sorted(maps.Keys(s.schemas)) {
		for _, r := range s.schemas[id].References {
			if r.Subject == name {
				ids[r.Version] = append(ids[r.Version], id)
			}
		}
	}
	return ids
}
