package fault

import "github.com/highwater-log/highwater/core/event"

// assemble makes it a run of several brokers, that differ in their clocks.
func assemble(h *Header, p *Profile, s *Seq) {
	h.Nodes = Pick(s, 1, 2, 3, 3, 3, 4, 5, 5, 7)
	if p.BadDisk {
		h.Nodes = max(3, h.Nodes)
	}
	if h.Nodes == 1 {
		h.Nodes = 0
		return
	}
	h.Between = drawNet(s)
	if s.OneIn(3) { // so far apart that two may stand at once
		h.Between.Min, h.Between.Tail = event.Time(s.LogBetween(1, 40))*event.Millisecond, event.Time(s.LogBetween(1, 40))*event.Millisecond
	}
	h.Between.Room, h.Between.Split = max(h.Between.Room, 8<<10), Pick(s, 0, 0, 16)
	h.Shards = Pick(s, 1, 1, 1, 2)
	h.ShardCounts = nil
	// Elections take their time: what each broker does over and over by itself may, too.
	if h.Store.ScrubPeriod > 0 {
		h.Store.ScrubPeriod = max(h.Store.ScrubPeriod, event.Second)
	}
	if h.RetentionCheckMs > 0 {
		h.RetentionCheckMs = 200
	}
	h.Store.CheckpointAge = max(h.Store.CheckpointAge, 200*event.Millisecond)
	for range h.Nodes {
		off := int64(s.LogBetween(1, 10_000))
		if s.OneIn(12) {
			off = 366 * 86_400_000
			h.RetentionCheckMs = 0 // every record would be too old
		}
		if s.OneIn(2) {
			off = -off
		}
		h.Skews = append(h.Skews, off)
	}
	h.Clients = append(h.Clients, Client{Role: Admin, Timeout: timeout(s)}) // two, who get in each other's way
	for i := range h.Clients {
		first, known := s.Below(h.Nodes), s.Between(1, h.Nodes)
		for n := range known {
			h.Clients[i].Known = append(h.Clients[i].Known, (first+n)%h.Nodes)
		}
		h.Clients[i].Timeout = max(h.Clients[i].Timeout, event.Second)
	}
	h.Revotes = s.OneIn(3)
	for i := range h.Clients { // as real ones: an election takes longer than a hundred attempts without a rest
		h.Clients[i].Backoff = event.Time(s.LogBetween(20, 200)) * event.Millisecond
	}
	if !s.OneIn(3) { // what brokers tell each other fills the smallest rings all the time
		h.Store.ChunkSize, h.Store.MaxChunks = 256<<10, 6
	}
}
