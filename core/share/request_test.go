package share

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestSession_CloseReturnsTheBuffersOfItsRequests(t *testing.T) {
	m := &Manager{cfg: Config{Shards: 1}, out: &event.Buf{}, byConn: map[event.ConnID][]*session{}}
	g := &group{Manager: m, partitions: map[event.TP]*partition{}}
	s, p := &session{group: g}, &partition{group: g}
	r := &request{session: s, reading: true, items: []item{{p: p, held: []*event.Buffer{{}}}}}
	g.partitions[p.tp], p.requests = p, []*request{r}
	s.close()
	returned := slices.ContainsFunc(m.out.Effects(), func(e event.Effect) bool {
		_, ok := e.Body.(*event.ReturnBuffers)
		return ok
	})
	if !returned || len(r.items[0].held) > 0 {
		t.Errorf("the waiting request still holds %d buffers", len(r.items[0].held))
	}
}
