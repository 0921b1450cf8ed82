package share

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wait"
)

// newBareManager returns a manager without settings or an image.
func newBareManager() *Manager {
	return &Manager{
		cfg: Config{Shards: 1}, out: &event.Buf{}, byConn: map[event.ConnID][]*session{},
		calls: wait.NewCalls(event.Machine{Role: event.RoleShare}),
	}
}

func TestSession_CloseReturnsTheBuffersOfItsRequests(t *testing.T) {
	m := newBareManager()
	g := &group{manager: m}
	s := &session{manager: m, group: g}
	p := &partition{manager: m, group: g}
	r := &request{session: s, reading: true, items: []item{{partition: p, held: []*event.Buffer{{}}}}}
	g.sessions = map[string]*session{s.member: s}
	g.partitions = map[event.TP]*partition{p.tp: p}
	p.requests = []*request{r}
	m.sessions.Add(s.principal, 1)

	s.close()
	returned := slices.ContainsFunc(m.out.Effects(), func(e event.Effect) bool {
		_, ok := e.Body.(*event.ReturnBuffers)
		return ok
	})
	if !returned || len(r.items[0].held) > 0 {
		t.Errorf("the waiting request still holds %d buffers", len(r.items[0].held))
	}
}
