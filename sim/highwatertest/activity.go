package highwatertest

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// maxActivityBrokers bounds Activity.Brokers.
const maxActivityBrokers = 32

// Activity summarizes the requests of one API that one client has sent. For Fetch and ShareFetch it counts the
// responses with records, as the trigger [Response] does.
type Activity struct {
	Client      string
	Instance    bool // Cluster.Run has started the client, so Kill works on it
	API         kmsg.Key
	Count       int
	First, Last time.Duration // since the cluster became ready
	Brokers     []Target      // up to 32 leaders or coordinators that the requests were for; empty for other APIs
	Group       string        // the last group that the requests were for, if any
	WeakAcks    bool          // some Produce request had acks=0 or acks=1
}

// Activity returns what the clients have done so far, sorted by client and API. It has at most 4,096 elements, and also
// works after Close. The default schedule of package faultgen is derived from it.
func (c *Cluster) Activity() (list []Activity) {
	c.lock()
	defer c.unlock()
	for _, recorded := range c.history.activity {
		a := *recorded
		a.Brokers = slices.SortedFunc(slices.Values(a.Brokers), func(s, t Target) int {
			return cmp.Compare(s.String(), t.String())
		})
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b Activity) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.API, b.API))
	})
	return list
}

type clientAPI struct {
	client string
	api    kmsg.Key
}

func isFetch(api kmsg.Key) bool { return api == kmsg.Fetch || api == kmsg.ShareFetch }

// countCall adds a call to the activity of k's client. reply is nil unless the call is a fetch.
func (h *history) countCall(k *conn, call cluster.Call, reply event.Body) {
	key := clientAPI{k.client, kmsg.Key(call.API)}
	a := h.activity[key]
	if a == nil {
		if validateAPI(key.api) != nil {
			return // no fault can name it
		}
		a = &Activity{Client: k.client, Instance: k.process != nil, API: key.api, First: h.cluster.elapsed()}
		h.activity.set(key, a)
	}
	a.Count++
	a.Last = h.cluster.elapsed()
	h.addBrokers(a, call.Request, reply)
}

func (h *history) addBrokers(a *Activity, request, reply event.Body) {
	switch req := request.(type) {
	case *event.Produce:
		a.WeakAcks = a.WeakAcks || req.Acks != -1
		for i := range req.Partitions {
			p := &req.Partitions[i]
			h.addLeader(a, h.partition(p.Name, p.ID, p.Partition))
		}
	case *event.Fetch:
		for _, s := range h.fetched(req, reply.(*event.FetchReply)) {
			h.addLeader(a, s.partition)
		}
	case *event.ShareFetch:
		for _, p := range req.Partitions {
			h.addLeader(a, h.partition("", p.TP.Topic, p.TP.Partition))
		}
	case *event.GroupBatch:
		for _, item := range req.Items {
			h.addBrokers(a, item, nil)
		}
	case event.KeyedRequest:
		switch key := req.CoordinatorKey(); {
		case key == "":
		case slices.Contains(txnAPIs, a.API):
			a.addBroker(TransactionCoordinator(key))
		case slices.Contains(groupAPIs, a.API):
			a.Group = key
			a.addBroker(GroupCoordinator(key))
		}
	}
}

func (h *history) addLeader(a *Activity, p partition) {
	if t := Leader(p.topic, int(p.number)); p.number >= 0 && t.existed(h.cluster.sim) {
		a.addBroker(t)
	}
}

func (a *Activity) addBroker(t Target) {
	if len(a.Brokers) < maxActivityBrokers && !slices.Contains(a.Brokers, t) {
		a.Brokers = append(a.Brokers, t)
	}
}
