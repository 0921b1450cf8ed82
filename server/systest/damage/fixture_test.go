package damage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// timeout limits every wait. It is generous, to allow for slow machines.
const timeout = 2 * time.Minute

// The workload. A small record is a batch of exactly one block, and 16 fill a segment. So a damaged block is one
// record, and all partitions have the same layout. A large record is written directly to its segment.
const (
	partitions = 4
	smallSize  = 4026 // bytes; the batch adds 70
	largeSize  = 100_000
	segment    = 16 * Block
	largeEach  = 3
)

// smallEach is the number of small records per partition in each incarnation. The second is short, so that no
// checkpoint happens before the kill.
var smallEach = [2]int{68, 9}

// fixture holds three copies of a data directory and the producers' ledgers. All copies except older contain every
// acknowledged record.
type fixture struct {
	small, large *ledger.Ledger

	older      string // after the first kill
	killed     string // after the second kill: the first run's records are in segments, the second's in the journal
	stopped    string // after a restart and a clean stop: all records are in segments
	config     string
	smallTopic string // topic ID, as in directory names
	largeTopic string // likewise

	bad map[string]Location // the unreadable block, by row name
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir := t.TempDir()
	p := &fixture{older: filepath.Join(dir, "older"), killed: filepath.Join(dir, "killed"),
		stopped: filepath.Join(dir, "stopped"),
		config:  filepath.Join(dir, "server.properties"), bad: map[string]Location{}}
	if err := os.WriteFile(p.config, []byte("journal.bytes=67108864\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 10 { // on a slow machine, a checkpoint may happen before the kill
		err := p.generate(t, filepath.Join(t.TempDir(), "data"))
		if err == nil {
			return p
		}
		t.Log(err)
		for _, data := range []string{p.older, p.killed, p.stopped} {
			if err := os.RemoveAll(data); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Fatal("could not generate a suitable data directory in 10 attempts")
	return nil
}

// broker returns an unstarted broker on data.
func (p *fixture) broker(t *testing.T, data string) *process.Broker {
	t.Helper()
	return process.New(t, highwater, data, "--shards", "2", "--config", p.config)
}

// generate runs a broker three times and copies its directory after each run. It returns an error if the copies do
// not have the layout that the rows need.
func (p *fixture) generate(t *testing.T, data string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	b := p.broker(t, data)
	b.Start(t)
	size := fmt.Sprint(segment)
	p.small = newLedger(ctx, t, ledger.Config{Address: b.Address, Topic: "small", Partitions: partitions, Clients: 1,
		Window: 1, Size: smallSize,
		Settings: map[string]*string{"segment.bytes": &size}})
	p.large = newLedger(ctx, t, ledger.Config{
		Address: b.Address, Topic: "large", Partitions: 1, Clients: 1, Window: 1, Size: largeSize,
	})
	for incarnation, data := range []string{p.older, p.killed} {
		if err := errors.Join(p.small.Send(ctx, smallEach[incarnation], 0, 1, 2, 3),
			p.large.Send(ctx, largeEach, 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // wait for the seal frame; check verifies that it was written
		b.Kill(t)
		if err := Copy(b.Data, data); err != nil {
			t.Fatal(err)
		}
		b.Start(t)
	}
	b.Stop(t)
	if err := Copy(b.Data, p.stopped); err != nil {
		t.Fatal(err)
	}
	return p.check(t)
}

func newLedger(ctx context.Context, t *testing.T, c ledger.Config) *ledger.Ledger {
	t.Helper()
	l, err := ledger.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	if err := l.CreateTopic(ctx); err != nil {
		t.Fatal(err)
	}
	return l
}

// check finds the topic IDs, and verifies that the killed broker's journals are sealed and that no checkpoint covers
// the second run.
func (p *fixture) check(t *testing.T) error {
	t.Helper()
	dirs, err := filepath.Glob(p.killed + "/shard-*/topics/*-*")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		if topic, found := strings.CutSuffix(filepath.Base(dir), fmt.Sprintf("-%d", partitions-1)); found {
			p.smallTopic = topic
		}
	}
	for _, dir := range dirs {
		if topic, _, _ := strings.Cut(filepath.Base(dir), "-"); topic != p.smallTopic {
			p.largeTopic = topic
		}
	}
	for _, store := range []string{"shard-0", "shard-1"} {
		frames, covered := p.frames(t, store)
		first := slices.IndexFunc(frames, func(f Frame) bool { return f.Has(EntryAppend) || f.Has(EntryDirect) })
		last := frames[len(frames)-1]
		if first < 0 || covered > frames[first].Sequence || !last.Has(EntrySeal) || last.Durable != last.Sequence {
			return fmt.Errorf("unsuitable journal in %s: replay starts at frame %d, last frame is %+v",
				store, covered, last)
		}
	}
	return nil
}

// frames returns a store's journal frames in the killed copy, and the sequence at which replay starts.
func (p *fixture) frames(t *testing.T, store string) ([]Frame, uint64) {
	t.Helper()
	frames, err := Frames(p.killed, store)
	if err != nil {
		t.Fatal(err)
	}
	covered, err := ReplayStart(p.killed, store)
	if err != nil {
		t.Fatal(err)
	}
	return frames, covered
}

// Overwrite replaces block p of data with block other of the data directory from. It simulates a misdirected or lost
// write.
func Overwrite(data string, p Location, from string, other Location) error {
	b, err := p.Read(data)
	if err != nil {
		return err
	}
	c, err := other.Read(from)
	if err != nil {
		return err
	}
	return replace(data, p, b, c[:min(len(b), len(c))])
}

// ReplayStart returns the sequence of the first journal frame that the store's newest checkpoint does not cover
// (docs/internals/formats/checkpoint.md).
func ReplayStart(data, store string) (uint64, error) {
	generation, covered := uint64(0), uint64(0)
	for i := range 2 {
		content, err := os.ReadFile(filepath.Join(data, store, fmt.Sprintf("checkpoint-%d", i)))
		if err != nil {
			return 0, err
		}
		if len(content) < 52 {
			continue // never written
		}
		le := binary.LittleEndian
		if g := le.Uint64(content[36:]); g >= generation {
			generation, covered = g, le.Uint64(content[44:])
		}
	}
	return covered, nil
}

// Has reports whether a frame has an entry of the kind.
func (f *Frame) Has(kind byte) bool {
	return slices.ContainsFunc(f.Entries, func(e Entry) bool { return e.Kind == kind })
}
