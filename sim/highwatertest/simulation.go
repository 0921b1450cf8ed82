package highwatertest

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// simulation is a simulated cluster, and the groups, transactional IDs and topics that it has had. Its maps are never
// iterated.
type simulation struct {
	*cluster.Cluster
	keys    map[string]bool
	topics  map[string]int32 // the highest partition count
	scanned int64            // metadata offset at the last update of topics
}

func newSimulation(cfg cluster.Config) *simulation {
	s := &simulation{Cluster: cluster.New(cfg), keys: map[string]bool{}, topics: map[string]int32{}}
	s.Attach(cluster.Hooks{
		OnEvent: func(_ *cluster.Cluster, _ int, ev *event.Event) { s.noteKeys(ev.Body) }, OnStepped: s.noteTopics,
	})
	return s
}

// maxKeys is the number of coordinator keys, or of topics, after which all count as used.
const maxKeys = 1 << 16

// keyUsed reports whether a client has sent a request for a group or transactional ID.
func (s *simulation) keyUsed(key string) bool { return s.keys[key] || len(s.keys) >= maxKeys }

func (s *simulation) noteKeys(body event.Body) {
	switch req := body.(type) {
	case *event.GroupBatch:
		for _, item := range req.Items {
			s.noteKeys(item)
		}
	case event.KeyedRequest:
		if key := req.CoordinatorKey(); !s.keyUsed(key) {
			s.keys[key] = true
		}
	}
}

// hadPartition reports whether a partition exists or has existed.
func (s *simulation) hadPartition(topic string, partition int) bool {
	return partition < int(s.topics[topic]) || len(s.topics) >= maxKeys
}

func (s *simulation) noteTopics(cl *cluster.Cluster, node int) {
	if im := cl.Image(node); im != nil && im.Offset() > s.scanned && len(s.topics) < maxKeys {
		s.scanned = im.Offset()
		for t := range im.Topics() {
			s.topics[t.Name] = max(s.topics[t.Name], t.Count())
		}
	}
}
