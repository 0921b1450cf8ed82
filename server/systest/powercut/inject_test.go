package powercut

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/damage"
)

// injectRandom damages one random block of a random shard and returns a description. The broker must be stopped. It
// returns ErrNoBlock if there is nothing to damage.
//
// It avoids the last journal frames and their data. No later frame proves that they were durable, so recovery
// correctly treats damage there as a torn write and truncates silently.
func injectRandom(data string, r *rand.Rand) (string, error) {
	stores, err := filepath.Glob(filepath.Join(data, "shard-*"))
	if err != nil || len(stores) == 0 {
		return "", errors.Join(err, fmt.Errorf("shards of %s: %w", data, damage.ErrNoBlock))
	}
	store := filepath.Base(stores[r.IntN(len(stores))])
	frames, err := damage.Frames(data, store)
	if err != nil {
		return "", err
	}
	proven, open := splitProven(frames)
	for range 100 { // retry if the file does not exist yet or the block is already zero
		what, place, err := pickBlock(data, store, proven, open, r)
		if err == nil {
			how, inject := "bit flip", damage.Flip
			if r.IntN(2) == 0 {
				how, inject = "zeros", damage.Zero
			}
			if err = inject(data, place); err == nil {
				return fmt.Sprintf("%s in %s: %s", how, what, place), nil
			}
		}
		if !errors.Is(err, damage.ErrUnchanged) && !errors.Is(err, damage.ErrNoBlock) {
			return "", err
		}
	}
	return "", fmt.Errorf("%s: %w", store, damage.ErrNoBlock)
}

// splitProven separates the journal frames that recovery can prove durable from those after them. The last frame may
// be torn, so it cannot serve as proof; but the frames that it declares durable are intact, and can.
func splitProven(frames []damage.Frame) (proven, open []damage.Frame) {
	durable, bound := frames[len(frames)-1].Durable, uint64(0)
	for i := range frames {
		if frames[i].Sequence < durable {
			bound = max(bound, frames[i].Durable)
		}
	}
	n := 0
	for n < len(frames) && frames[n].Sequence < bound {
		n++
	}
	return frames[:n], frames[n:]
}

// targetFiles lists the files of a store that may be damaged, other than the journal.
var targetFiles = []struct{ what, files string }{
	{"a segment", "topics/*-*/*.log"},
	{"an index", "topics/*-*/*.index"},
	{"a checkpoint copy", "checkpoint-*"},
	{"a hard state slot", "hard-state"},
	{"an identity file slot", "topics/identity"},
}

func pickBlock(
	data, store string, proven, open []damage.Frame, r *rand.Rand,
) (what string, place damage.Location, err error) {
	n := r.IntN(len(targetFiles) + 1)
	if n == len(targetFiles) {
		if len(proven) == 0 {
			return "", damage.Location{}, damage.ErrNoBlock
		}
		f := &proven[r.IntN(len(proven))]
		if f.Body.File != "" && r.IntN(2) == 0 {
			return "the records of a journal frame", f.Body, nil
		}
		return "the header of a journal frame", f.Header, nil
	}
	files, err := filepath.Glob(filepath.Join(data, store, targetFiles[n].files))
	if err != nil {
		return "", damage.Location{}, err
	}
	files = slices.DeleteFunc(files, func(path string) bool {
		return strings.HasSuffix(path, ".log") && hasUnprovenWrites(path, open)
	})
	if len(files) == 0 {
		return "", damage.Location{}, damage.ErrNoBlock
	}
	path := files[r.IntN(len(files))]
	info, err := os.Stat(path)
	if err != nil {
		return "", damage.Location{}, err
	}
	name, err := filepath.Rel(data, path)
	if err != nil {
		return "", damage.Location{}, err
	}
	at := r.Int64N(info.Size()/damage.Block+1) * damage.Block
	return targetFiles[n].what, damage.Location{File: name, At: at, Used: 150}, nil
}

// hasUnprovenWrites reports whether one of the unproven frames refers to a direct write to the segment's partition.
func hasUnprovenWrites(segment string, open []damage.Frame) bool {
	dir := filepath.Base(filepath.Dir(segment))
	return slices.ContainsFunc(open, func(f damage.Frame) bool {
		return slices.ContainsFunc(f.Entries, func(e damage.Entry) bool {
			return e.Kind == damage.EntryDirect && dir == fmt.Sprintf("%x-%d", e.Topic, e.Partition)
		})
	})
}

// A frame counts as proven only if the proof survives a torn last frame.
func TestSplitProven(t *testing.T) {
	for _, tc := range []struct {
		name    string
		durable []uint64 // Durable of frames 10, 11, ...
		proven  int
	}{
		{"a single frame", []uint64{10}, 0},
		{"two in flight at a time", []uint64{10, 10, 11, 12, 13}, 1},
		{"many in flight", []uint64{10, 10, 10, 10}, 0},
		{"seal after the last frame", []uint64{10, 11, 12, 13}, 2},
		{"after an idle period", []uint64{10, 11, 12, 12, 12}, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var frames []damage.Frame
			for i, d := range tc.durable {
				frames = append(frames, damage.Frame{Sequence: 10 + uint64(i), Durable: d})
			}
			proven, open := splitProven(frames)
			if len(proven) != tc.proven || len(proven)+len(open) != len(frames) {
				t.Errorf("got %d proven and %d unproven frames", len(proven), len(open))
			}
			// Without the last frame and f itself, the remaining frames must still prove f.
			for _, f := range proven {
				if !slices.ContainsFunc(frames[:len(frames)-1], func(o damage.Frame) bool {
					return o.Sequence != f.Sequence && o.Durable > f.Sequence
				}) {
					t.Errorf("nothing proves frame %d", f.Sequence)
				}
			}
		})
	}
}
