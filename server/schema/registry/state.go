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

// Subject entries that have only settings and a mode. So has the entry that is named after a context.
const (
	defaultContext = ""
	globalContext  = ":.__GLOBAL:" // encloses all other contexts
)

// entry names a unit of state, which one record replaces as a whole.
type entry struct {
	Kind    string `json:"kind"`
	Context string `json:"context,omitempty"` // of a schema or a last ID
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
	GUID        schema.GUID   `json:"guid"`
	FormerGUIDs []schema.GUID `json:"formerGuids,omitempty"` // replaced by imports, but records may contain them
	// Digest is the GUID of the compiled schema. It may be zero if stored before commit 81956bff: see hasText.
	Digest schema.GUID `json:"digest,omitzero"`
	entry  entry
}

func schemaEntry(context string, id int32) entry {
	return entry{Kind: kindSchema, Context: context, ID: id}
}

// parseSchema also reads the entries of commit dbf40078. Those could have any object as metadata or rules, and their
// GUID was a digest of the whole definition.
func parseSchema(e entry, value []byte) (*storedSchema, error) {
	var fields struct {
		storedSchema
		RawMetadata json.RawMessage `json:"metadata"`
		RawRuleSet  json.RawMessage `json:"ruleSet"`
	}
	err := json.Unmarshal(value, &fields)
	stored := fields.storedSchema
	stored.entry = e
	_ = json.Unmarshal(fields.RawMetadata, &stored.Metadata) // no client can read the parts that this omits
	_ = json.Unmarshal(fields.RawRuleSet, &stored.RuleSet)   // likewise
	if stored.Contract == (schema.Contract{}) {
		stored.Digest = cmp.Or(stored.Digest, stored.GUID)
	}
	return &stored, err
}

// qualified returns the definition as state.resolve needs it.
func (s *storedSchema) qualified() schema.Definition { return s.Qualified(s.entry.Context) }

type subject struct {
	Versions    []version       `json:"versions,omitempty"` // ascending
	LastVersion int             `json:"lastVersion,omitempty"`
	Config      schema.Settings `json:"config,omitzero"`
	Mode        string          `json:"mode,omitempty"`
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
	ownWrite   string           // the last successful write of this process
	lastIDs    map[string]int32 // by context
	schemas    map[entry]*storedSchema
	subjects   map[string]subject // by full name
	live       map[entry]location
	garbage    map[string]int64 // offsets by key, of the records that need a tombstone

	contexts []string                        // sorted, so the default one is first
	guids    map[schema.GUID][]*storedSchema // sorted by context and ID
	uses     map[*storedSchema][]use         // sorted by subject
	bytes    int64
	bytesBy  map[string]int64 // by the digest of the last writer
}

func newState() *state {
	return &state{
		schemas: map[entry]*storedSchema{}, subjects: map[string]subject{}, live: map[entry]location{},
		garbage: map[string]int64{}, lastIDs: map[string]int32{}, contexts: []string{defaultContext},
	}
}

func (s *state) clone() *state {
	return &state{
		topic: s.topic, next: s.next, ownWrite: s.ownWrite, lastIDs: maps.Clone(s.lastIDs),
		schemas: maps.Clone(s.schemas), subjects: maps.Clone(s.subjects), live: maps.Clone(s.live),
		garbage: maps.Clone(s.garbage), truncation: s.truncation,
	}
}

func byContextAndID(a, b *storedSchema) int {
	return cmp.Or(cmp.Compare(a.entry.Context, b.entry.Context), cmp.Compare(a.entry.ID, b.entry.ID))
}

func (s *state) index() *state {
	s.contexts = slices.Compact(append([]string{defaultContext}, slices.Sorted(maps.Keys(s.lastIDs))...))
	s.guids = make(map[schema.GUID][]*storedSchema, len(s.schemas))
	for _, stored := range slices.SortedFunc(maps.Values(s.schemas), byContextAndID) {
		for _, guid := range append([]schema.GUID{stored.GUID}, stored.FormerGUIDs...) {
			s.guids[guid] = append(s.guids[guid], stored)
		}
	}
	s.uses = make(map[*storedSchema][]use, len(s.schemas))
	for _, name := range slices.Sorted(maps.Keys(s.subjects)) {
		for _, v := range s.subjects[name].Versions {
			stored := s.schemaOf(name, v)
			s.uses[stored] = append(s.uses[stored], use{name, v})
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
		var id int32
		err := json.Unmarshal(value, &id)
		s.lastIDs[e.Context] = id
		return err
	case kindSchema:
		stored, err := parseSchema(e, value)
		s.schemas[e] = stored
		return err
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
	case kindLastID:
		delete(s.lastIDs, e.Context)
	case kindSchema:
		delete(s.schemas, e)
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
	if len(s.Versions)+len(s.Mode) > 0 || s.Config != (schema.Settings{}) {
		c.value = s
	}
	return c
}

func (s *state) schemaOf(subject string, v version) *storedSchema {
	return s.schemas[schemaEntry(schema.ContextOf(subject), v.ID)]
}

// usesUnder returns the versions of a subject that have a schema, which may be nil. The caller must not modify them.
func (s *state) usesUnder(subject string, stored *storedSchema) []use {
	uses := s.uses[stored]
	first, _ := slices.BinarySearchFunc(uses, subject, func(u use, name string) int {
		return cmp.Compare(u.subject, name)
	})
	end := first
	for end < len(uses) && uses[end].subject == subject {
		end++
	}
	return uses[first:end]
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

// resolve is the schema.Resolver for definitions that are qualified.
func (s *state) resolve(r schema.Reference) (schema.Definition, error) {
	v, err := s.version(r.Subject, r.Version, true)
	if err != nil {
		return schema.Definition{}, err
	}
	return s.schemaOf(r.Subject, v).qualified(), nil
}

// referrers returns the schemas that reference each version of a subject, by context and ID.
func (s *state) referrers(name string) map[int][]*storedSchema {
	found := map[int][]*storedSchema{}
	for _, stored := range slices.SortedFunc(maps.Values(s.schemas), byContextAndID) {
		for _, r := range stored.References {
			if schema.Qualify(stored.entry.Context, r.Subject) == name {
				found[r.Version] = append(found[r.Version], stored)
			}
		}
	}
	return found
}
