package logdirs

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
)

// BenchmarkFlush ends a turn of one worker, on a broker with a shard in each directory.
func BenchmarkFlush(b *testing.B) {
	for _, dirs := range []int{1, 24} {
		b.Run(fmt.Sprint("dirs=", dirs), func(b *testing.B) {
			cfg := Config{Log: slog.New(slog.DiscardHandler)}
			for range dirs {
				cfg.Paths = append(cfg.Paths, b.TempDir())
			}
			s, err := Open(cfg)
			if err != nil || s.Place(dirs) != nil {
				b.Fatal("cannot place the shards", err)
			}
			defer func() { _ = s.Close() }() // nothing was written
			loops, err := s.OpenLoops(func(d *files.Dir) (diskloop.Loop, error) {
				return diskloop.Open(config.LoopAuto, d, cfg.Log, func(event.Event) {}, nil)
			})
			if err != nil {
				b.Fatal(err)
			}
			defer loops.Close()
			own := loops.ForWorker(dirs - 1)
			for b.Loop() {
				own.Flush()
			}
		})
	}
}
