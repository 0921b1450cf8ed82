package model

import (
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/world"
)

// checker is the state of one cluster. No map of this package is iterated, unless its keys are sorted first.
type checker struct {
	world.NopObserver
	w        *world.World
	brokers  []*broker
	patterns map[string]*regexp.Regexp
	local    map[storedOffset]bool // the offsets that clients of this cluster have committed
	drafts   []*metadata.Image     // that the controller has had after each request about ACLs or configs

	// The step in progress.
	node int
	now  event.Time
	wall int64
}

// broker is one incarnation of a broker.
type broker struct {
	*checker
	image     *metadata.Image // of the mirror manager
	announced *metadata.Image // of the router in the manager's worker
	links     []*link         // by name
	// pending has the continuation of each request of the manager, by sequence number.
	pending map[uint64]func(reply event.Body)
	round   *round // that has received the response of the step, if any
	statsAt event.Time

	defaults   configs // of topics
	defaultsOf *metadata.Image

	offsets  offsetChecker
	requests requestChecker
}

// Hooks returns the hooks that attach the model to one cluster with the given number of nodes.
func Hooks(nodes int) world.Hooks {
	c := &checker{
		brokers: make([]*broker, nodes), patterns: map[string]*regexp.Regexp{}, local: map[storedOffset]bool{},
	}
	return world.Hooks{
		Observer: c,
		OnBoot:   c.onBoot,
		OnEvent:  func(_ *world.World, node int, _ *event.Event) { c.node = node },
		OnReply: func(_ *world.World, node int, id event.RequestID, req, reply event.Body) {
			c.brokers[node].requests.onReply(id, req, reply)
		},
	}
}

func (c *checker) onBoot(w *world.World, node int) {
	c.w = w
	c.brokers[node] = &broker{
		checker: c, pending: map[uint64]func(event.Body){},
		offsets: newOffsetChecker(c), requests: newRequestChecker(c),
	}
}

func (c *checker) failf(name property.Name, format string, args ...any) {
	c.w.Failf(name, "broker %d: %s", c.node, pretty.Sprintf(format, args...))
}

// Stepped implements event.Observer.
func (c *checker) Stepped(ev *event.Event, effects []event.Effect) {
	switch b := c.brokers[c.node]; ev.To.Role {
	case event.RoleRouter:
		if update, ok := ev.Body.(*event.ImageUpdate); ok && ev.To.Index == 0 {
			b.announced = update.Image.(*metadata.Image)
		}
		b.requests.stepped(ev)
	case event.RoleGroups:
		b.offsets.stepped(ev, effects)
	case event.RoleMirror:
		c.now, c.wall = ev.Now, ev.Wall
		b.managerStepped(ev, effects)
	}
}

func (b *broker) managerStepped(ev *event.Event, effects []event.Effect) {
	tick := ev.Kind == event.KindTick
	b.round = nil
	if update, ok := ev.Body.(*event.ImageUpdate); ok {
		b.adopt(update.Image.(*metadata.Image))
	} else if tick {
		for _, l := range b.links {
			l.beforeTick()
		}
	} else if then := b.pending[ev.RequestID.Seq]; then != nil {
		delete(b.pending, ev.RequestID.Seq)
		then(ev.Body)
	}

	for i := range effects {
		if e := &effects[i]; e.Op == event.OpSendRequest || e.Op == event.OpSendMachine {
			b.pending[e.RequestID.Seq] = b.onRequest(e.Body)
		}
	}

	if b.round != nil {
		b.round.afterStep()
	}
	for _, l := range b.links {
		l.afterStep()
		if tick {
			l.afterTick()
		}
	}
	if tick {
		b.checkImage()
		b.checkStats()
	}
}

// adopt starts, updates and ends links.
func (b *broker) adopt(im *metadata.Image) {
	previous := b.links
	b.image, b.links = im, nil
	for _, name := range im.Configured(event.ResourceMirror) {
		def := definitionOf(im, name)
		if def.promoted() || def.state == metadata.MirrorRestoring {
			continue
		}
		l := newLink(b)
		for _, old := range previous {
			if old.def.name == name && old.def.id == def.id {
				l = old
			}
		}
		b.links = append(b.links, l)
		l.update(def)
	}
	for _, l := range previous {
		if !slices.Contains(b.links, l) {
			l.close()
		}
	}
}

func (b *broker) checkImage() {
	if len(b.links) > 0 && b.image != b.announced {
		b.failf(property.MirrorSchedule, "the mirrors follow the metadata at offset %d, but the broker has reached %d",
			b.image.Offset(), b.announced.Offset())
	}
}

func (b *broker) settings() *metadata.Settings {
	return b.w.Broker(b.node).Settings().At(b.image, event.NodeID(b.node))
}

// onRequest checks a request of the manager, and returns the continuation for its response. That is nil after a
// failure.
func (b *broker) onRequest(body event.Body) func(event.Body) {
	if b.round != nil {
		return b.round.onRequest(body)
	}
	var tp event.TP
	switch req := body.(type) {
	case *event.MirrorCall:
		return b.onCall(req)
	case *event.ProbeMirror:
		tp = req.TP
	case *event.ShardProduce:
		tp = req.Items[0].TP
	case *event.ShardDeleteRecords:
		tp = req.TP[0]
	}
	for _, l := range b.links {
		if i := slices.IndexFunc(l.copies, func(p *partition) bool { return p.tp == tp }); i >= 0 {
			return l.copies[i].onShardRequest(body)
		}
	}
	b.failf(property.MirrorSteps, "%s concerns no partition that this broker copies", pretty.Name(body))
	return nil
}

func (b *broker) onCall(call *event.MirrorCall) func(event.Body) {
	name := call.Mirror
	if keyed, ok := call.Request.(event.KeyedRequest); ok && call.Source == nil {
		name = strings.TrimPrefix(keyed.CoordinatorKey(), metadata.MirrorGroupPrefix)
	}
	i := slices.IndexFunc(b.links, func(l *link) bool { return l.def.name == name })
	if i < 0 {
		b.failf(property.MirrorSteps, "%s is sent for mirror %q, which is not active", pretty.Name(call.Request), name)
		return nil
	}
	return b.links[i].onCall(call)
}

// onResult returns a continuation for a MirrorCall. then receives nil if the call has failed.
func onResult[R event.Body](then func(reply R)) func(event.Body) {
	return func(body event.Body) {
		reply, _ := body.(*event.MirrorResult).Reply.(R)
		then(reply)
	}
}
