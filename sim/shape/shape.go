// Package shape gives a simulated cluster the nodes, configs and topics of a cluster file.
//
//	clusterfile.File --Nodes--> world.Shape --> world.External <--CreateTopics
//
// The simulator numbers its nodes from 0, so a node's ID there is its index in clusterfile.File.Nodes. Package trial
// injects failures into such a cluster, and highwatertest serves it to applications. Start reading at Nodes.
package shape

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// MaxDisks is the most disks that a simulated node has. Each has one shard.
const MaxDisks = 4

// Disks returns the number of disks with which n is simulated.
func Disks(n *clusterfile.Node) int {
	if n.Dedicated {
		return 1
	}
	return min(n.Disks, MaxDisks)
}

// unsimulatedPrefixes begin the broker and topic configs that need users, an object store, a schema registry, real
// paths or the real IDs of brokers.
var unsimulatedPrefixes = []string{
	"authorizer.", "allow.everyone.", "super.users", "remote.", "log.remote.", "local.retention.",
	"log.local.retention.", "schema.", "confluent.", "cordoned.", metadata.LeaderThrottledReplicas,
	metadata.FollowerThrottledReplicas,
}

// Simulates reports whether a simulated cluster gets a config of the core or of a topic.
func Simulates(key string) bool {
	return !slices.ContainsFunc(unsimulatedPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Nodes returns the nodes of f for world.ExternalConfig, whose Configs take precedence over those of f.
func Nodes(f *clusterfile.File) *world.Shape {
	s := &world.Shape{Controllers: len(f.Nodes) - len(f.Brokers())}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		s.Nodes = append(s.Nodes, fault.UserNode{Rack: n.Rack, Voter: n.Voter, Disks: Disks(n)})
	}
	byDefault := slices.ContainsFunc(f.Nodes, func(n clusterfile.Node) bool {
		return slices.Contains(n.Core, event.ConfigEntry{Key: metadata.UncleanElection, Value: "true"})
	})
	widest := 0
	for _, t := range f.Topics {
		own, set := t.Configs[metadata.UncleanElection]
		if strings.EqualFold(own, "true") || !set && byDefault && !metadata.InternalTopic(t.Name) {
			s.Unclean = append(s.Unclean, t.Name)
		}
		widest = max(widest, t.Partitions)
	}
	replicas := (&config.Config{Quorum: make([]event.Voter, len(f.Voters()))}).DefaultReplicas()
	s.Configure = func(node int, c *broker.Config) {
		n := &f.Nodes[node]
		c.Replicas, c.Lag = replicas, event.Time(n.ReplicaLag)
		c.Configs = slices.Clone(c.Configs)
		for _, e := range n.Core {
			same := func(other event.ConfigEntry) bool { return other.Key == e.Key }
			if Simulates(e.Key) && !slices.ContainsFunc(c.Configs, same) {
				c.Configs = append(c.Configs, e)
			}
		}
		if widest > partitionsPerRequest { // The topic must fit in one metadata batch, as it does in production.
			c.Metadata.ChunkSize, c.Metadata.MaxFrame, c.Metadata.MaxChunks = 4<<20, 4<<20, 4
		}
	}
	return s
}

// partitionsPerRequest is how many partitions fit in a metadata batch of a world.External, even as separate topics.
const partitionsPerRequest = 400

// CreateTopics creates the topics of f in a cluster that has its nodes.
func CreateTopics(x *world.External, f *clusterfile.File) error {
	for rest := f.Topics; len(rest) > 0; {
		req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000}
		for size := 0; len(rest) > 0 && (size == 0 || size+rest[0].Partitions <= partitionsPerRequest); {
			req.Topics = append(req.Topics, definition(f, &rest[0]))
			size += rest[0].Partitions
			rest = rest[1:]
		}
		resp, ok := x.Request(0, req).(*kmsg.CreateTopicsResponse)
		if !ok {
			return fmt.Errorf("create topic %q: the broker closed the connection", req.Topics[0].Topic)
		}
		for _, t := range resp.Topics {
			if t.ErrorCode != 0 {
				return fmt.Errorf("create topic %q: error %s: %s", t.Topic, event.Code(t.ErrorCode),
					*cmp.Or(t.ErrorMessage, new("")))
			}
		}
	}
	return nil
}

func definition(f *clusterfile.File, t *clusterfile.Topic) kmsg.CreateTopicsRequestTopic {
	def := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: -1, ReplicationFactor: -1}
	if t.Placement == nil {
		def.NumPartitions, def.ReplicationFactor = int32(t.Partitions), int16(cmp.Or(t.Replicas, -1))
	}
	for number, ids := range t.Placement {
		a := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(number)}
		for _, id := range ids {
			a.Replicas = append(a.Replicas, int32(f.Index(id)))
		}
		def.ReplicaAssignment = append(def.ReplicaAssignment, a)
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		if Simulates(key) {
			def.Configs = append(def.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(t.Configs[key])})
		}
	}
	return def
}
