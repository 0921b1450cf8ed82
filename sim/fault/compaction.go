package fault

// Cleaner holds the brokers' log.cleaner configs.
type Cleaner struct {
	BackoffMs int64 `json:"backoff_ms"`
	MapBytes  int64 `json:"map_bytes"`
	Rate      int64 `json:"rate,omitempty"` // bytes per second
	// Converges makes the run wait after its faults until no pass is due.
	Converges bool `json:"converges,omitempty"`
}

// CompactedTopic holds the configs of a compacted topic. Zero means unset.
type CompactedTopic struct {
	Policy            string `json:"policy"`
	DirtyRatio        string `json:"dirty_ratio"`
	MinLagMs          int64  `json:"min_lag_ms,omitempty"`
	MaxLagMs          int64  `json:"max_lag_ms,omitempty"`
	DeleteRetentionMs int64  `json:"delete_retention_ms,omitempty"`
	// DisorderMs is not a config: producers move each timestamp back by up to this much.
	DisorderMs int64 `json:"disorder_ms,omitempty"`
}

// drawCompaction makes all topics but the third compacted, with limits that give many passes in a short run.
func drawCompaction(h *Header, s *Seq) {
	h.Cleaner = &Cleaner{
		BackoffMs: Pick[int64](s, 10, 20, 50), MapBytes: Pick[int64](s, 1<<10, 4<<10, 1<<20),
		Rate: Pick[int64](s, 0, 0, 4<<20),
	}
	h.Cleaner.Converges = true
	if h.NodeCount() > 1 {
		h.Cleaner.BackoffMs *= 8 // cluster runs last longer
	}
	for i := range h.Topics {
		t := &h.Topics[i]
		if i == 2 && !t.ToDelete {
			continue
		}
		t.Partitions = 1
		t.Compacted = &CompactedTopic{
			Policy: Pick(s, "compact", "compact,delete"), DirtyRatio: Pick(s, "0.0", "0.1", "0.5"),
			MinLagMs: Pick[int64](s, 0, 0, 10, 200), MaxLagMs: Pick[int64](s, 0, 10, 10, 100),
			DeleteRetentionMs: Pick[int64](s, 1, 1, 50, 1000),
		}
	}
}
