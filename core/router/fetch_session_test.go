package router

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// counter is a Rand that returns 1, 2, 3, ...
type counter uint64

func (c *counter) Uint64() uint64 { *c++; return uint64(*c) }

// sessionFixture is a ready fixture with one fake shard that serves fetches from logs.
type sessionFixture struct {
	*fixture
	logs    map[int32]*struct{ hw, bytes int64 }
	clients map[event.ConnID]*event.Identity
	watches map[int32]map[int]*watched // by session and index
	listed  int                        // items in the last ShardWatch
}

// watched is a partition that the fake shard watches, with the state that it last reported.
type watched struct {
	partition int32
	state     event.ShardFetchState
}

func newSessionFixture(t *testing.T, entries int) *sessionFixture {
	s := &sessionFixture{fixture: newFixtureWithShards(t, 1), logs: map[int32]*struct{ hw, bytes int64 }{}}
	s.router.cfg.MaxSessionEntries, s.router.cfg.Rand = entries, new(counter)
	s.watches = map[int32]map[int]*watched{}
	s.router.cfg.SessionIdle = 120 * event.Second
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
	for p := range int32(8) {
		s.logs[p] = &struct{ hw, bytes int64 }{}
	}
	return s
}

// want returns fetch entries for partitions of "a" at offset 0.
func want(partitions ...int32) (out []event.FetchPartition) {
	for _, p := range partitions {
		out = append(out, event.FetchPartition{Name: "a", Partition: p, CurrentEpoch: -1, MaxBytes: 1000})
	}
	return out
}

// fetch runs one fetch and formats the response as session ID, error code and partition:watermark/bytes entries.
func (s *sessionFixture) fetch(
	conn event.ConnID, step event.FetchSession, parts []event.FetchPartition, forget ...int32,
) string {
	s.t.Helper()
	req := &event.Fetch{ReplicaID: -1, MaxBytes: 1000, Partitions: parts, Session: step}
	if len(forget) > 0 {
		req.Forgotten = []event.FetchForgotten{{Name: "a", Partitions: forget}}
	}
	s.seq++
	requestID := event.RequestID{Conn: conn, Seq: s.seq}
	s.step(event.Event{Kind: event.KindRequest, RequestID: requestID, Body: req, Client: s.clients[conn]})
	for len(s.sent) > 0 {
		e := s.sent[0]
		s.sent = s.sent[1:]
		s.serve(e)
	}
	r, ok := s.reply[requestID].(*event.FetchReply)
	if !ok {
		s.t.Fatalf("no response to %+v", req)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d", r.Session)
	if r.Code != event.CodeNone {
		fmt.Fprintf(&b, " code %d", r.Code)
	}
	names := r.Named
	if names == nil {
		names = parts
	}
	if len(names) != len(r.Partitions) {
		s.t.Fatalf("F-3: got %d results for %d partitions", len(r.Partitions), len(names))
	}
	for i, p := range r.Partitions {
		fmt.Fprintf(&b, " %d:%d/%d", names[i].Partition, p.HighWatermark, p.Bytes())
		if p.Code != event.CodeNone {
			fmt.Fprintf(&b, "!%d", p.Code)
		}
	}
	return b.String()
}

// serve plays the shard.
func (s *sessionFixture) serve(e event.Message) {
	switch m := e.Body.(type) {
	case *event.ShardWatch:
		s.from(e.To, e.RequestID, s.watch(m))
	case *event.ShardUnwatch:
		delete(s.watches, m.Session)
	case *event.ShardRead:
		data := &event.ShardData{Read: m}
		for _, g := range m.Items {
			log := s.logs[g.Item.TP.Partition]
			data.Index = append(data.Index, g.Item.Index)
			data.Results = append(data.Results, event.FetchPartitionReply{
				HighWatermark: log.hw, Records: [][]byte{make([]byte, min(log.bytes, g.Bytes))},
			})
		}
		s.from(e.To, e.RequestID, data)
	}
}

// watch returns the state of the listed partitions, and of the session's others if it has changed.
func (s *sessionFixture) watch(m *event.ShardWatch) *event.ShardState {
	items := s.watches[m.Session]
	if items == nil {
		items = map[int]*watched{}
	}
	if m.Session != 0 {
		s.watches[m.Session] = items
	}
	for _, index := range m.Removed {
		delete(items, index)
	}
	for _, item := range m.Items {
		items[item.Index] = &watched{partition: item.TP.Partition}
	}
	s.listed = len(m.Items)
	report := &event.ShardState{Watch: m}
	for index, x := range items {
		log := s.logs[x.partition]
		state := event.ShardFetchState{
			Index: index, Bytes: log.bytes, HighWatermark: log.hw, Leader: event.UnknownLeader(),
		}
		if state != x.state {
			x.state = state
			report.Items = append(report.Items, state)
		}
	}
	return report
}

func next(id, epoch int32) event.FetchSession {
	return event.FetchSession{Step: event.SessionNext, ID: id, Epoch: epoch}
}

var fresh = event.FetchSession{Step: event.SessionNew}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// F-5: the first response is complete, and later ones contain only changes.
func TestSession_ReportsOnlyChanges(t *testing.T) {
	s := newSessionFixture(t, 100)
	expect(t, s.fetch(3, fresh, want(0, 1, 2)), "1 0:0/0 1:0/0 2:0/0")
	expect(t, s.fetch(3, next(1, 1), nil), "1")
	s.logs[1].hw = 5 // a new high watermark is reported even without records
	expect(t, s.fetch(3, next(1, 2), nil), "1 1:5/0")
	expect(t, s.fetch(3, next(1, 3), nil), "1")
	s.logs[0].bytes, s.logs[0].hw = 40, 9
	expect(t, s.fetch(3, next(1, 4), nil), "1 0:9/40")
	expect(t, s.fetch(3, next(1, 5), nil), "1 0:9/40") // the fetch offset has not advanced
	s.logs[0].bytes = 0
	expect(t, s.fetch(3, next(1, 6), want(4)), "1 4:0/0") // added
	s.logs[2].hw, s.logs[4].hw = 7, 8
	expect(t, s.fetch(3, next(1, 7), nil, 2), "1 4:8/0") // forgotten partitions are omitted
	expect(t, s.fetch(3, next(1, 8), append(want(6), event.FetchPartition{Name: "none", Partition: 3})),
		"1 6:0/0 3:-1/0!3")
	expect(t, s.fetch(3, next(1, 9), nil), "1 3:-1/0!3") // an error is repeated while it lasts
	expect(t, s.fetch(3, next(1, 10), nil, 0, 1, 4, 6), "1 3:-1/0!3")
}

// Partitions that returned data move to the end, so a small budget is shared round-robin.
func TestSession_RotatesBudget(t *testing.T) {
	s := newSessionFixture(t, 100)
	for p := range int32(3) {
		s.logs[p].bytes, s.logs[p].hw = 600, 1
	}
	expect(t, s.fetch(3, fresh, want(0, 1, 2)), "1 0:1/600 1:1/400 2:1/0")
	expect(t, s.fetch(3, next(1, 1), nil), "1 2:1/600 0:1/400")
	expect(t, s.fetch(3, next(1, 2), nil), "1 1:1/600 2:1/400")
}

func TestSession_RejectsUnknownIDOrEpoch(t *testing.T) {
	s := newSessionFixture(t, 100)
	expect(t, s.fetch(3, next(1, 1), nil), "0 code 70")
	expect(t, s.fetch(3, fresh, want(0)), "1 0:0/0")
	expect(t, s.fetch(3, next(1, 2), nil), "0 code 71")                  // skipped epoch
	expect(t, s.fetch(4, next(1, 1), nil), "0 code 70")                  // another connection
	expect(t, s.fetch(3, next(1, 1), nil), "1")                          // the errors did not affect the session
	expect(t, s.fetch(3, next(1, 1), nil), "0 code 71")                  // repeated
	expect(t, s.fetch(3, event.FetchSession{ID: 1}, want(5)), "0 5:0/0") // closed by the client
	expect(t, s.fetch(3, next(1, 2), nil), "0 code 70")
	expect(t, s.fetch(3, fresh, want(0)), "2 0:0/0")
	expect(t, s.fetch(3, event.FetchSession{Step: event.SessionNew, ID: 2}, want(1)), "3 1:0/0")
	expect(t, s.fetch(3, next(2, 1), nil), "0 code 70")
	s.step(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: 3}})
	expect(t, s.fetch(3, next(3, 1), nil), "0 code 70")
	expect(t, s.fetch(3, fresh, want(0)), "4 0:0/0")
	expect(t, s.fetch(3, next(4, 1), nil, 0), "0") // an empty session is closed
	expect(t, s.fetch(3, next(4, 2), want(0)), "0 code 70")
	if ss := &s.router.sessions; ss.entries.Used() != 0 || len(ss.byID)+len(ss.byConn)+len(s.watches) != 0 ||
		ss.oldest != nil {
		t.Errorf("got %+v, want an empty session cache", s.router.sessions)
	}
}

// The cache limits sessions and partitions together, and evicts only idle sessions.
func TestSession_Bounds(t *testing.T) {
	s := newSessionFixture(t, 2*sessionEntries+3)
	expect(t, s.fetch(1, fresh, want(0)), "1 0:0/0")
	s.now += event.Second
	expect(t, s.fetch(2, fresh, want(1)), "2 1:0/0")
	expect(t, s.fetch(3, fresh, want(2)), "0 2:0/0") // cache full: served without a session
	s.now += 60 * event.Second
	expect(t, s.fetch(1, next(1, 1), nil), "1")
	s.now += 60 * event.Second
	expect(t, s.fetch(3, fresh, want(2, 3)), "3 2:0/0 3:0/0") // evicts idle session 2
	expect(t, s.fetch(2, next(2, 1), nil), "0 code 70")
	expect(t, s.fetch(1, next(1, 2), nil), "1")
	expect(t, s.fetch(1, next(1, 3), want(1, 2, 3, 4)), "0 code 70") // too many partitions
	expect(t, s.fetch(1, fresh, want(0, 1, 2, 3, 4)), "0 0:0/0 1:0/0 2:0/0 3:0/0 4:0/0")
	long := []event.FetchPartition{{Name: strings.Repeat("x", 250), Partition: 9}}
	expect(t, s.fetch(1, fresh, long), "0 9:-1/0!3")
}

// A session cannot switch between topic names and IDs, because its partitions are keyed by one of them.
func TestSession_NamesOrIDs(t *testing.T) {
	s := newSessionFixture(t, 2*sessionEntries+3)
	expect(t, s.fetch(1, fresh, want(0)), "1 0:0/0")
	s.seq++
	requestID := event.RequestID{Conn: 1, Seq: s.seq}
	s.step(event.Event{
		Kind: event.KindRequest, RequestID: requestID, Body: &event.Fetch{Session: next(1, 1), ByID: true},
	})
	if r := s.reply[requestID].(*event.FetchReply); r.Code != event.CodeFetchSessionTopicID {
		t.Errorf("%+v", r)
	}
}

func TestSession_PrincipalLeavesRoom(t *testing.T) {
	s := newSessionFixture(t, 4*(sessionEntries+1))
	s.router.poolShare = 50
	a, b := &event.Identity{Principal: "a"}, &event.Identity{Principal: "b"}
	s.clients = map[event.ConnID]*event.Identity{1: a, 2: a, 3: a, 4: b}
	expect(t, s.fetch(1, fresh, want(0)), "1 0:0/0")
	expect(t, s.fetch(2, fresh, want(0)), "2 0:0/0")
	expect(t, s.fetch(3, fresh, want(0)), "0 0:0/0") // served without a session
	expect(t, s.fetch(4, fresh, want(0)), "3 0:0/0")
	expect(t, s.fetch(1, next(1, 1), want(1, 2, 3, 4, 5)), "0 code 70") // the cache has room, but not the share
}

// An incremental fetch lists only the partitions that are not idle, until the image changes.
func TestSession_ListsOnlyActivePartitions(t *testing.T) {
	s := newSessionFixture(t, 100)
	expectListed := func(want int) {
		t.Helper()
		if s.listed != want {
			t.Errorf("the fetch listed %d partitions, want %d", s.listed, want)
		}
	}
	expect(t, s.fetch(3, fresh, want(0, 1, 2)), "1 0:0/0 1:0/0 2:0/0")
	expect(t, s.fetch(3, next(1, 1), nil), "1")
	expectListed(0)
	s.logs[2].bytes, s.logs[2].hw = 40, 9
	s.logs[0].bytes, s.logs[0].hw = 30, 7
	expect(t, s.fetch(3, next(1, 2), nil), "1 0:7/30 2:9/40")
	expectListed(0)
	expect(t, s.fetch(3, next(1, 3), nil, 0), "1 2:9/40")
	expectListed(1)
	if n := len(s.watches[1]); n != 2 {
		t.Errorf("the shard watches %d partitions, want 2", n)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im.Edit().Image()})
	expect(t, s.fetch(3, next(1, 4), nil), "1 2:9/40")
	expectListed(2)
}

// A connection that keeps opening sessions replaces its own.
func TestSession_ConnectionHasFew(t *testing.T) {
	s := newSessionFixture(t, 1000)
	for range 3 * maxConnSessions {
		s.fetch(3, fresh, want(0))
	}
	if n := len(s.router.sessions.byID); n != maxConnSessions || len(s.watches) != n {
		t.Errorf("got %d sessions and %d watches, want %d of each", n, len(s.watches), maxConnSessions)
	}
}

// A fetch that arrives while another waits covers all partitions, and leaves the session's watch to the first.
func TestSession_PipelinedFetches(t *testing.T) {
	s := newSessionFixture(t, 100)
	expect(t, s.fetch(3, fresh, want(0, 1)), "1 0:0/0 1:0/0")
	first := event.RequestID{Conn: 3, Seq: 100}
	s.step(event.Event{Kind: event.KindRequest, RequestID: first, Body: &event.Fetch{
		MaxWaitMs: 500, MinBytes: 1, MaxBytes: 1000, Session: next(1, 1),
	}})
	watch, sent := take[*event.ShardWatch](s.fixture)
	again := &event.ShardWatch{Session: watch.Session}
	s.from(sent.To, first, s.watch(watch))
	s.logs[1].bytes, s.logs[1].hw = 40, 9
	expect(t, s.fetch(3, next(1, 2), nil), "1 1:9/40")
	s.from(sent.To, first, &event.ShardState{Items: s.watch(again).Items})
	_, read := take[*event.ShardRead](s.fixture)
	s.serve(read)
	if r := s.reply[first].(*event.FetchReply); len(r.Named) != 1 || r.Partitions[0].Bytes() != 40 {
		t.Errorf("the first fetch got %+v", r)
	}
	expect(t, s.fetch(3, next(1, 3), nil), "1 1:9/40")
}
