package logdirs

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// place describes where three shards and the metadata go, or returns the error.
func place(cfg Config) string {
	s, err := Open(cfg)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = s.Close() }() // nothing was written
	if err := s.Place(3); err != nil {
		return err.Error()
	}
	text := "home=" + filepath.Base(s.Home().Root())
	for _, d := range s.Dirs() {
		text += fmt.Sprint(" ", d.Shards)
		if d.Offline != "" {
			text += "offline"
		}
	}
	return text + "."
}

func TestPlace(t *testing.T) {
	for _, c := range []struct {
		name, files, metadata, want string
		standalone                  bool
	}{
		{name: "new", want: "home=a [0] [1] [2]."},
		{name: "metadata disk", metadata: "m", want: "home=m [0] [1] [2] []."},
		{name: "new with a bad disk", files: "b", want: "needs every directory"},
		{name: "unmounted", files: "b/owner b/shard-2/x c/shard-1/x", want: "home=b [0]offline [2] [1]."},
		{name: "replaced", files: "a/replacement b/owner b/shard-1/x c/shard-2/x", want: "home=a [0] [1] [2]."},
		{name: "one of two replaced", files: "a/replacement b/owner b/shard-1/x", want: "may belong to"},
		{name: "copied shard", files: "a/shard-1/x b/shard-1/x", want: "shard-1 is in both"},
		{name: "standalone", files: "b/owner b/shard-1/x", standalone: true, want: "no other voter"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for file := range strings.FieldsSeq(c.files) {
				if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, fmt.Appendf(nil, ownerFormat, 1, 3), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got := place(Config{
				Paths: []string{"a", "b", "c"}, Metadata: c.metadata, Node: 1, Member: !c.standalone,
				Log: slog.New(slog.DiscardHandler),
			})
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestOpen_RejectsTwoPathsToOneDirectory(t *testing.T) {
	a, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(a, link); err != nil {
		t.Fatal(err)
	}
	if got := place(Config{Paths: []string{a, link}}); !strings.Contains(got, "are the same directory") {
		t.Errorf("got %q", got)
	}
}

func TestMarkReplacement_RejectsUnrelatedFiles(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "highwater"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := MarkReplacement(root); err == nil {
		t.Error("the parent of a data directory was marked")
	}
}

// Two directories have two shards each, and a third is empty.
func TestExtend(t *testing.T) {
	for _, c := range []struct {
		name       string
		n          int
		configured bool
		lost       bool // shard 3 is missing, so the empty directory may be its mount point
		want       string
	}{
		{"automatic", 4, false, false, "[0 2] [1 3] [4 5]"},
		{"num.shards unchanged", 4, true, false, "[0 2] [1 3] []"},
		{"num.shards raised", 7, true, false, "[0 2 6] [1 3] [4 5]"},
		{"num.shards lowered", 3, true, false, "Start with num.shards=4 or more"},
		{"unmounted", 4, false, true, "[0 2] [1] [3]"},
		{"raised while unmounted", 6, true, true, "while shard-3 is missing"},
	} {
		s := &Set{cfg: Config{Log: slog.New(slog.DiscardHandler)}, dirs: []*dir{{}, {}, {}}}
		s.hard = store.HardState{Cluster: event.UUID{1}, Shards: 4, ShardIncarnations: []uint64{1}}
		for i := range 4 {
			if i < 3 || !c.lost {
				s.dirs[i%2].stores = append(s.dirs[i%2].stores, shardMachine(i))
			}
		}
		err := s.Place(s.Extend(c.n, c.configured, 64))
		got := fmt.Sprint(err, s.dirs[0].Shards, s.dirs[1].Shards, s.dirs[2].Shards)
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPlace_ExplainsWhyAGrownBrokerCannotShrink(t *testing.T) {
	s := &Set{dirs: []*dir{{}}, owned: 4}
	if err := s.Place(2); err == nil || !strings.Contains(err.Error(), "has used several data directories") {
		t.Errorf("got %v", err)
	}
}

func TestOpen_DoesNotUseADirectoryThatHasLostItsStores(t *testing.T) {
	for _, paths := range [][]string{{"a"}, {"a", "b"}} {
		for _, member := range []bool{false, true} {
			t.Chdir(t.TempDir())
			cfg := Config{Paths: paths, Member: member, Known: KnownStores{}, Log: slog.New(slog.DiscardHandler)}
			s, err := Open(cfg)
			if err == nil {
				err = errors.Join(s.Place(3), s.Close(), os.RemoveAll("a"), os.RemoveAll("b"))
			}
			if err != nil {
				t.Fatal(err)
			}
			s.RememberStores(func(string, event.Machine) event.UUID { return event.UUID{1} })
			if got := place(cfg); !strings.Contains(got, "no longer holds") || exists("a", "") || exists("b", "") {
				t.Errorf("%v, member=%t: got %q, want a refusal that creates no directory", paths, member, got)
			}
		}
	}
}
