package damage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// InjectRandom damages one random block of a random shard and returns a description. The broker must be stopped. It
// returns ErrNoBlock if there is nothing to damage.
//
// It avoids the last journal frames and their data. No later frame proves that they were durable, so recovery
// correctly treats damage there as a torn write and truncates silently.
func InjectRandom(data string, r *rand.Rand) (string, error) {
	stores, err := filepath.Glob(filepath.Join(data, "shard-*"))
	if err != nil || len(stores) == 0 {
		return "", errors.Join(err, fmt.Errorf("shards of %s: %w", data, ErrNoBlock))
	}
	store := filepath.Base(stores[r.IntN(len(stores))])
	frames, err := Frames(data, store)
	if err != nil {
		return "", err
	}
	proven, open := splitProven(frames)
	for range 100 { // retry if the file does not exist yet or the block is already zero
		what, place, err := pickBlock(data, store, proven, open, r)
		if err == nil {
			how, inject := "bit flip", Flip
			if r.IntN(2) == 0 {
				how, inject = "zeros", Zero
			}
			if err = inject(data, place); err == nil {
				return fmt.Sprintf("%s in %s: %s", how, what, place), nil
			}
		}
		if !errors.Is(err, ErrUnchanged) && !errors.Is(err, ErrNoBlock) {
			return "", err
		}
	}
	return "", fmt.Errorf("%s: %w", store, ErrNoBlock)
}

// splitProven separates the journal frames that recovery can prove durable from those after them. The last frame may
// be torn, so it cannot serve as proof; but the frames that it declares durable are intact, and can.
func splitProven(frames []Frame) (proven, open []Frame) {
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

func pickBlock(data, store string, proven, open []Frame, r *rand.Rand) (what string, place Location, err error) {
	n := r.IntN(len(targetFiles) + 1)
	if n == len(targetFiles) {
		if len(proven) == 0 {
			return "", Location{}, ErrNoBlock
		}
		f := &proven[r.IntN(len(proven))]
		if f.Body.File != "" && r.IntN(2) == 0 {
			return "the records of a journal frame", f.Body, nil
		}
		return "the header of a journal frame", f.Header, nil
	}
	files, err := filepath.Glob(filepath.Join(data, store, targetFiles[n].files))
	if err != nil {
		return "", Location{}, err
	}
	files = slices.DeleteFunc(files, func(path string) bool {
		return strings.HasSuffix(path, ".log") && hasUnprovenWrites(path, open)
	})
	if len(files) == 0 {
		return "", Location{}, ErrNoBlock
	}
	path := files[r.IntN(len(files))]
	info, err := os.Stat(path)
	if err != nil {
		return "", Location{}, err
	}
	name, err := filepath.Rel(data, path)
	if err != nil {
		return "", Location{}, err
	}
	return targetFiles[n].what, Location{File: name, At: r.Int64N(info.Size()/Block+1) * Block, Used: 150}, nil
}

// hasUnprovenWrites reports whether one of the unproven frames refers to a direct write to the segment's partition.
func hasUnprovenWrites(segment string, open []Frame) bool {
	dir := filepath.Base(filepath.Dir(segment))
	return slices.ContainsFunc(open, func(f Frame) bool {
		return slices.ContainsFunc(f.Entries, func(e Entry) bool {
			return e.Kind == EntryDirect && dir == fmt.Sprintf("%x-%d", e.Topic, e.Partition)
		})
	})
}
