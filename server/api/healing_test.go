package api

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// The fields of self-healing survive a round trip, and count as absent if they are cut short.
func TestHealingTags(t *testing.T) {
	load := &event.LoadReport{
		Flush: 1, Disks: []event.DiskLoad{{Stores: []event.UUID{{2}, {3}}, Free: 4, Size: 5}},
		Partitions: []event.PartitionLoad{{
			TP: event.TP{Topic: event.UUID{6}, Partition: 7}, Bytes: 8,
			Traffic: event.Traffic{WriteRate: 9, ReadRate: 10},
		}},
	}
	note := event.HealingNote{Kind: "kind", Broker: 1, Count: 2, Detail: "detail", AtMs: 3}
	status := &event.HealingStatus{
		Paused: note, Moves: 4, MoveBytes: 5, Waits: []event.HealingNote{{}}, Actions: []event.HealingNote{note, {}},
	}
	var whole kmsg.DescribeQuorumResponse
	setLoad(&whole.UnknownTags, load)
	setHealing(&whole.UnknownTags, status)
	if got := taggedLoad(&whole.UnknownTags); !reflect.DeepEqual(got, load) {
		t.Errorf("got %+v, want %+v", got, load)
	}
	if got := Healing(&whole); !reflect.DeepEqual(got, status) {
		t.Errorf("got %+v, want %+v", got, status)
	}
	whole.UnknownTags.Each(func(tag uint32, field []byte) {
		for n := range field {
			var cut kmsg.DescribeQuorumResponse
			cut.UnknownTags.Set(tag, field[:n])
			if taggedLoad(&cut.UnknownTags) != nil || Healing(&cut) != nil {
				t.Errorf("the first %d of %d bytes of tag %d are accepted", n, len(field), tag)
			}
		}
	})
}
