package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// SetRestoredTopic makes t a request to restore r, unless that is nil.
func SetRestoredTopic(t *kmsg.CreateTopicsRequestTopic, r *event.RestoredTopic) {
	if r != nil {
		t.UnknownTags.Set(kafka.TagRestoredTopic, wire.Marshal(nil, r))
	}
}

// restoredTopic reverses SetRestoredTopic. A malformed field yields no states, which the controller rejects.
func restoredTopic(t *kmsg.CreateTopicsRequestTopic) *event.RestoredTopic {
	field, found := kafka.Tag(&t.UnknownTags, kafka.TagRestoredTopic)
	if !found {
		return nil
	}
	restored := &event.RestoredTopic{}
	unusable := func(s event.TierState) bool { return !s.Active || !s.Valid() }
	if wire.Unmarshal(field, restored) != nil || slices.ContainsFunc(restored.States, unusable) {
		return &event.RestoredTopic{}
	}
	return restored
}

// TierStatus returns the status in the response to a lookup of event.TimestampTierStatus, or nil if there is none.
func TierStatus(p *kmsg.ListOffsetsResponseTopicPartition) *event.TierStatus {
	if s := details[*event.TierStatus](&p.UnknownTags); s != nil && s.State.Valid() {
		return s
	}
	return nil
}
