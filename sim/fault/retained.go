package fault

import "github.com/highwater-log/highwater/core/event"

// Retained is the name of the profile in which every run retains journal chunks.
const Retained = "retained"

// RetainLimits makes the shards' stores retain journal chunks. See store.RetainConfig for meanings and units.
type RetainLimits struct {
	MaxRanges int        `json:"max_ranges"`
	Backlog   int64      `json:"backlog,omitempty"`
	MinBatch  int        `json:"min_batch,omitempty"`
	Slack     int64      `json:"slack"`
	MaxAge    event.Time `json:"max_age_ns"`
}

func drawRetainLimits(s *Seq) *RetainLimits {
	return &RetainLimits{
		MaxRanges: Pick(s, 4, 1000, 1000, 1000), MinBatch: Pick(s, 0, 0, 1024),
		Slack:  Pick[int64](s, 128, 256, 1024) << 10,
		MaxAge: event.Time(s.LogBetween(20, 20_000)) * event.Millisecond,
	}
}

// RetainsOften reports whether chunks are retained, and are small enough for the batches of a run to fill many.
func (k *Store) RetainsOften() bool {
	return k.Retain != nil && k.ChunkSize <= 64<<10 && k.MaxChunks >= 8
}

// fitRetention gives the run a journal that fills quickly with batches that are not written directly, and segments
// that hold several ranges.
func fitRetention(h *Header, s *Seq) {
	k := &h.Store
	k.ChunkSize, k.MaxFrame, k.MaxChunks = Pick[int64](s, 32, 64)<<10, 32<<10, s.Between(8, 10)
	k.CheckpointAt, k.CheckpointAge = Pick(s, 20, 30), 2*event.Second
	k.DirectBytes = Pick(s, 0, 0, 12_000)
	for i := range h.Topics {
		t := &h.Topics[i]
		t.Segment = max(t.Segment, Pick(s, 32<<10, 64<<10))
	}
}
