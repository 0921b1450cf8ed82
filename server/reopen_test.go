package server_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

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
