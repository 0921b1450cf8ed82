package fault

// varyPolicies compacts the topics in one run out of eight.
func varyPolicies(p *Profile, seed uint64) { p.Compacted = seed%8 == 0 }

// DrawPolicies enables batches that exceed a journal frame, a replication throttle or both. It also gives some topics a
// codec, and unclean elections.
func DrawPolicies(h *Header) {
	s := KnobPolicies.Rand(h.Seed).Seq()
	rate, throttled := Pick[int64](s, 40_000, 150_000), h.Replicated() && s.OneIn(2)
	if !throttled || s.OneIn(3) {
		h.Store.MaxFrame, h.Store.LargestBatch = 32<<10, 128<<10
		rate *= 4
	}
	if throttled {
		*Pick(s, &h.LeaderRate, &h.FollowerRate) = rate
	}
	unclean := h.Replicated() && h.BadDisk == nil && s.OneIn(3)
	for i := range h.Topics {
		t := &h.Topics[i]
		t.Throttled = h.LeaderRate+h.FollowerRate > 0 && !s.OneIn(4)
		t.Codec = Pick(s, "", "", "uncompressed", "gzip") // the output of other encoders may depend on the CPU
		if h.Store.LargestBatch > 0 {
			t.Segment = max(t.Segment, Pick(s, 48<<10, 256<<10))
		}
		t.Unclean = t.Unclean || unclean && i != 1
		if t.Unclean {
			t.MinInsync = 1
		}
	}
}

// TopicNamed returns the topic with the given name, or the zero Topic.
func (h *Header) TopicNamed(name string) Topic {
	for i := range h.Topics {
		if h.Topics[i].Name == name {
			return h.Topics[i]
		}
	}
	return Topic{}
}
