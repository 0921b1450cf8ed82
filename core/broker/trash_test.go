package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A disk that stays full costs one deleted topic, then two, then four, oldest first.
func TestFullDisk_PurgesTheTrash(t *testing.T) {
	w := newWorld(t)
	w.start()
	for i := range 8 {
		name := fmt.Sprint("t", i)
		w.create(name, 1)
		call[*event.DeleteTopicsReply](w, &event.DeleteTopics{
			TimeoutMs: 1000, Topics: []event.MetadataTopic{{Name: name}},
		})
	}
	for _, left := range []int{7, 5, 1} {
		for range 2 { // the second report comes before the space can be free
			w.step(event.Event{
				Kind: event.KindMessage, To: event.MetadataManager, From: event.Machine{Role: event.RoleShard},
				Body: &event.DiskFull{},
			})
		}
		w.run(func() bool { return len(w.broker.Image().Trash()) <= left })
		if trash := w.broker.Image().Trash(); len(trash) != left || trash[0].ClientName() != fmt.Sprint("t", 8-left) {
			t.Fatalf("the trash has %d topics from %s on, want the last %d", len(trash), trash[0].Name, left)
		}
		w.now += evictionPause
	}
}

// The controller wakes up for an expiry, under a retention that was changed after the deletion.
func TestTrash_Expires(t *testing.T) {
	w := newWorld(t)
	w.start()
	id := w.create("a", 1).Topics[0].ID
	call[*event.DeleteTopicsReply](w, &event.DeleteTopics{TimeoutMs: 1000, Topics: []event.MetadataTopic{{ID: id}}})
	deleted := w.now
	reply := call[*event.AlterConfigsReply](w, &event.AlterConfigs{Resources: []event.ConfigAlteration{
		{Type: event.ResourceBroker, Ops: []event.ConfigOp{{Key: metadata.TrashRetention, Value: "500"}}},
	}})
	if got := reply.Resources[0]; got.Code != event.CodeNone {
		t.Fatalf("got %+v, want the config changed", got)
	}
	w.run(func() bool { return w.broker.Image().StoredTopic(id) == nil })
	if kept := w.now - deleted; kept < 400*event.Millisecond || kept > 600*event.Millisecond {
		t.Errorf("the topic was kept for %d ms, want 500", kept/event.Millisecond)
	}
}

func TestNearlyFullDisk_PurgesWhatItNeeds(t *testing.T) { expectTrashAfterPurge(t, 80, 0) }

// Without the spares and preallocations, this disk would need the space of the newest topic too.
func TestNearlyFullDisk_FreesSparesFirst(t *testing.T) { expectTrashAfterPurge(t, 10, 70) }

const newestAndEmpty = "[t0 t3]"

func expectTrashAfterPurge(t *testing.T, free, spare int64) {
	if left := trashAfterPurge(t, free, spare); left != newestAndEmpty {
		t.Errorf("the trash has %s, want the empty topic and the newest", left)
	}
}

func trashAfterPurge(t *testing.T, free, spare int64) string {
	w := newWorld(t)
	w.start()
	load := &event.ShardLoad{SpareBytes: spare / 2, PreallocatedBytes: spare - spare/2}
	for i, bytes := range []int64{0, 10, 200, 200} {
		id := w.create(fmt.Sprint("t", i), 1).Topics[0].ID
		call[*event.DeleteTopicsReply](w, &event.DeleteTopics{TimeoutMs: 1000, Topics: []event.MetadataTopic{{ID: id}}})
		load.Trash = append(load.Trash, event.PartitionLoad{
			TP: event.TP{Topic: id}, Bytes: bytes, DeletedMs: w.broker.Image().StoredTopic(id).DeletedMs,
		})
	}
	w.step(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: load})
	w.step(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: &event.DiskSpace{
		Dirs: []event.DirSpace{{Shards: []int{0}, Size: 1000, Free: free}},
	}})
	w.run(func() bool { return len(w.broker.Image().Trash()) < 4 })
	var left []string
	for _, topic := range w.broker.Image().Trash() {
		left = append(left, topic.ClientName())
	}
	return fmt.Sprint(left)
}
