package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Spare segments only make writes faster. A disk that is short of space frees them, and neither the trash nor
// self-healing counts them as used.

// spareSpace describes the spare segments of each shard.
type spareSpace [MaxShards]struct {
	bytes      int64 // the most that the shard has reported within spareReleaseTime
	reportedAt event.Time
	lowUntil   event.Time // The shard keeps no spares until then.
}

// spareReleaseTime is how long the space of released spares may take to show as free.
const spareReleaseTime = 5 * event.Second

func (s *spareSpace) record(now event.Time, shard uint8, bytes int64) {
	if x := &s[shard]; bytes >= x.bytes || now >= x.reportedAt+spareReleaseTime {
		x.bytes = bytes
		x.reportedAt = now
	}
}

// reclaim makes the shards of dir free their spares, and returns how many bytes that is about to yield.
func (s *spareSpace) reclaim(now event.Time, dir event.DirSpace) (bytes int64) {
	if mutant.Enabled(mutant.SparesOutrankTrash) {
		return 0
	}
	for _, shard := range dir.Shards {
		s[shard].lowUntil = now + spareReleaseTime
		bytes += s[shard].bytes
	}
	return bytes
}
