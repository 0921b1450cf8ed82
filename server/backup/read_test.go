package backup

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/server/objectstore"
)

// distantStore has no objects, and takes a second to say so.
type distantStore struct {
	objectstore.Store
	gets atomic.Int64
}

func (s *distantStore) Get(context.Context, string, int64, []byte) (int, error) {
	s.gets.Add(1)
	time.Sleep(time.Second)
	return 0, objectstore.ErrNotFound
}

// One log is read with many requests at once, in order, and no further ahead than the memory allows.
func TestChunkStream(t *testing.T) {
	const size, fitting = 512 << 10, readAheadBytes / (512 << 10)
	synctest.Test(t, func(t *testing.T) {
		store := new(distantStore)
		var chunks []*backup.Chunk
		for range 2 * fitting {
			chunks = append(chunks, &backup.Chunk{Size: size})
		}
		chunks = append(chunks, &backup.Chunk{Size: readAheadBytes + 1})
		stream := (&Repository{Store: store}).newChunkReader().stream(t.Context(), chunks)
		synctest.Wait()
		if got := store.gets.Load(); got != parallelReads {
			t.Errorf("%d reads are in flight, want %d", got, parallelReads)
		}
		time.Sleep(time.Hour)
		if got := store.gets.Load(); got != fitting {
			t.Errorf("%d chunks are in memory, want %d", got, fitting)
		}
		for i, c := range chunks {
			if stream.poll() != nil {
				t.Fatalf("poll returns the failed read %d", i)
			}
			read, err := stream.next(t.Context())
			if err != nil || read.chunk != c || !errors.Is(read.err, ErrDamaged) {
				t.Fatalf("read %d is %+v, with the error %v", i, read, err)
			}
			read.release()
		}
	})
}
