package disk

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// history is a naive model of a sector, size or directory: all its states, and the index of the oldest one that a
// power loss may revert to. It shares no logic with Disk.
type history struct {
	states []string
	floor  int
}

func (h *history) now() string { return h.states[len(h.states)-1] }
func (h *history) to(s string) { h.states = append(h.states, s) }

// synced records the completion of a sync that was submitted when there were mark states.
func (h *history) synced(mark int) { h.floor = max(h.floor, mark-1) }

func (h *history) allows(s string) bool { return slices.Contains(h.states[h.floor:], s) }

const modelBlocks = 3

// model describes a directory with one file of up to three blocks, and a second file that is only created and
// removed.
type model struct {
	blocks [modelBlocks]history
	size   history
	dir    history // the names of the files that exist
}

func newModel() *model {
	m := &model{size: history{states: []string{"0"}}, dir: history{states: []string{"a"}}}
	for i := range m.blocks {
		m.blocks[i].states = []string{"."}
	}
	return m
}

func (m *model) marks() (out [modelBlocks + 2]int) {
	for i := range m.blocks {
		out[i] = len(m.blocks[i].states)
	}
	out[modelBlocks], out[modelBlocks+1] = len(m.size.states), len(m.dir.states)
	return out
}

// A power loss leaves only states that the naive model allows, and preserves what IsDurable reports as durable.
func TestPowerLoss_LeavesOnlyAllowedStates(t *testing.T) {
	other := segment
	other.Base = 43
	rapid.Check(t, func(t *rapid.T) {
		r := newHarness(t)
		r.create(segment)
		r.syncFs()
		m := newModel()
		fill := byte('a')
		for range rapid.IntRange(1, 12).Draw(t, "ops") {
			at := rapid.IntRange(0, modelBlocks-1).Draw(t, "block")
			switch rapid.SampledFrom([]string{"write", "write", "durable", "cut", "sync", "late-sync", "other", "dir",
				"fs", "kill"}).Draw(t, "op") {
			case "write", "durable":
				durable := rapid.Bool().Draw(t, "durable")
				r.write(segment, int64(at)*event.BlockSize, fill, durable)
				m.write(at, fill)
				if durable {
					m.blocks[at].synced(len(m.blocks[at].states))
					m.raiseMinSize(at + 1)
				}
				fill++
			case "cut":
				r.truncate(segment, int64(at)*event.BlockSize)
				for i := at; i < modelBlocks; i++ {
					if m.blocks[i].now() != "." {
						m.blocks[i].to(".")
					}
				}
				m.size.to(fmt.Sprint(at))
			case "sync":
				r.syncFile(segment)
				m.syncFile(m.marks())
			case "late-sync":
				marks := m.marks()
				r.buf.SyncFile(r.io(), segment)
				io := r.submit()
				r.write(segment, int64(at)*event.BlockSize, fill, false)
				m.write(at, fill)
				fill++
				r.complete(io)
				m.syncFile(marks)
			case "other":
				if m.dir.now() == "a" {
					r.create(other)
					m.dir.to("ab")
				} else {
					r.remove(other)
					m.dir.to("a")
				}
			case "dir":
				r.syncDir(segment.Dir())
				m.dir.synced(len(m.dir.states))
			case "fs":
				r.syncFs()
				m.syncFile(m.marks())
				m.dir.synced(len(m.dir.states))
			case "kill":
				r.Kill(Crash{})
			}
		}
		durable := r.IsDurable(segment, 0, event.BlockSize)
		before := renderBlocks(r.Disk, segment)
		first := rapid.Uint64().Draw(t, "seed")
		for seed := first; seed != first+8; seed++ {
			d := r.Clone()
			d.LosePower(Crash{Seed: seed, Data: Keep(seed % 3), Meta: Keep(seed / 2 % 3)})
			m.check(t, d, other)
			if after := renderBlocks(d, segment); durable && (after == "" || after[0] != before[0]) {
				t.Fatalf("durable block changed: %q before power loss, %q after", before, after)
			}
		}
		if image, _ := r.DurableImage(segment); len(image) > 0 {
			d := r.Clone()
			d.LosePower(Crash{})
			if left, _ := d.Image(segment); !slices.Equal(image, left) {
				t.Fatal("DurableImage differs from the contents after a power loss with KeepNone")
			}
		}
	})
}

func (m *model) write(at int, fill byte) {
	m.blocks[at].to(string(fill))
	var size int
	fmt.Sscan(m.size.now(), &size)
	if size < at+1 {
		m.size.to(fmt.Sprint(at + 1))
	}
}

// raiseMinSize raises every recorded size to at least n blocks, as a durable write does.
func (m *model) raiseMinSize(n int) {
	for i, s := range m.size.states {
		var size int
		fmt.Sscan(s, &size)
		m.size.states[i] = fmt.Sprint(max(size, n))
	}
}

func (m *model) syncFile(marks [modelBlocks + 2]int) {
	for i := range m.blocks {
		m.blocks[i].synced(marks[i])
	}
	m.size.synced(marks[modelBlocks])
}

// grewThrough reports whether size is within an unsynced extension, which may survive in part.
func (m *model) grewThrough(size string) bool {
	open := m.size.states[m.size.floor:]
	for i := 1; i < len(open); i++ {
		if open[i-1] < size && size < open[i] { // one digit each
			return true
		}
	}
	return false
}

func (m *model) check(t *rapid.T, d *Disk, other event.File) {
	image, ok := d.Image(segment)
	if !ok {
		t.Fatal("a synced file is gone")
	}
	if size := fmt.Sprint(len(image) / event.BlockSize); !m.size.allows(size) && !m.grewThrough(size) {
		t.Fatalf("size %s, allowed %v", size, m.size.states[m.size.floor:])
	}
	for s := 0; s < len(image); s += event.SectorSize {
		c := string(image[s])
		if image[s] == 0 {
			c = "."
		}
		if h := m.blocks[s/event.BlockSize]; !h.allows(c) {
			t.Fatalf("sector %d holds %q, allowed %q", s/event.SectorSize, c, h.states[h.floor:])
		}
	}
	names := "a"
	if _, ok := d.Size(other); ok {
		names = "ab"
	}
	if !m.dir.allows(names) {
		t.Fatalf("directory contains %s, want one of %v", names, m.dir.states[m.dir.floor:])
	}
}

// Across many seeds, a power loss reaches every allowed outcome for two blocks with two unsynced versions each and
// one unsynced removal.
func TestPowerLoss_ReachesEveryAllowedState(t *testing.T) {
	seen := map[string]bool{}
	r := newHarnessWithFile(t, segment, 'a', 'b')
	other := segment
	other.Base = 43
	r.create(other)
	r.syncDir(segment.Dir())
	for _, fill := range []byte{'x', 'y'} {
		r.write(segment, 0, fill, false)
		r.write(segment, event.BlockSize, fill, false)
	}
	r.remove(other)
	for seed := range uint64(2000) {
		d := r.Clone()
		d.LosePower(Crash{Seed: seed, Data: KeepSome, Meta: KeepSome})
		if s := renderBlocks(d, segment); s[0] != '?' && s[1] != '?' {
			_, ok := d.Size(other)
			seen[fmt.Sprint(s, ok)] = true
		}
	}
	if len(seen) != 3*3*2 {
		t.Fatalf("%d of 18 states: %v", len(seen), seen)
	}
}
