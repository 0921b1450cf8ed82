package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	watchInterval = 500 * time.Millisecond
	// watchTimeout is the time after which a broker counts as unresponsive.
	watchTimeout = 3 * time.Second
	maxBrokers   = 1000
	maxEvents    = 10_000
)

// watcher asks every broker for the metadata of the run's topics. It records faults and leader changes, and notices
// when the cluster has lost a topic, which the other clients take for a reason to try again.
type watcher struct {
	run     *Run
	ctx     context.Context
	cancel  context.CancelFunc
	polling sync.WaitGroup

	mu         sync.Mutex
	brokers    map[int32]*watchedBroker
	partitions map[string]*watchedPartition
	events     []*Event // the first maxEvents
}

type watchedBroker struct {
	Broker
	down, behind *Event          // the events that have not ended, or nil
	knows        map[*topic]bool // according to its last response; empty while it is down
}

type watchedPartition struct {
	first, leader, epoch int32
	behind               []int32 // the replicas outside the ISR, according to the leader
}

func startWatcher(r *Run) *watcher {
	w := &watcher{run: r, brokers: map[int32]*watchedBroker{}, partitions: map[string]*watchedPartition{}}
	w.ctx, w.cancel = context.WithCancel(r.ctx)
	w.polling.Go(w.watchTopics)
	return w
}

func (w *watcher) stop() {
	w.cancel()
	w.polling.Wait()
}

// repeat calls poll at intervals until the watcher stops.
func (w *watcher) repeat(poll func(context.Context)) {
	for w.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(w.ctx, watchTimeout)
		poll(ctx)
		cancel()
		_ = retry.Sleep(w.ctx, watchInterval) // The loop's condition checks the context.
	}
}

func (w *watcher) newClient(options ...kgo.Opt) *client {
	return &client{run: w.run, options: append(options, kgo.RequestTimeoutOverhead(watchTimeout))}
}

func (w *watcher) request() *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{}
	for _, t := range w.run.owned.topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &t.name})
	}
	return req
}

// watchTopics finds the brokers, and ends the run if a topic is lost.
func (w *watcher) watchTopics() {
	c := w.newClient()
	defer c.close()
	w.repeat(func(ctx context.Context) {
		cl, err := c.open()
		if err != nil {
			return
		}
		resp, err := w.request().RequestWith(ctx, cl)
		if err != nil {
			c.close() // The next client begins with the bootstrap servers.
			return
		}
		w.addBrokers(resp.Brokers)
		lost := false
		for _, t := range w.run.owned.topics {
			if reason := w.findLoss(ctx, cl, t, resp); reason != "" {
				w.reportLoss(t, reason)
				lost = true
			}
		}
		if lost {
			w.run.abandon()
		}
	})
}

// findLoss returns why t is lost, or "" if there is no proof of that.
func (w *watcher) findLoss(ctx context.Context, cl *kgo.Client, t *topic, resp *kmsg.MetadataResponse) string {
	_, err := t.find(resp)
	switch {
	case err == nil || w.isKnown(t):
	case errors.Is(err, errReplaced), errors.Is(err, errShrunk):
		return err.Error()
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		// The metadata of brokers may be old, but the controller decides whether a name is free.
		for _, replicas := range []int16{int16(t.replicas), 1} {
			results, err := kadm.NewClient(cl).ValidateCreateTopics(ctx, t.partitions, replicas, nil, t.name)
			if err == nil && len(results) == 1 && results.Error() == nil {
				return "the brokers and the controller say that it does not exist"
			}
		}
	}
	return ""
}

func (w *watcher) isKnown(t *topic) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range w.brokers {
		if b.knows[t] || b.knows == nil { // The map is nil until the broker has been asked.
			return true
		}
	}
	return false
}

func (w *watcher) reportLoss(t *topic, reason string) {
	t.lost.Store(true)
	now := time.Now()
	for index := range t.partitions {
		w.run.results.addAnomaly(Anomaly{
			Property: property.LostRecord, Target: t.partitionName(index), From: now, To: now,
			Detail: fmt.Sprintf("topic %s is lost: %s", t.name, reason),
		})
	}
}

func (w *watcher) addBrokers(listed []kmsg.MetadataResponseBroker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range listed {
		b := w.brokers[l.NodeID]
		if b == nil && len(w.brokers) == maxBrokers {
			continue
		}
		if b == nil {
			b = &watchedBroker{Broker: Broker{ID: l.NodeID}}
			w.brokers[l.NodeID] = b
			w.polling.Go(func() { w.watchBroker(b) })
		}
		b.Address = net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		if l.Rack != nil {
			b.Rack = *l.Rack
		}
	}
}

// watchBroker polls b at its address, so it continues while the cluster does not list b.
func (w *watcher) watchBroker(b *watchedBroker) {
	c, connected := w.newClient(), ""
	w.repeat(func(ctx context.Context) {
		w.mu.Lock()
		address := b.Address
		w.mu.Unlock()
		if address != connected {
			c.close()
			c = w.newClient(kgo.SeedBrokers(address))
			connected = address
		}
		begun := time.Now()
		var resp *kmsg.MetadataResponse
		cl, err := c.open()
		if err == nil {
			resp, err = w.request().RequestWith(ctx, cl.SeedBrokers()[0])
		}
		if w.ctx.Err() == nil && w.run.ctx.Err() == nil {
			w.observe(b, begun, resp, err)
		}
	})
	c.close()
}

// observe records the result of one request to b.
func (w *watcher) observe(b *watchedBroker, begun time.Time, resp *kmsg.MetadataResponse, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b.knows = map[*topic]bool{}
	if err != nil {
		kind := Unreachable
		if describeError(err) == noResponse {
			kind = Unresponsive
		}
		if b.down == nil {
			b.down = w.addEvent(Event{Kind: kind, Broker: b.ID, From: begun})
		}
		return
	}
	endEvent(&b.down)
	for _, t := range w.run.owned.topics {
		found, err := t.find(resp)
		if err != nil {
			continue
		}
		b.knows[t] = true
		for index, now := range found.Partitions[:t.partitions] {
			p := w.observeLeader(t.partitionName(int32(index)), now.Leader, now.Epoch)
			if now.Leader == b.ID && now.Epoch == p.epoch {
				p.behind = slices.DeleteFunc(now.Replicas, func(id int32) bool { return slices.Contains(now.ISR, id) })
			}
		}
	}
	w.observeReplicas()
}

// observeLeader records a leader, unless another broker has already named a later one.
func (w *watcher) observeLeader(target string, leader, epoch int32) *watchedPartition {
	p := w.partitions[target]
	if p == nil || p.first < 0 {
		p = &watchedPartition{first: leader, leader: leader, epoch: epoch}
		w.partitions[target] = p
	}
	if leader != p.leader && (epoch > p.epoch || epoch == p.epoch && leader >= 0) {
		now := time.Now()
		w.addEvent(Event{Kind: LeaderChange, Broker: leader, Target: target, From: now, To: now})
		p.leader = leader
	}
	p.epoch = max(p.epoch, epoch)
	return p
}

func (w *watcher) observeReplicas() {
	behind := map[int32]bool{}
	for _, p := range w.partitions {
		for _, id := range p.behind {
			behind[id] = true
		}
	}
	for id, b := range w.brokers {
		if !behind[id] {
			endEvent(&b.behind)
		} else if b.behind == nil {
			b.behind = w.addEvent(Event{Kind: OutOfSync, Broker: id, From: time.Now()})
		}
	}
}

func (w *watcher) addEvent(e Event) *Event {
	if len(w.events) < maxEvents {
		w.events = append(w.events, &e)
	}
	w.run.results.count(func(t *Totals) {
		switch e.Kind {
		case LeaderChange:
			t.LeaderChanges++
		case OutOfSync:
			t.OutOfSync++
		default:
			t.BrokerFaults++
		}
	})
	return &e
}

func endEvent(open **Event) {
	if *open != nil {
		(*open).To = time.Now()
		*open = nil
	}
}

// addCluster adds the brokers and the events to the report. The watcher must have stopped.
func (w *watcher) addCluster(r *Report) {
	r.Brokers, r.Events, r.FirstLeaders = []Broker{}, []Event{}, map[string]int32{}
	for _, id := range slices.Sorted(maps.Keys(w.brokers)) {
		r.Brokers = append(r.Brokers, w.brokers[id].Broker)
	}
	for target, p := range w.partitions {
		r.FirstLeaders[target] = p.first
	}
	for _, recorded := range w.events {
		e := *recorded
		e.Unfinished = e.To.IsZero()
		e.To = cmp.Or(e.To, r.Ended)
		r.Events = append(r.Events, e)
	}
	slices.SortStableFunc(r.Events, func(a, b Event) int { return a.From.Compare(b.From) })
}
