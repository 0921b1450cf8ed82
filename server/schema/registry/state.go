package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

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

// state is the result of applying the log below an offset. It is immutable once the store has published it.
type state struct {
	topic      event.UUID
	truncation event.Truncation // of the topic's last failback, which may have replaced records below next
	next       int64
	ownWrite   string               // the last successful write of this process
	lastIDs    table[string, int32] // by context
	schemas    table[entry, *storedSchema]
	subjects   table[string, subject] // by full name
	live       table[entry, location]
	garbage    map[string]int64 // offsets by key, of the records that need a tombstone

	byTerm  table[termKey, *storedSchema]
	byUse   table[useKey, use]
	bytes   int64
	bytesBy map[string]int64 // by the digest of the last writer
}

func newState() *state {
	return &state{
		lastIDs: newTable[string, int32](strings.Compare), schemas: newTable[entry, *storedSchema](compareEntries),
		subjects: newTable[string, subject](strings.Compare), live: newTable[entry, location](compareEntries),
		byTerm: newTable[termKey, *storedSchema](termKey.compare), byUse: newTable[useKey, use](useKey.compare),
		garbage: map[string]int64{}, bytesBy: map[string]int64{},
	}
}

func (s *state) clone() *state {
	c := *s
	c.lastIDs, c.schemas, c.subjects = s.lastIDs.clone(), s.schemas.clone(), s.subjects.clone()
	c.live, c.byTerm, c.byUse = s.live.clone(), s.byTerm.clone(), s.byUse.clone()
	c.garbage, c.bytesBy = maps.Clone(s.garbage), maps.Clone(s.bytesBy)
	return &c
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
	old, exists := s.live.lookup(k.entry)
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
		at := location{string(key), writerOf(k.Write), offset, int64(len(key) + len(value))}
		s.live.set(k.entry, at)
		s.charge(old.writer, -old.size)
		s.charge(at.writer, at.size)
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
		s.lastIDs.set(e.Context, id)
		return err
	case kindSchema:
		stored, err := parseSchema(e, value)
		s.setSchema(e, stored)
		return err
	case kindSubject:
		var sub subject
		err := json.Unmarshal(value, &sub)
		s.indexUses(e.Subject, sub.Versions)
		s.subjects.set(e.Subject, sub)
		return err
	}
	return fmt.Errorf("unknown kind %q", e.Kind)
}

func (s *state) remove(e entry) {
	old := s.live.get(e)
	s.charge(old.writer, -old.size)
	s.live.delete(e)
	switch e.Kind {
	case kindLastID:
		s.lastIDs.delete(e.Context)
	case kindSchema:
		s.setSchema(e, nil)
	case kindSubject:
		s.indexUses(e.Subject, nil)
		s.subjects.delete(e.Subject)
	}
}

func (s *state) charge(writer string, size int64) {
	s.bytes += size
	s.bytesBy[writer] += size
	if s.bytesBy[writer] == 0 {
		delete(s.bytesBy, writer)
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
	return s.schemas.get(schemaEntry(schema.ContextOf(subject), v.ID))
}

// versions returns a copy of a subject's versions, with or without the softly deleted ones.
func (s *state) versions(name string, deleted bool) ([]version, error) {
	all := slices.DeleteFunc(slices.Clone(s.subjects.get(name).Versions), func(v version) bool {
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
