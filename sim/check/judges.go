package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Judges watch one run. They are made for it, and of no use afterwards.
type Judges struct {
	plan     *fault.Plan
	opt      Options
	window   window
	recovery recovery
	lives    lives
	seats    []seat // by node
	quorum   quorum
	replicas replicas
}

// seat is the judges of what one node says: another one may know less of what is new.
type seat struct {
	shape    shape
	topics   topics
	patience patience
}

// finding is what a judge holds against a run: the law, and what it saw. The zero value is nothing.
type finding struct{ law, text string }

// New makes the judges of one run of p.
func New(p *fault.Plan, opt Options) *Judges {
	return &Judges{plan: p, opt: opt, seats: make([]seat, p.Header.NodeCount())}
}

// Hooks are the judges' places in a world.
func (j *Judges) Hooks() world.Hooks {
	h := world.Hooks{
		OnEvent: j.onEvent, OnReply: j.onReply, OnBoot: j.onBoot, OnRecovered: j.onRecovered, OnEnd: j.onEnd,
	}
	if len(j.seats) > 1 {
		h.OnStepped = func(w *world.World, node int) { report(w, j.quorum.stepped(w, node)) }
		h.OnStopped = func(w *world.World) { report(w, j.quorum.stopped(w)) }
	}
	if j.plan.Header.Replicated() {
		h.OnStepped = func(w *world.World, node int) {
			report(w, j.quorum.stepped(w, node))
			report(w, j.replicas.stepped(w, node))
		}
		h.OnHealed = func(w *world.World) { j.replicas.healed.found(w) }
		h.OnStopped = func(w *world.World) {
			report(w, j.quorum.stopped(w))
			report(w, j.replicas.healed.stopped(w))
		}
	}
	return h
}

func (j *Judges) onEvent(w *world.World, node int, ev *event.Event) {
	seat := &j.seats[node]
	seat.patience.applied(ev)
	switch ev.Kind {
	case event.KindRequest:
		seat.topics.asked(w.Event(), ev.RequestID)
	case event.KindConnClosed:
		seat.shape.closed(ev.RequestID.Conn)
	}
	if produce, ok := ev.Body.(*event.Produce); ok && ev.Kind == event.KindRequest {
		j.window.arrived(produce)
		j.lives.arrived(w.Event(), produce)
	}
	if deletion, ok := ev.Body.(*event.DeleteTopics); ok {
		j.window.deletes(deletion)
	}
	if ev.Kind == event.KindRequest {
		for at := range j.seats {
			if at == node {
				seat.shape.arrived(ev.RequestID, ev.Body)
			} else {
				j.seats[at].shape.heard(request{node, ev.RequestID}, ev.Body)
			}
		}
	}
}

func (j *Judges) onReply(w *world.World, node int, t event.RequestID, asked, reply event.Body) {
	seat := &j.seats[node]
	report(w, seat.patience.replied(t, asked, reply))
	report(w, seat.shape.replied(t, asked, reply))
	if r, ok := reply.(*event.AlterConfigsReply); ok {
		for at := range j.seats {
			j.seats[at].shape.settled(request{node, t}, r)
		}
	}
	report(w, seat.topics.answered(&j.plan.Header, w.Event(), t, asked, reply))
	switch asked := asked.(type) {
	case *event.Produce:
		if answer, ok := reply.(*event.ProduceReply); ok {
			report(w, j.window.replied(asked, answer))
			if j.plan.Header.Replicated() {
				report(w, j.replicas.look(w, node))
			}
		}
	case *event.Fetch:
		if answer, ok := reply.(*event.FetchReply); ok {
			report(w, judgeBudget(asked, answer))
		}
	}
}

func (j *Judges) onBoot(w *world.World, node int) {
	j.seats[node].topics.booted(w.Shards(node))
	j.seats[node].shape.begins()
	if !j.opt.Recovery || w.Displaced(node) || j.plan.Header.NodeCount() > 1 {
		return
	}
	found, broken := j.recovery.judge(w, node)
	report(w, broken)
	if broken == (finding{}) {
		report(w, j.lives.booted(&j.plan.Header, w.Event(), found))
	}
}

func (j *Judges) onRecovered(*world.World, int) { j.lives.recovered() }

func (j *Judges) onEnd(w *world.World, r *world.Result) {
	judged, became, broken := r, fate{moved: j.replicas.healed.moved(j.plan)}, finding{}
	healed := len(j.seats) > 1 && r.Ended == ""
	if healed {
		became.lost, broken = j.quorum.lost(w)
		judged = without(r, became.lost)
	}
	if broken == (finding{}) {
		judged, broken = ofMoved(judged, became.moved)
	}
	if broken != (finding{}) {
		report(w, broken)
		return
	}
	broken = judgeHistory(j.plan, judged, became)
	if broken == (finding{}) && healed {
		broken = j.quorum.names(w, judged)
	}
	if broken == (finding{}) && j.opt.SearchWindows {
		broken = search(judged, became)
	}
	r.Text, r.Excused = judged.Text, judged.Excused
	report(w, broken)
}

func report(w *world.World, f finding) {
	if f != (finding{}) {
		w.Fail(f.law, f.text)
	}
}
