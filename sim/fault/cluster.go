package fault

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// drawCluster picks the number of brokers, their network and their clock skews, and adapts h to a cluster.
func drawCluster(h *Header, p *Profile, s *Seq) {
	h.Nodes = cmp.Or(p.Nodes, Pick(s, 1, 2, 3, 3, 3, 4, 5, 5, 7))
	if p.BadDisk || p.LogDirs {
		h.Nodes = max(3, h.Nodes)
	}
	if h.Nodes == 1 {
		h.Nodes = 0
		return
	}
	h.Controllers = p.Controllers
	h.PeerNet = drawNet(s)
	if s.OneIn(3) { // enough latency for competing candidates
		h.PeerNet.Min, h.PeerNet.Tail = event.Time(s.LogBetween(1, 40))*event.Millisecond,
			event.Time(s.LogBetween(1, 40))*event.Millisecond
	}
	h.PeerNet.Buffer, h.PeerNet.Split = max(h.PeerNet.Buffer, 8<<10), Pick(s, 0, 0, 16)
	h.Shards = Pick(s, 1, 1, 1, 2)
	if p.ServerDefaults {
		h.Shards = Pick(s, 1, 2, 2, 2)
		h.MessageDelay = cmp.Or(h.MessageDelay, event.Time(s.LogBetween(1, 2000))*event.Microsecond)
	}
	h.ShardCounts = nil
	// Elections make cluster runs longer, so periodic work runs less often.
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
		}
		if s.OneIn(2) {
			off = -off
		}
		h.Skews = append(h.Skews, off)
	}
	if h.HasLargeSkew() { // Retention would delete every record.
		h.RetentionCheckMs = 0
	}
	// a second admin, to race with the first
	h.Clients = append(h.Clients, Client{Role: Admin, Timeout: drawTimeout(s)})
	for i := range h.Clients {
		first, known := s.Below(h.BrokerCount()), s.Between(1, h.BrokerCount())
		for n := range known {
			h.Clients[i].Bootstrap = append(h.Clients[i].Bootstrap, (first+n)%h.BrokerCount())
		}
		h.Clients[i].Timeout = max(h.Clients[i].Timeout, event.Second)
	}
	h.VoterChanges = s.OneIn(3)
	for i := range h.Clients { // without backoff, clients would use up their retries during one election
		h.Clients[i].Backoff = event.Time(s.LogBetween(20, 200)) * event.Millisecond
	}
	if !s.OneIn(3) { // inter-broker traffic keeps the smallest journals permanently full
		h.Store.ChunkSize, h.Store.MaxChunks = 256<<10, 6
	}
	switch {
	case h.Controllers > 0:
	case h.Nodes > 3 && s.OneIn(2):
		h.Voters = 3
	case !p.BadDisk && s.OneIn(6): // with VoterChanges, the quorum grows from a single voter
		h.Voters = 1
	case h.VoterChanges && !p.BadDisk && !p.LogDirs && s.OneIn(2): // the next removal leaves a single voter
		h.Voters = 2
	}
}
