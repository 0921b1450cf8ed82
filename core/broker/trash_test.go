package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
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
