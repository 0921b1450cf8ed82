package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/config"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Many connections on four workers produce to and fetch from all shards, while topics are created and deleted and
// clients disconnect during long polls. Every record must arrive exactly once and in offset order. Most useful with
// -race.
func TestServer_ManyConnectionsOnFourWorkers(t *testing.T) {
	s := startServer(t, t.TempDir(), "num.shards=4")
	if s.Shards() != 4 {
		t.Fatalf("got %d shards, want 4", s.Shards())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 120*time.Second)
	defer cancel()
	const topic, clients, each = "many", 12, 300
	created, err := kadm.NewClient(dialClient(t, s)).CreateTopic(ctx, 8, 1, nil, topic)
	if err = errors.Join(err, created.Err); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for c := range clients {
		group.Go(func() {
			cl := dialClient(t, s)
			defer cl.Close()
			var records []*kgo.Record
			for i := range each {
				records = append(records, &kgo.Record{
					Topic: topic, Key: fmt.Appendf(nil, "k%d", i), Value: fmt.Appendf(nil, "%d/%d", c, i),
				})
			}
			if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
				t.Errorf("client %d: %v", c, err)
			}
		})
		group.Go(func() { // abandons a long poll, then creates and deletes a topic
			cl := dialClient(t, s, kgo.ConsumeTopics(topic), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(30*time.Second))
			defer cl.Close()
			brief, stop := context.WithTimeout(ctx, 100*time.Millisecond)
			defer stop()
			cl.PollFetches(brief)
			name := fmt.Sprintf("brief-%d", c)
			admin := kadm.NewClient(cl)
			if created, err := admin.CreateTopic(ctx, 5, 1, nil, name); errors.Join(err, created.Err) != nil {
				t.Errorf("create: %v", errors.Join(err, created.Err))
				return
			}
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("x")}).FirstErr(); err != nil {
				t.Errorf("produce to a newly created topic: %v", err)
			}
			if gone, err := admin.DeleteTopic(ctx, name); errors.Join(err, gone.Err) != nil {
				t.Errorf("delete: %v", errors.Join(err, gone.Err))
			}
		})
	}
	group.Wait()
	consumeAll(ctx, t, s, topic, clients*each)
}

// A data directory keeps its shard count unless num.shards changes it. If the broker is stopped while resharding, the
// next start resumes.
func TestStart_ChangesTheNumberOfShards(t *testing.T) {
	testsize.Require(t, testsize.CI, "reshards a real directory several times")
	t.Parallel()
	data := t.TempDir()
	s := startServer(t, data, "num.shards=3")
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	cl := dialClient(t, s)
	if created, err := kadm.NewClient(cl).CreateTopic(ctx, 6, 1, nil, "kept"); errors.Join(err, created.Err) != nil {
		t.Fatal(errors.Join(err, created.Err))
	}
	produceAll(ctx, t, cl, "kept", 0, 100)
	cl.Close()
	stopServer(t, s)
	had := 100
	for _, c := range []struct {
		setting string
		want    int
	}{{"num.shards=0", 3}, {"num.shards=4", 4}, {"num.shards=1", 1}, {"num.shards=0", 1}, {"num.shards=3", 3}} {
		stopped := make(chan struct{})
		close(stopped)
		number := strings.TrimPrefix(c.setting, "num.shards=")
		if number != "0" {
			conf, err := config.Load("", nil, []config.Setting{
				{Key: config.LogDirs, Value: data}, {Key: config.Listeners, Value: "127.0.0.1:0"}, {
					Key: config.Shards, Value: number,
				},
				{Key: config.JournalSize, Value: "64MiB"},
			})
			if err != nil {
				t.Fatal(err)
			}
			var halted *Halted
			if _, err := Start(conf, Options{Log: slog.New(slog.DiscardHandler),
				Fatal: func(p any, _ func(io.Writer)) { panic(p) }, Stop: stopped}); !errors.As(err, &halted) ||
				halted.Code != event.HaltClean {
				t.Fatalf("%s, stopped while resharding: got %v, want a clean halt", c.setting, err)
			}
		}
		s = startServer(t, data, c.setting)
		if s.Shards() != c.want {
			t.Errorf("%s: %d shards, want %d", c.setting, s.Shards(), c.want)
		}
		consumeAll(ctx, t, s, "kept", had)
		cl := dialClient(t, s)
		produceAll(ctx, t, cl, "kept", had, had+50)
		had += 50
		cl.Close()
		stopServer(t, s)
	}
}

// The stores that a reshard opens have the same warnings for the operator as at any other start.
func TestReshard_LogsADiscardedCheckpoint(t *testing.T) {
	data := t.TempDir()
	stopServer(t, startServer(t, data, "num.shards=1"))
	hard, err := readMetadataHardState(data)
	if err != nil {
		t.Fatal(err)
	}
	// Generations alternate between the two files, so this is the one that the next checkpoint would use.
	unused := event.File{Kind: event.FileCheckpoint, Store: event.MetadataManager, Base: int64(hard.Generation % 2)}
	if err := os.WriteFile(filepath.Join(data, unused.Path()), make([]byte, 2*event.BlockSize), 0o600); err != nil {
		t.Fatal(err)
	}

	conf, err := config.Load("", nil, parseSettings([]string{
		"log.dirs=" + data, "listeners=127.0.0.1:0", "num.shards=2", config.JournalSize + "=64MiB",
	}))
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s, err := Start(conf, Options{Log: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	stopServer(t, s)
	got, err := os.ReadFile(log.Name())
	if want := unused.Path() + " is emptied"; err != nil || !strings.Contains(string(got), want) {
		t.Errorf("got this log and error %v, want it to contain %q:\n%s", err, want, got)
	}
}

func TestReshard_NeedsSpaceForTheAddedShards(t *testing.T) {
	s := startServer(t, t.TempDir(), "num.shards=1")
	huge := slices.Repeat([]store.Config{{ChunkSize: 1 << 58}}, 3)
	for hard, refused := range map[*store.HardState]bool{
		{Shards: 2}: true, {Shards: 3}: false, {Shards: 4}: false, {Shards: 2, ReshardTo: 3}: false,
	} {
		if err := s.checkSpaceForReshard(*hard, huge); (err != nil) != refused {
			t.Errorf("from %d shards to 3, resuming %d: got %v, want a refusal: %t",
				hard.Shards, hard.ReshardTo, err, refused)
		}
	}
}

func TestStart_ANewDirectoryGetsShardsByCPUs(t *testing.T) {
	for cpus, want := range map[int]int{1: 1, 2: 1, 3: 2, 4: 3, 16: 12, 64: 16} {
		if got := defaultShards(cpus); got != want {
			t.Errorf("%d CPUs: %d shards, want %d", cpus, got, want)
		}
	}
	s := startServer(t, t.TempDir(), "num.shards=0")
	if want := defaultShards(runtime.GOMAXPROCS(0)); s.Shards() != want {
		t.Errorf("%d shards, want %d", s.Shards(), want)
	}
}

// SH-7: when one worker halts, all loops exit and its reason is reported.
func TestRunState_FirstHaltStopsAllLoops(t *testing.T) {
	state := newRunState(2)
	seen := make(chan struct{})
	var workers []*loop
	stuck := &fakeMachine{deadline: event.Never, step: func(ev *event.Event, out *event.Buf) {
		if ev.Kind == event.KindMessage {
			close(seen)
		}
	}}
	failing := &fakeMachine{deadline: event.Never}
	failing.step = func(ev *event.Event, out *event.Buf) {
		switch ev.Kind {
		case event.KindStart:
			out.SendMachine(event.Machine{Role: event.RoleShard, Index: 1}, event.RequestID{}, &event.CancelRequest{})
		case event.KindStop:
			out.Halt(event.HaltDisk, "broken")
		}
	}
	for i, m := range []*fakeMachine{failing, stuck} {
		l := newLoop(m, &fakeDisk{})
		l.worker, l.state = i, state
		workers = append(workers, l)
	}
	var loops sync.WaitGroup
	for _, l := range workers {
		l.loops = workers
		loops.Go(l.run)
	}
	<-state.ready
	<-seen // the cross-worker message was delivered
	workers[0].queue.push(event.Event{Kind: event.KindStop})
	loops.Wait()
	if reason := state.reason(); reason.Code != event.HaltDisk || reason.Text != "broken" {
		t.Errorf("halt reason = %+v, want the disk failure", reason)
	}
}

// A full disk may have cost the old shard its reserve, which it takes back before the new one has its journal.
func TestSpaceForAddedShards_CoversTheReservesOfAllShards(t *testing.T) {
	shard := store.Config{ChunkSize: 16 << 20, DiskReserve: 32 << 20}
	const journal, leastReserve = 32 << 20, 8 << 20
	if got := spaceForAddedShards(1, []store.Config{shard, shard}); got <= journal+2*leastReserve {
		t.Errorf("got %d bytes for a second shard, want more than its journal and two reserves", got)
	}
	if got := spaceForAddedShards(2, []store.Config{shard}); got != 0 {
		t.Errorf("got %d bytes for removing a shard, want 0", got)
	}
}
