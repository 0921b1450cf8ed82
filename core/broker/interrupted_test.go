package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// A read of the metadata log may complete before or after the metadata store begins to stop.
func TestBroker_StopsWithMetadataReadPending(t *testing.T) {
	for _, completed := range []bool{false, true} {
		w := newWorld(t)
		w.change = func(c *Config) { c.SnapshotBytes = 1 << 20 }
		w.start()
		w.create("a", 100) // more than the last block, which stays in memory
		w.stop()
		w.start()
		mm := w.broker.manager
		var out event.Buf
		if _, now := mm.log.Read(mm.log.Base().End, 1, &out); now || len(out.Effects()) != 1 {
			t.Fatalf("test setup: got effects %v, want one disk read", out.Effects())
		}
		read := w.disk.Do(&out.Effects()[0])
		if completed {
			w.step(read)
			w.run(func() bool { return len(w.completions) == 0 })
		}
		w.step(event.Event{Kind: event.KindStop})
		if !completed {
			w.run(func() bool { return mm.store.State() == store.Stopping })
			w.step(read)
		}
		w.run(func() bool { return w.halted != nil })
		out.Reset()
		mm.log.DiscardRead(&out)
		if len(out.Effects()) > 0 || w.halted.Halt != event.HaltClean {
			t.Errorf("completed=%v: halted with %v and %d unreleased buffers",
				completed, w.halted.Halt, len(out.Effects()))
		}
	}
}

// A cluster bootstrapped with a zero directory ID would have a voter that can never vote.
func TestCluster_NoIntroductionWithoutDirectoryID(t *testing.T) {
	w := newCluster(t, 3).at(2)
	w.boot()
	w.step(event.Event{Kind: event.KindStop})
	if reply := w.replies[w.send(&event.Introduce{})]; reply != nil {
		t.Errorf("a broker stopped while its store was opening responded with %+v", reply)
	}
}

func TestCluster_DeposedControllerConfirmsNoRegistration(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	old := c.controller()
	c.isolated[old.broker.manager.node] = true
	mm := c.at(1 + old.broker.manager.node%3).broker.manager
	r := mm.lifecycle.Registration(mm.cluster, mm.image.Broker(mm.node).Directories)
	r.Incarnation, r.Previous = event.UUID{4, 5, 6}, mm.image.Broker(mm.node).Epoch
	if got := call[*event.RegisterBrokerReply](old, r); got.Code != event.CodeNotController {
		t.Errorf("got %+v, want NOT_CONTROLLER", got)
	}
}

// Every new controller restarts the previous process's session, so a wiped broker may have to wait for any time.
func TestCluster_WipedBrokerWaitsForOldSession(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	w := c.at(1 + c.controller().broker.manager.node%3)
	c.kill(w, true)
	w.boot()
	end := w.now + 5*w.broker.manager.times.session
	c.run(func() bool {
		for i, p := range c.packets {
			if _, ok := p.body.(*event.RegisterBroker); ok {
				wait := &event.RegisterBrokerReply{Code: event.CodeBrokerIDNotRegistered, Epoch: -1}
				c.packets[i] = packet{from: p.to, to: p.from, requestID: p.requestID, body: wait}
			}
		}
		return w.now > end
	})
	if w.halted != nil || w.broker.Ready() {
		t.Fatalf("got halt %+v and ready=%v, want a waiting broker", w.halted, w.broker.Ready())
	}
	c.run(c.ready)
}

// A client that disconnects may repeat its change elsewhere and make later ones, which a retry would overwrite.
func TestCluster_RequestOfDisconnectedClientIsNotRetried(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	old := c.controller()
	w := c.at(1 + old.broker.manager.node%3)
	c.kill(old, false)
	id := w.send(&event.CreateTopics{
		TimeoutMs: 20_000, Topics: []event.CreateTopic{{Name: "abandoned", Partitions: 1, Replicas: -1}},
	})
	w.step(event.Event{Kind: event.KindConnClosed, RequestID: id})
	w.conn++
	c.create(w, "later", 1)
	end := w.now + event.Second
	c.run(func() bool { return w.now > end })
	if w.broker.manager.image.TopicNamed("abandoned") != nil {
		t.Error("the request was forwarded to the next controller")
	}
}
