package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// row is one test case: damage applied to a copy of a data directory.
type row struct {
	file   string // section heading in the generated page
	damage string
	after  string // how the broker ended: kill or stop
	do     func(data string) error
	quick  bool // also runs without -update
	// knownIssue explains why the verdict WRONG is expected for now, or is needsReplica.
	knownIssue string
}

func (r *row) name() string { return fmt.Sprintf("%s, after a %s/%s", r.file, r.after, r.damage) }

// sourceDir returns the directory that r copies.
func (p *fixture) sourceDir(r *row) string {
	if r.after == "stop" {
		return p.stopped
	}
	return p.killed
}

// needsReplica marks damage that a single broker cannot detect.
const needsReplica = "no state outside the data directory records the loss"

// target is a block to which every kind of block damage is applied.
type target struct {
	file  string
	after string
	place Location
	// other is the source block of a misdirected write.
	other      Location
	quick      string // the damage that also runs without -update
	knownIssue map[string]string
}

// rows returns every kind of damage for every target, followed by fileRows.
func (p *fixture) rows(t *testing.T) []row {
	t.Helper()
	var rows []row
	for _, s := range p.targets(t) {
		from := p.sourceDir(&row{after: s.after})
		for _, h := range []struct {
			name string
			do   func(data string) error
		}{
			{"bit flip", func(data string) error { return Flip(data, s.place) }},
			{"zeroed block", func(data string) error { return Zero(data, s.place) }},
			{"misdirected write", func(data string) error { return Overwrite(data, s.place, from, s.other) }},
			{"lost write", func(data string) error { return Overwrite(data, s.place, p.older, s.place) }},
		} {
			rows = append(rows, row{
				file: s.file, damage: h.name, after: s.after, do: h.do, quick: h.name == s.quick,
				knownIssue: s.knownIssue[h.name],
			})
		}
		bad := row{
			file: s.file, damage: unreadable, after: s.after, quick: unreadable == s.quick,
			knownIssue: s.knownIssue[unreadable],
		}
		p.bad[bad.name()] = s.place
		rows = append(rows, bad)
	}
	return append(rows, p.fileRows(t)...)
}

func (p *fixture) targets(t *testing.T) []target {
	t.Helper()
	store, other := p.store(t, p.smallTopic, 0), p.store(t, p.smallTopic, 1)
	bulk := p.store(t, p.largeTopic, 0)
	frame := func(store, topic string, partition int32, kind byte) *Frame {
		frames, _ := p.frames(t, store)
		var of []Frame
		for _, f := range frames {
			if slices.ContainsFunc(f.Entries, func(e Entry) bool {
				return e.Kind == kind && e.Partition == partition &&
					(topic == "" || fmt.Sprintf("%x", e.Topic) == topic)
			}) {
				of = append(of, f)
			}
		}
		if len(of) == 0 {
			t.Fatalf("no frame of kind %d in %s", kind, store)
		}
		return &of[len(of)/2]
	}
	small, neighbour := frame(store, p.smallTopic, 0, EntryAppend), frame(other, p.smallTopic, 1, EntryAppend)
	large, meta := frame(bulk, p.largeTopic, 0, EntryDirect), frame("home", "", 0, EntryAppend)
	frames, _ := p.frames(t, store)
	seal, before := frames[len(frames)-1], frames[len(frames)-2]
	file := func(topic string, partition int, name string) string {
		return fmt.Sprintf("%s/topics/%s-%d/%s", p.store(t, topic, partition), topic, partition, name)
	}
	block := func(file string, n int64) Location { return Location{file, n * Block, Block} }
	slot := func(store, name string, n int64) Location { return Location{store + "/" + name, n * Block, 150} }
	copies := func(store string) (newer, older Location) {
		a, b := Location{store + "/checkpoint-0", 0, 200}, Location{store + "/checkpoint-1", 0, 200}
		if generation(t, p.killed, a) < generation(t, p.killed, b) {
			a, b = b, a
		}
		return a, b
	}
	newer, older := copies(store)
	elsewhere, _ := copies(other)
	metaNewer, _ := copies("home")
	const first, last = "00000000000000000000", "00000000000000000064"
	metadata := "home/topics/00000000000000000000000000000001-0/" + first + ".log"
	return []target{
		{"journal, the header of a frame with a record", "kill", small.Header, neighbour.Header, "zeroed block", nil},
		{"journal, a record", "kill", small.Body, neighbour.Body, "bit flip", nil},
		{"journal, the header of a frame that refers to a large record", "kill", large.Header, small.Header, "", nil},
		{"journal, the last frame with a record", "kill", before.Header, small.Header, "", nil},
		{"journal, the seal after the last record", "kill", seal.Header, small.Header, "", nil},
		{"journal, a record", "stop", small.Body, neighbour.Body, "", nil},
		{"journal of the metadata log, the header of a frame", "kill", meta.Header, small.Header, "", nil},
		{"journal of the metadata log, a batch", "kill", meta.Body, small.Body, "", nil},
		{"segment, sealed", "kill", block(file(p.smallTopic, 0, first+".log"), 5),
			block(file(p.smallTopic, 2, first+".log"), 5),
			"bit flip", nil},
		{"segment, active", "stop", block(file(p.smallTopic, 0, last+".log"), 5),
			block(file(p.smallTopic, 2, last+".log"), 5), "", nil},
		{"segment, a large record that the journal refers to", "kill", block(file(p.largeTopic, 0, first+".log"), 110),
			block(file(p.smallTopic, 0, first+".log"), 5), "", nil},
		{"segment of the metadata log", "stop", block(metadata, 0), block(file(p.smallTopic, 0, first+".log"), 0),
			"bit flip", nil},
		{"index", "kill", slot(filepath.Dir(file(p.smallTopic, 0, first)), first+".index", 0),
			slot(filepath.Dir(file(p.smallTopic, 2, first)), "00000000000000000016.index", 0), "", nil},
		{"index", "stop", slot(filepath.Dir(file(p.smallTopic, 0, first)), first+".index", 0),
			slot(filepath.Dir(file(p.smallTopic, 2, first)), "00000000000000000016.index", 0), "bit flip", nil},
		{"checkpoint, the newer copy", "kill", newer, elsewhere, "bit flip", nil},
		{"checkpoint, the newer copy, its second half", "kill", p.secondHalf(t, newer), elsewhere, unreadable, nil},
		{"checkpoint, the newer copy", "stop", newer, elsewhere, "", nil},
		{"checkpoint, the older copy", "kill", older, elsewhere, "", nil},
		{"checkpoint of the metadata log, the newer copy", "kill", metaNewer, newer, "", nil},
		{"hard state, the first slot", "kill", slot(store, "hard-state", 0), slot(other, "hard-state", 0), "bit flip",
			nil},
		{"hard state, the second slot", "kill", slot(store, "hard-state", 1), slot(other, "hard-state", 1), unreadable,
			nil},
		{"hard state of the metadata log, the first slot", "kill", slot("home", "hard-state", 0),
			slot(store, "hard-state", 0), "", nil},
		{"identity file, the first slot", "kill", slot(store, "topics/identity", 0), slot(other, "topics/identity", 0),
			"", nil},
		{"identity file, the second slot", "kill", slot(store, "topics/identity", 1), slot(other, "topics/identity", 1),
			"", nil},
	}
}

// store returns the name of the shard directory that contains a partition.
func (p *fixture) store(t *testing.T, topic string, partition int) string {
	t.Helper()
	found, err := filepath.Glob(fmt.Sprintf("%s/shard-*/topics/%s-%d", p.killed, topic, partition))
	if err != nil || len(found) != 1 {
		t.Fatalf("partition %d of %s is in %q, %v", partition, topic, found, err)
	}
	return filepath.Base(filepath.Dir(filepath.Dir(found[0])))
}

// secondHalf returns the location of the mirror image in a checkpoint file (docs/internals/formats/checkpoint.md).
func (p *fixture) secondHalf(t *testing.T, first Location) Location {
	t.Helper()
	info, err := os.Stat(filepath.Join(p.killed, first.File))
	if err != nil {
		t.Fatal(err)
	}
	first.At = info.Size() / 2
	return first
}

// generation returns the generation of a checkpoint file (docs/internals/formats/checkpoint.md).
func generation(t *testing.T, data string, p Location) uint64 {
	t.Helper()
	b, err := p.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	return binary.LittleEndian.Uint64(b[36:])
}

// fileRows returns the rows that damage whole files and directories.
func (p *fixture) fileRows(t *testing.T) []row {
	t.Helper()
	store, other := p.store(t, p.smallTopic, 0), p.store(t, p.smallTopic, 1)
	dir, twin := fmt.Sprintf("%s/topics/%s-0", store, p.smallTopic), fmt.Sprintf("%s/topics/%s-2", store, p.smallTopic)
	segment, journal := dir+"/00000000000000000000.log", store+"/journal"
	a, b := Location{store + "/checkpoint-0", 0, 200}, Location{store + "/checkpoint-1", 0, 200}
	if generation(t, p.killed, a) < generation(t, p.killed, b) {
		a, b = b, a
	}
	return []row{
		{"segment, sealed", "missing", "kill", remove(segment), false, ""},
		{"segment, sealed", "truncated to half", "kill", truncate(segment, 8*Block), true, ""},
		{"segment, sealed", "replaced by another partition's", "kill",
			copyOver(p.killed, twin+"/00000000000000000000.log", segment), false, ""},
		{"partition directory", "missing", "kill", remove(dir), false, ""},
		{"partition directory", "missing", "stop", remove(dir), false, ""},
		{"partition directory", "stale copy", "kill", copyOver(p.older, dir, dir), false, ""},
		{"partition directory", "swapped with another", "kill", swap(dir, twin), false, ""},
		{"index", "missing", "kill", remove(dir + "/00000000000000000000.index"), false, ""},
		{"journal", "one file missing", "kill", remove(journal + "/00000000"), false, ""},
		{"journal", "one file truncated to half", "kill", truncate(journal+"/00000000", p.middle(t, store)), true, ""},
		{"journal", "missing", "kill", remove(journal), true, ""},
		{"journal", "missing", "stop", remove(journal), false, ""},
		{"journal", "stale copy", "kill", copyOver(p.older, journal, journal), false, ""},
		{"segments", "missing", "kill", remove(store + "/topics"), false, ""},
		{"segments", "stale copy", "kill", copyOver(p.older, store+"/topics", store+"/topics"), false, ""},
		{"hard state", "missing", "kill", remove(store + "/hard-state"), false, ""},
		{"hard state", "stale copy", "kill", copyOver(p.older, store+"/hard-state", store+"/hard-state"), false, ""},
		{"hard state", "both slots zeroed", "kill", damageAll(Zero, Location{store + "/hard-state", 0, 0},
			Location{store + "/hard-state", Block, 0}), false, ""},
		{"hard state", "newer format version", "kill", bumpVersion(store + "/hard-state"), false, ""},
		{"identity file", "both slots zeroed", "kill",
			damageAll(Zero, Location{store + "/topics/identity", 0, 0}, Location{store + "/topics/identity", Block, 0}),
			false, ""},
		{"checkpoint", "both copies missing", "kill", remove(store+"/checkpoint-0", store+"/checkpoint-1"), false, ""},
		{"checkpoint", "bit flip in both halves of the newer copy", "kill", damageAll(Flip, a, p.secondHalf(t, a)),
			false, ""},
		{"checkpoint", "bit flip in both halves of both copies", "kill",
			damageAll(Flip, a, p.secondHalf(t, a), b, p.secondHalf(t, b)), false, ""},
		{"checkpoint", "both copies missing", "stop", remove(store+"/checkpoint-0", store+"/checkpoint-1"), false, ""},
		{"a shard", "missing", "kill", remove(store), false, ""},
		{"a shard", "stale copy", "kill", copyOver(p.older, store, store), true, ""},
		{"a shard", "swapped with another", "kill", swap(store, other), true, ""},
		{"a shard", "swapped with another", "stop", swap(store, other), false, ""},
		{"metadata log", "missing", "kill", remove("home"), false, ""},
		{"metadata log", "stale copy", "kill", copyOver(p.older, "home", "home"), true, ""},
		{"the data directory", "stale copy", "kill", copyOver(p.older, "", ""), false, needsReplica},
	}
}

// middle returns the byte offset of the middle frame of a store's journal.
func (p *fixture) middle(t *testing.T, store string) int64 {
	t.Helper()
	frames, _ := p.frames(t, store)
	return frames[len(frames)/2].Header.At
}

func remove(names ...string) func(string) error {
	return func(data string) error {
		for _, name := range names {
			if _, err := os.Stat(filepath.Join(data, name)); err != nil {
				return err
			}
			if err := os.RemoveAll(filepath.Join(data, name)); err != nil {
				return err
			}
		}
		return nil
	}
}

func truncate(name string, size int64) func(string) error {
	return func(data string) error { return os.Truncate(filepath.Join(data, name), size) }
}

// copyOver replaces name with the file or directory source from another data directory.
func copyOver(from, source, name string) func(string) error {
	return func(data string) error {
		target := filepath.Join(data, name)
		return errors.Join(os.RemoveAll(target), Copy(filepath.Join(from, source), target))
	}
}

func swap(a, b string) func(string) error {
	return func(data string) error {
		a, b, aside := filepath.Join(data, a), filepath.Join(data, b), filepath.Join(data, "aside")
		return errors.Join(os.Rename(a, aside), os.Rename(b, a), os.Rename(aside, b))
	}
}

func damageAll(inject func(string, Location) error, places ...Location) func(string) error {
	return func(data string) (err error) {
		for _, p := range places {
			err = errors.Join(err, inject(data, p))
		}
		return err
	}
}

// bumpVersion increments the format version in a file's envelope.
func bumpVersion(name string) func(string) error {
	return func(data string) error {
		path := filepath.Join(data, name)
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		process.SetFormatVersion(content, store.FormatVersion+1)
		return os.WriteFile(path, content, 0o600)
	}
}
