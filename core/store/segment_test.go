package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Recovery leaves the last block suspect until it is rewritten, and a follower may truncate its log before that.
func TestSegmentFile_RewritesNothingAfterATruncationAtABlockBoundary(t *testing.T) {
	const size = 4*event.BlockSize + 100
	f := segmentFile{size: size, durable: size, written: size, head: make([]byte, 100), headSuspect: true}
	f.shrink(4 * event.BlockSize)
	if from, to, ok := f.nextWrite(event.BlockSize); ok {
		t.Errorf("the next write is [%d, %d), want none", from, to)
	}
}
