package fault

import "github.com/highwater-log/highwater/core/event"

// drawBoundaries sets about a third of the header's settings to extreme values, to expose off-by-one errors.
func drawBoundaries(h *Header, s *Seq) {
	for _, move := range []func(){
		func() { h.Turn = Pick(s, 1, 1000) },
		func() { h.WallMs = Pick[int64](s, 0, 1, 4_102_444_800_000, 253_402_300_799_000) },
		func() { h.MessageDelay = Pick(s, 1, 20*event.Millisecond) },
		func() { h.Net.Min, h.Net.Tail, h.Net.Buffer = 1, 0, Pick(s, 256, 1<<20) }, // small buffers need low latency
		func() { h.Net.Min, h.Net.Tail, h.Net.Buffer = 1, 10*event.Millisecond, 1<<20 },
		func() { h.Net.Split = Pick(s, 0, 2) },
		func() { h.Disk.Read, h.Disk.Write, h.Disk.Flush = 1, 1, 1 },
		func() { h.Disk.TailRatio = 1000 },
		func() { h.Store.InFlight = Pick(s, 1, 4) },
		func() { h.Store.MaxChunks = Pick(s, 2, 12) },
		func() { h.Store.SealAfter = Pick(s, 1, event.Second) },
		func() { h.Store.WriteBehind = Pick(s, 1, 1<<20) },
		func() { h.Store.CheckpointAge = Pick(s, event.Microsecond, 20*event.Second) },
		func() { h.Store.CheckpointAt = Pick(s, 1, 99) },
		func() { h.Store.TailBytes = Pick[int64](s, 0, 1<<20) },
		func() { h.Store.SegmentBytes = Pick[int64](s, event.BlockSize, 1<<20) },
		func() { h.Store.IndexInterval = Pick[int64](s, 1, 1<<20) },
		func() { h.Store.MaxReadBytes = Pick[int64](s, event.BlockSize, 1<<20) },
		func() { h.Store.DirectBytes, h.Store.DirectWrites = event.BlockSize, Pick(s, 1, 100) },
	} {
		if s.OneIn(3) {
			move()
		}
	}
	if h.Store.MaxChunks == 2 { // one of the two chunks must hold both a frame and the reserve
		h.Store.ChunkSize, h.Store.MaxFrame = max(h.Store.ChunkSize, 64<<10), 32<<10
	}
	for i := range h.Topics {
		if t := &h.Topics[i]; s.OneIn(3) {
			t.Segment = Pick(s, event.BlockSize, 1<<30)
		}
	}
	for i := range h.Clients {
		c := &h.Clients[i]
		if s.OneIn(4) {
			c.InFlight = min(c.InFlight, Pick(s, 1, 5))
		}
		if c.Role == Consumer && s.OneIn(3) {
			c.MaxWait = Pick[int32](s, 0, 300)
		}
	}
}
