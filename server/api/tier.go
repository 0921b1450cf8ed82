package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// The commands of tiered storage use two client APIs, each with the tagged field tagTier:
//
//	CreateTopics request, per topic      topic_id leader_epoch state...
//	ListOffsets response, per partition  state log_start local_start high_watermark remote_bytes pending_bytes problem

// SetRestoredTopic makes t a request to restore r, unless that is nil.
func SetRestoredTopic(t *kmsg.CreateTopicsRequestTopic, r *event.RestoredTopic) {
	if r == nil {
		return
	}
	w := wire.NewWriter(nil)
	w.UUID(r.ID)
	w.Int32(r.LeaderEpoch)
	for _, s := range r.States {
		w.Raw(s.AppendTo(nil))
	}
	t.UnknownTags.Set(tagTier, w.Bytes())
}

// restoredTopic reverses SetRestoredTopic. A malformed field yields no states, which the controller rejects.
func restoredTopic(t *kmsg.CreateTopicsRequestTopic) *event.RestoredTopic {
	field := taggedString(&t.UnknownTags, tagTier)
	if field == "" {
		return nil
	}
	r := wire.NewReader([]byte(field))
	restored := &event.RestoredTopic{ID: r.UUID(), LeaderEpoch: r.Int32()}
	for r.Len() > 0 {
		s, ok := event.DecodeTierState(r.Raw(event.TierStateSize))
		if !ok {
			return &event.RestoredTopic{}
		}
		restored.States = append(restored.States, s)
	}
	return restored
}

func setTierStatus(tags *kmsg.Tags, s *event.TierStatus) {
	if s == nil {
		return
	}
	w := wire.NewWriter(s.State.AppendTo(nil))
	for _, n := range []int64{s.LogStart, s.LocalStart, s.HighWatermark, s.RemoteBytes, s.PendingBytes} {
		w.Int64(n)
	}
	w.CompactString(s.Problem)
	tags.Set(tagTier, w.Bytes())
}

// TierStatus returns the status in the response to a lookup of event.TimestampTierStatus, or nil if there is none.
func TierStatus(p *kmsg.ListOffsetsResponseTopicPartition) *event.TierStatus {
	r := wire.NewReader([]byte(taggedString(&p.UnknownTags, tagTier)))
	state, ok := event.DecodeTierState(r.Raw(event.TierStateSize))
	s := &event.TierStatus{
		State: state, LogStart: r.Int64(), LocalStart: r.Int64(), HighWatermark: r.Int64(), RemoteBytes: r.Int64(),
		PendingBytes: r.Int64(), Problem: r.CompactString(),
	}
	if !ok || r.Err() != nil {
		return nil
	}
	return s
}
