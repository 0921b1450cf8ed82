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

// Draw does one harm to one block of a shard that nobody uses, all drawn, and says what it was. ErrNoBlock: there was nothing to harm.
//
// It leaves alone what only the last frames of a journal speak of. No durable frame behind them proves that they were durable, so harm to
// them looks like a write that a power cut tore, and is cut off without a word, by right.
func Draw(data string, r *rand.Rand) (string, error) {
	stores, err := filepath.Glob(filepath.Join(data, "shard-*"))
	if err != nil || len(stores) == 0 {
		return "", errors.Join(err, fmt.Errorf("shards of %s: %w", data, ErrNoBlock))
	}
	store := filepath.Base(stores[r.IntN(len(stores))])
	frames, err := Frames(data, store)
	if err != nil {
		return "", err
	}
	proven, open := split(frames)
	for range 100 { // a file may not be there yet, and a block may hold nothing but zeros
		what, place, err := draw(data, store, proven, open, r)
		if err == nil {
			how, harm := "one bit inverted", Flip
			if r.IntN(2) == 0 {
				how, harm = "zeros", Zero
			}
			if err = harm(data, place); err == nil {
				return fmt.Sprintf("%s in %s: %s", how, what, place), nil
			}
		}
		if !errors.Is(err, ErrNoHarm) && !errors.Is(err, ErrNoBlock) {
			return "", err
		}
	}
	return "", fmt.Errorf("%s: %w", store, ErrNoBlock)
}

// split divides the frames that a power cut left into those that a recovery is sure to know as durable, and those behind. The last frame may
// be torn, and prove nothing then; but what it says of those before it is true, and they are whole.
func split(frames []Frame) (proven, open []Frame) {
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

// drawn are the files of a store that may be harmed, beside its journal.
var drawn = []struct{ what, files string }{
	{"a segment", "topics/*-*/*.log"},
	{"an index", "topics/*-*/*.index"},
	{"a checkpoint copy", "checkpoint-*"},
	{"a slot of the hard state", "hard-state"},
	{"a slot of the identity", "topics/identity"},
}

func draw(data, store string, proven, open []Frame, r *rand.Rand) (what string, place Place, err error) {
	n := r.IntN(len(drawn) + 1)
	if n == len(drawn) {
		if len(proven) == 0 {
			return "", Place{}, ErrNoBlock
		}
		f := &proven[r.IntN(len(proven))]
		if f.Body.File != "" && r.IntN(2) == 0 {
			return "the records of a journal frame", f.Body, nil
		}
		return "the header of a journal frame", f.Header, nil
	}
	files, err := filepath.Glob(filepath.Join(data, store, drawn[n].files))
	if err != nil {
		return "", Place{}, err
	}
	files = slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, ".log") && awaited(path, open) })
	if len(files) == 0 {
		return "", Place{}, ErrNoBlock
	}
	path := files[r.IntN(len(files))]
	info, err := os.Stat(path)
	if err != nil {
		return "", Place{}, err
	}
	name, err := filepath.Rel(data, path)
	if err != nil {
		return "", Place{}, err
	}
	return drawn[n].what, Place{File: name, At: r.Int64N(info.Size()/Block+1) * Block, Used: 150}, nil
}

// awaited reports whether one of the frames has records in the partition of a segment: they are as little proven as the frame.
func awaited(segment string, open []Frame) bool {
	folder := filepath.Base(filepath.Dir(segment))
	return slices.ContainsFunc(open, func(f Frame) bool {
		return slices.ContainsFunc(f.Entries, func(e Entry) bool {
			return e.Kind == EntryDirect && folder == fmt.Sprintf("%x-%d", e.Topic, e.Partition)
		})
	})
}
