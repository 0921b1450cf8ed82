package server_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

// The data directory is a link, so that the test can make its path lead elsewhere, as unmounting a disk does.
func TestReopen_AcceptsOnlyTheSameStores(t *testing.T) {
	for name, fill := range map[string]func(t *testing.T, dir string){
		"no stores": func(t *testing.T, dir string) { // These directories let the test write succeed.
			must(t, os.Mkdir(filepath.Join(dir, "home"), 0o700))
			must(t, os.Mkdir(filepath.Join(dir, "shard-0"), 0o700))
		},
		"another cluster": func(t *testing.T, dir string) {
			other := embedded.Start(t, embedded.Config(t, map[string]string{"log.dirs": dir}))
			must(t, other.Stop(embedded.Context(t)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk, below, link := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "data")
			fill(t, below)
			mount := func(target string) {
				if err := errors.Join(os.Symlink(target, link+".new"), os.Rename(link+".new", link)); err != nil {
					t.Error(err)
				}
			}
			mount(disk)
			refused, found := context.WithCancel(embedded.Context(t))
			defer found()
			c := embedded.Config(t, map[string]string{"log.dirs": link})
			c.Logger, c.LogOutput = nil, io.MultiWriter(
				awaitLine{"disk operation failed", sync.OnceFunc(func() { mount(below) })},
				awaitLine{"no longer holds the store", sync.OnceFunc(func() {
					mount(disk)
					found()
				})})
			b := embedded.Start(t, c)
			createOrders(t, b, 1, nil)
			must(t, produce(t, b, "a"))

			mount(os.DevNull)
			large := &kgo.Record{Topic: "orders", Value: make([]byte, 512<<10)} // It needs a segment file at once.
			_, _ = rand.Read(large.Value)                                       // It never fails.
			embedded.Client(t, b).Produce(t.Context(), large, nil)
			<-refused.Done()
			if !errors.Is(refused.Err(), context.Canceled) {
				t.Fatalf("the broker did not refuse the other directory; its readiness is %v", b.CheckReady())
			}
			must(t, produce(t, b, "b"))
			wantValues(t, b, "a")
		})
	}
}

// A broker that finds no quorum for a new metadata store restarts itself, and returns to the one that it has set aside.
func TestReopen_AcceptsAStoreWhoseFormatWasRepeated(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits until the broker gives up on its quorum")
	configs := cluster(t)
	var brokers []*server.Broker
	for _, c := range configs {
		brokers = append(brokers, embedded.Launch(t, c))
	}
	for _, b := range brokers {
		must(t, b.WaitReady(embedded.Context(t)))
	}
	for _, b := range brokers {
		_ = b.Stop(embedded.Context(t)) // The last ones have no quorum.
	}

	// A crash has ended the format of the new store after its identity file.
	c := configs[0]
	home := filepath.Join(c.Properties["log.dirs"], "home")
	identity, err := os.ReadFile(filepath.Join(home, "topics", "identity"))
	must(t, errors.Join(err, os.Rename(home, home+".discarded"), os.MkdirAll(filepath.Join(home, "topics"), 0o700),
		os.WriteFile(filepath.Join(home, "topics", "identity"), identity, 0o600)))

	restarted, end := context.WithCancelCause(embedded.Context(t))
	defer end(nil)
	c.Logger, c.LogOutput = nil, io.MultiWriter(
		awaitLine{"no longer holds the store", func() { end(errors.New("the broker refuses its own store")) }},
		awaitLine{"returning to the copy", func() { end(nil) }})
	embedded.Launch(t, c)
	<-restarted.Done()
	wantError(t, context.Cause(restarted), context.Canceled)
}

// The broker may restart again before it has registered the store that replaces a lost one.
func TestReopen_AcceptsTheSuccessorOfALostStore(t *testing.T) {
	var dirs []string
	for range 2 {
		c := embedded.Config(t, map[string]string{"num.shards": "1"})
		must(t, embedded.Start(t, c).Stop(embedded.Context(t)))
		dirs = append(dirs, c.Properties["log.dirs"])
	}
	cfg := logdirs.Config{
		Paths: dirs[:1], Member: true, Known: logdirs.KnownStores{}, Log: slog.New(slog.DiscardHandler),
	}
	open := func() {
		t.Helper()
		s, err := logdirs.Open(cfg)
		must(t, err)
		must(t, s.Place(1))
		s.RememberStores(files.ReadStoreID)
		must(t, s.Close())
	}
	open()
	must(t, os.RemoveAll(filepath.Join(dirs[0], "home")))
	open()
	must(t, os.Rename(filepath.Join(dirs[1], "home"), filepath.Join(dirs[0], "home")))
	open()
}
