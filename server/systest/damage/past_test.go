package damage

import (
	"context"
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

// patience is how long anything may take: a machine may be slow, and no row is about time.
const patience = 2 * time.Minute

// What is sent. A small record is a batch of exactly one block, and 16 of them are a segment: a block that is harmed is a record, and
// batch i of one partition lies where batch i of every other lies. A large one goes to its segment beside the journal.
const (
	partitions = 4
	smallSize  = 4026 // bytes, and 70 of the batch around them
	largeSize  = 100_000
	segment    = 16 * Block
	largeEach  = 3
)

// smallEach is how many small records a partition gets in each life. Few in the second one: no checkpoint may come before the kill,
// however slow the machine is.
var smallEach = [2]int{68, 9}

// past is what a broker left behind, at three moments, and the books of its clients. What it acknowledged is in all but the first.
type past struct {
	small, large *ledger.Ledger

	older   string // killed in its first life
	killed  string // killed in its second life: the records of the first in segments, those of the second in the journal
	stopped string // started once more, and stopped cleanly: all of them in segments
	config  string
	topic   string // id of the topic with the small records, as folders have it
	bulk    string // of that with the large ones

	bad map[string]Place // by rows: the block that cannot be read
}

func newPast(t *testing.T) *past {
	t.Helper()
	dir := t.TempDir()
	p := &past{older: filepath.Join(dir, "older"), killed: filepath.Join(dir, "killed"), stopped: filepath.Join(dir, "stopped"),
		config: filepath.Join(dir, "server.properties"), bad: map[string]Place{}}
	if err := os.WriteFile(p.config, []byte("journal.bytes=67108864\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 10 { // a machine may be so slow that a checkpoint comes between the last record and the kill
		err := p.live(t, filepath.Join(t.TempDir(), "data"))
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
	t.Fatal("no directory is as it is wanted")
	return nil
}

// broker is one that has not started yet, on a data directory.
func (p *past) broker(t *testing.T, data string) *process.Broker {
	t.Helper()
	return process.New(t, highwater, data, "--shards", "2", "--config", p.config)
}

// live lets a broker live three times. An error says that what it left is not what the rows are about.
func (p *past) live(t *testing.T, data string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	b := p.broker(t, data)
	b.Start(t)
	size := fmt.Sprint(segment)
	p.small = open(ctx, t, ledger.Config{Address: b.Address, Topic: "small", Partitions: partitions, Clients: 1, Window: 1, Size: smallSize,
		Settings: map[string]*string{"segment.bytes": &size}})
	p.large = open(ctx, t, ledger.Config{Address: b.Address, Topic: "large", Partitions: 1, Clients: 1, Window: 1, Size: largeSize})
	for life, data := range []string{p.older, p.killed} {
		if err := errors.Join(p.small.Send(ctx, smallEach[life], 0, 1, 2, 3), p.large.Send(ctx, largeEach, 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // the seal behind the last record follows in a millisecond, or Frames tell that it did not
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

func open(ctx context.Context, t *testing.T, c ledger.Config) *ledger.Ledger {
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

// check learns the names of the folders, and looks whether the journals of the killed broker hold its second life.
func (p *past) check(t *testing.T) error {
	t.Helper()
	folders, err := filepath.Glob(p.killed + "/shard-*/topics/*-*")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		if topic, found := strings.CutSuffix(filepath.Base(folder), fmt.Sprintf("-%d", partitions-1)); found {
			p.topic = topic
		}
	}
	for _, folder := range folders {
		if topic, _, _ := strings.Cut(filepath.Base(folder), "-"); topic != p.topic {
			p.bulk = topic
		}
	}
	for _, store := range []string{"shard-0", "shard-1"} {
		frames, covered := p.frames(t, store)
		first := slices.IndexFunc(frames, func(f Frame) bool { return f.Has(EntryAppend) || f.Has(EntryDirect) })
		last := frames[len(frames)-1]
		if first < 0 || covered > frames[first].Sequence || !last.Has(EntrySeal) || last.Durable != last.Sequence {
			return fmt.Errorf("the journal of %s is needed from frame %d on, and ends with %+v", store, covered, last)
		}
	}
	return nil
}

// frames are those of a killed store, and the first that it needs.
func (p *past) frames(t *testing.T, store string) ([]Frame, uint64) {
	t.Helper()
	frames, err := Frames(p.killed, store)
	if err != nil {
		t.Fatal(err)
	}
	covered, err := Covered(p.killed, store)
	if err != nil {
		t.Fatal(err)
	}
	return frames, covered
}
