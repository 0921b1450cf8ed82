package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/record"
)

// row is one harm to a copy of a directory.
type row struct {
	file  string // the heading that it stands under
	harm  string
	after string // how the broker ended: kill or stop
	do    func(data string) error
	quick bool // the ordinary test has it too
	// open says why WRONG is what must be expected today; noMemory, that no broker could do better by itself.
	open string
}

func (r *row) name() string { return fmt.Sprintf("%s, after a %s/%s", r.file, r.after, r.harm) }

// from is the directory that a row begins with.
func (p *past) from(r *row) string {
	if r.after == "stop" {
		return p.stopped
	}
	return p.killed
}

// noMemory is open for as long as a broker is alone.
const noMemory = "nothing outside of the directory remembers it"

// spot is a block that is harmed in every way there is.
type spot struct {
	file  string
	after string
	place Place
	// other is the block of a neighbour that a misdirected write would put there.
	other Place
	quick string // the harm that the ordinary test has too
	open  map[string]string
}

// rows are all rows: every harm to every spot, and what happens to whole files and folders.
func (p *past) rows(t *testing.T) []row {
	t.Helper()
	var rows []row
	for _, s := range p.spots(t) {
		from := p.from(&row{after: s.after})
		for _, h := range []struct {
			name string
			do   func(data string) error
		}{
			{"one bit inverted", func(data string) error { return Flip(data, s.place) }},
			{"the block zeroed", func(data string) error { return Zero(data, s.place) }},
			{"the block of a neighbour", func(data string) error { return Put(data, s.place, from, s.other) }},
			{"the block as it was before", func(data string) error { return Put(data, s.place, p.older, s.place) }},
		} {
			rows = append(rows, row{file: s.file, harm: h.name, after: s.after, do: h.do, quick: h.name == s.quick, open: s.open[h.name]})
		}
		bad := row{file: s.file, harm: unreadable, after: s.after, quick: unreadable == s.quick, open: s.open[unreadable]}
		p.bad[bad.name()] = s.place
		rows = append(rows, bad)
	}
	return append(rows, p.wholes(t)...)
}

func (p *past) spots(t *testing.T) []spot {
	t.Helper()
	store, other := p.store(t, p.topic, 0), p.store(t, p.topic, 1)
	bulk := p.store(t, p.bulk, 0)
	frame := func(store, topic string, partition int32, kind byte) *Frame {
		frames, _ := p.frames(t, store)
		var of []Frame
		for _, f := range frames {
			if slices.ContainsFunc(f.Entries, func(e Entry) bool {
				return e.Kind == kind && e.Partition == partition && (topic == "" || fmt.Sprintf("%x", e.Topic) == topic)
			}) {
				of = append(of, f)
			}
		}
		if len(of) == 0 {
			t.Fatalf("no frame of kind %d in %s", kind, store)
		}
		return &of[len(of)/2]
	}
	small, neighbour := frame(store, p.topic, 0, EntryAppend), frame(other, p.topic, 1, EntryAppend)
	large, home := frame(bulk, p.bulk, 0, EntryDirect), frame("home", "", 0, EntryAppend)
	frames, _ := p.frames(t, store)
	seal, before := frames[len(frames)-1], frames[len(frames)-2]
	file := func(topic string, partition int, name string) string {
		return fmt.Sprintf("%s/topics/%s-%d/%s", p.store(t, topic, partition), topic, partition, name)
	}
	block := func(file string, n int64) Place { return Place{file, n * Block, Block} }
	slot := func(store, name string, n int64) Place { return Place{store + "/" + name, n * Block, 150} }
	copies := func(store string) (newer, older Place) {
		a, b := Place{store + "/checkpoint-0", 0, 200}, Place{store + "/checkpoint-1", 0, 200}
		if generation(t, p.killed, a) < generation(t, p.killed, b) {
			a, b = b, a
		}
		return a, b
	}
	newer, older := copies(store)
	elsewhere, _ := copies(other)
	homeNewer, _ := copies("home")
	const first, last = "00000000000000000000", "00000000000000000064"
	metadata := "home/topics/00000000000000000000000000000001-0/" + first + ".log"
	return []spot{
		{"journal, the header of a frame with a record", "kill", small.Header, neighbour.Header, "the block zeroed", nil},
		{"journal, a record", "kill", small.Body, neighbour.Body, "one bit inverted", nil},
		{"journal, the header of a frame that refers to a large record", "kill", large.Header, small.Header, "", nil},
		{"journal, the last frame with a record", "kill", before.Header, small.Header, "", nil},
		{"journal, the seal behind the last record", "kill", seal.Header, small.Header, "", nil},
		{"journal, a record", "stop", small.Body, neighbour.Body, "", nil},
		{"journal of the metadata log, the header of a frame", "kill", home.Header, small.Header, "", nil},
		{"journal of the metadata log, a batch", "kill", home.Body, small.Body, "", nil},
		{"segment, sealed", "kill", block(file(p.topic, 0, first+".log"), 5), block(file(p.topic, 2, first+".log"), 5),
			"one bit inverted", nil},
		{"segment, active", "stop", block(file(p.topic, 0, last+".log"), 5), block(file(p.topic, 2, last+".log"), 5), "", nil},
		{"segment, a large record that the journal refers to", "kill", block(file(p.bulk, 0, first+".log"), 110),
			block(file(p.topic, 0, first+".log"), 5), "", nil},
		{"segment of the metadata log", "stop", block(metadata, 0), block(file(p.topic, 0, first+".log"), 0), "one bit inverted", nil},
		{"index", "kill", slot(filepath.Dir(file(p.topic, 0, first)), first+".index", 0),
			slot(filepath.Dir(file(p.topic, 2, first)), "00000000000000000016.index", 0), "", nil},
		{"index", "stop", slot(filepath.Dir(file(p.topic, 0, first)), first+".index", 0),
			slot(filepath.Dir(file(p.topic, 2, first)), "00000000000000000016.index", 0), "one bit inverted", nil},
		{"checkpoint, the newer copy", "kill", newer, elsewhere, "one bit inverted", nil},
		{"checkpoint, the newer copy, its second half", "kill", p.secondHalf(t, newer), elsewhere, unreadable, nil},
		{"checkpoint, the newer copy", "stop", newer, elsewhere, "", nil},
		{"checkpoint, the older copy", "kill", older, elsewhere, "", nil},
		{"checkpoint of the metadata log, the newer copy", "kill", homeNewer, newer, "", nil},
		{"hard state, the first slot", "kill", slot(store, "hard-state", 0), slot(other, "hard-state", 0), "one bit inverted", nil},
		{"hard state, the second slot", "kill", slot(store, "hard-state", 1), slot(other, "hard-state", 1), unreadable, nil},
		{"hard state of the metadata log, the first slot", "kill", slot("home", "hard-state", 0), slot(store, "hard-state", 0), "", nil},
		{"identity of the segments, the first slot", "kill", slot(store, "topics/identity", 0), slot(other, "topics/identity", 0), "", nil},
		{"identity of the segments, the second slot", "kill", slot(store, "topics/identity", 1), slot(other, "topics/identity", 1), "", nil},
	}
}

// store is the folder of the store that has a partition.
func (p *past) store(t *testing.T, topic string, partition int) string {
	t.Helper()
	found, err := filepath.Glob(fmt.Sprintf("%s/shard-*/topics/%s-%d", p.killed, topic, partition))
	if err != nil || len(found) != 1 {
		t.Fatalf("partition %d of %s is in %q, %v", partition, topic, found, err)
	}
	return filepath.Base(filepath.Dir(filepath.Dir(found[0])))
}

// secondHalf is where a checkpoint copy has its image again (docs/internals/formats/checkpoint.md).
func (p *past) secondHalf(t *testing.T, first Place) Place {
	t.Helper()
	info, err := os.Stat(filepath.Join(p.killed, first.File))
	if err != nil {
		t.Fatal(err)
	}
	first.At = info.Size() / 2
	return first
}

// generation is that of a checkpoint copy (docs/internals/formats/checkpoint.md).
func generation(t *testing.T, data string, p Place) uint64 {
	t.Helper()
	b, err := p.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	return binary.LittleEndian.Uint64(b[36:])
}

// wholes are harms to whole files and folders.
func (p *past) wholes(t *testing.T) []row {
	t.Helper()
	store, other := p.store(t, p.topic, 0), p.store(t, p.topic, 1)
	folder, twin := fmt.Sprintf("%s/topics/%s-0", store, p.topic), fmt.Sprintf("%s/topics/%s-2", store, p.topic)
	segment, journal := folder+"/00000000000000000000.log", store+"/journal"
	a, b := Place{store + "/checkpoint-0", 0, 200}, Place{store + "/checkpoint-1", 0, 200}
	if generation(t, p.killed, a) < generation(t, p.killed, b) {
		a, b = b, a
	}
	return []row{
		{"segment, sealed", "missing", "kill", remove(segment), false, ""},
		{"segment, sealed", "cut in half", "kill", cut(segment, 8*Block), true, ""},
		{"segment, sealed", "that of a neighbour in its place", "kill",
			copyOver(p.killed, twin+"/00000000000000000000.log", segment), false, ""},
		{"folder of a partition", "missing", "kill", remove(folder), false, ""},
		{"folder of a partition", "missing", "stop", remove(folder), false, ""},
		{"folder of a partition", "as it was before", "kill", copyOver(p.older, folder, folder), false, ""},
		{"folder of a partition", "swapped with a neighbour", "kill", swap(folder, twin), false, ""},
		{"index", "missing", "kill", remove(folder + "/00000000000000000000.index"), false, ""},
		{"journal", "one file missing", "kill", remove(journal + "/00000000"), false, ""},
		{"journal", "one file cut in half", "kill", cut(journal+"/00000000", p.middle(t, store)), true, ""},
		{"journal", "missing", "kill", remove(journal), true, ""},
		{"journal", "missing", "stop", remove(journal), false, ""},
		{"journal", "as it was before", "kill", copyOver(p.older, journal, journal), false, ""},
		{"segments", "missing", "kill", remove(store + "/topics"), false, ""},
		{"segments", "as they were before", "kill", copyOver(p.older, store+"/topics", store+"/topics"), false, ""},
		{"hard state", "missing", "kill", remove(store + "/hard-state"), false, ""},
		{"hard state", "as it was before", "kill", copyOver(p.older, store+"/hard-state", store+"/hard-state"), false, ""},
		{"hard state", "both slots zeroed", "kill", every(Zero, Place{store + "/hard-state", 0, 0}, Place{store + "/hard-state", Block, 0}), false, ""},
		{"hard state", "of a newer version", "kill", newer(store + "/hard-state"), false, ""},
		{"identity of the segments", "both slots zeroed", "kill",
			every(Zero, Place{store + "/topics/identity", 0, 0}, Place{store + "/topics/identity", Block, 0}), false, ""},
		{"checkpoint", "both copies missing", "kill", remove(store+"/checkpoint-0", store+"/checkpoint-1"), false, ""},
		{"checkpoint", "both halves of the newer copy with a bit inverted", "kill", every(Flip, a, p.secondHalf(t, a)), false, ""},
		{"checkpoint", "both halves of both copies with a bit inverted", "kill",
			every(Flip, a, p.secondHalf(t, a), b, p.secondHalf(t, b)), false, ""},
		{"checkpoint", "both copies missing", "stop", remove(store+"/checkpoint-0", store+"/checkpoint-1"), false, ""},
		{"a shard", "missing", "kill", remove(store), false, ""},
		{"a shard", "as it was before", "kill", copyOver(p.older, store, store), true, ""},
		{"a shard", "swapped with another", "kill", swap(store, other), true, ""},
		{"a shard", "swapped with another", "stop", swap(store, other), false, ""},
		{"metadata log", "missing", "kill", remove("home"), false, ""},
		{"metadata log", "as it was before", "kill", copyOver(p.older, "home", "home"), true, ""},
		{"the data directory", "as it was before", "kill", copyOver(p.older, "", ""), false, noMemory},
	}
}

// middle is where the frame in the middle of a journal begins.
func (p *past) middle(t *testing.T, store string) int64 {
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

func cut(name string, size int64) func(string) error {
	return func(data string) error { return os.Truncate(filepath.Join(data, name), size) }
}

// copyOver puts a file or a folder of another directory into the place of one.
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

func every(harm func(string, Place) error, places ...Place) func(string) error {
	return func(data string) (err error) {
		for _, p := range places {
			err = errors.Join(err, harm(data, p))
		}
		return err
	}
}

// newer raises the version of the envelope at the front of a file, and seals it again (docs/internals/formats/README.md).
func newer(name string) func(string) error {
	return func(data string) error {
		path := filepath.Join(data, name)
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		le := binary.LittleEndian
		size := 24 + le.Uint64(content[8:])
		le.PutUint32(content[4:], le.Uint32(content[4:])+1)
		le.PutUint32(content[16:], 0)
		le.PutUint32(content[16:], record.Checksum(content[:size]))
		return os.WriteFile(path, content, 0o600)
	}
}
