// Package shape gives a simulated cluster the nodes, configs and topics of a cluster file.
//
//	clusterfile.File --Apply--> cluster.Config --> cluster.Cluster <--CreateTopics
//
// The simulator numbers its nodes from 0, so a node's ID there is its index in clusterfile.File.Nodes. Package trial
// injects failures into such a cluster, and highwatertest serves it to applications. Start reading at Apply.
package shape

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/cluster"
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

// Apply gives cfg, a result of cluster.Production with an address for each node of f, the nodes and configs of f. The
// static configs that cfg already has take precedence. For that, the nodes get the dynamic configs of f as static ones.
func Apply(cfg *cluster.Config, f *clusterfile.File) {
	for i := range f.Nodes {
		n, simulated := &f.Nodes[i], &cfg.Nodes[i]
		simulated.Rack, simulated.Voter, simulated.Dedicated = n.Rack, n.Voter, n.Dedicated
		simulated.Shards = []int{Disks(n)}
		cfg.LogDirs = cfg.LogDirs || Disks(n) > 1
	}
	byDefault := slices.ContainsFunc(f.Settings(), func(s *metadata.Settings) bool {
		return s.Bool(metadata.UncleanElection)
	})
	widest := 0
	for _, t := range f.Topics {
		own, set := t.Configs[metadata.UncleanElection]
		if strings.EqualFold(own, "true") || !set && byDefault && !metadata.InternalTopic(t.Name) {
			cfg.Faults.Topics = append(cfg.Faults.Topics, cluster.TopicPolicy{Name: t.Name, Unclean: true})
		}
		widest = max(widest, t.Partitions)
	}
	replicas, base := f.DefaultReplicas(), cfg.Broker
	cfg.Broker = func(s cluster.Start) broker.Config {
		c, n := base(s), &f.Nodes[s.Node]
		c.Replicas, c.Lag = replicas, event.Time(n.ReplicaLag)
		c.Configs = slices.Clone(c.Configs)
		for _, e := range slices.Concat(entries(n.Dynamic), entries(f.Dynamic), n.Core) {
			same := func(other event.ConfigEntry) bool { return other.Key == e.Key }
			if Simulates(e.Key) && !slices.ContainsFunc(c.Configs, same) {
				c.Configs = append(c.Configs, e)
			}
		}
		if widest > partitionsPerRequest { // The topic must fit in one metadata batch, as it does in production.
			c.Metadata.ChunkSize, c.Metadata.MaxFrame, c.Metadata.MaxChunks = 4<<20, 4<<20, 4
		}
		return c
	}
}

// entries returns the dynamic configs that a simulated broker has, sorted by key.
func entries(configs map[string]string) (list []event.ConfigEntry) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if Simulates(key) && clusterfile.IsPortable(key) {
			list = append(list, event.ConfigEntry{Key: key, Value: configs[key]})
		}
	}
	return list
}

// partitionsPerRequest is how many partitions fit in a metadata batch of a cluster.Cluster, even as separate topics.
const partitionsPerRequest = 400

// StoreConfigs stores the dynamic configs of f in a cluster that has its nodes.
func StoreConfigs(cl *cluster.Cluster, f *clusterfile.File) error {
	req := &kmsg.IncrementalAlterConfigsRequest{}
	add := func(name string, configs map[string]string) {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
		r.ResourceName = name
		for _, e := range entries(configs) {
			r.Configs = append(r.Configs,
				kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: e.Key, Value: &e.Value})
		}
		if r.Configs != nil {
			req.Resources = append(req.Resources, r)
		}
	}
	add("", f.Dynamic)
	for node, n := range f.Nodes {
		add(strconv.Itoa(node), n.Dynamic)
	}
	if req.Resources == nil {
		return nil
	}
	resp, ok := cl.Request(0, req).(*kmsg.IncrementalAlterConfigsResponse)
	if !ok {
		return errors.New("the broker closed the connection")
	}
	for _, r := range resp.Resources {
		if err := responseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// CreateTopics creates the topics of f in a cluster that has its nodes. Their placement is complete once the
// cluster has converged.
func CreateTopics(cl *cluster.Cluster, f *clusterfile.File) error {
	for rest := f.Topics; len(rest) > 0; {
		req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000}
		for size := 0; len(rest) > 0 && (size == 0 || size+rest[0].Partitions <= partitionsPerRequest); {
			req.Topics = append(req.Topics, definition(f, &rest[0]))
			size += rest[0].Partitions
			rest = rest[1:]
		}
		resp, ok := cl.Request(0, req).(*kmsg.CreateTopicsResponse)
		if !ok {
			return fmt.Errorf("create topic %q: the broker closed the connection", req.Topics[0].Topic)
		}
		for _, t := range resp.Topics {
			if err := responseError(t.ErrorCode, t.ErrorMessage); err != nil {
				return fmt.Errorf("create topic %q: %w", t.Topic, err)
			}
		}
	}
	for i := range f.Topics {
		if err := addReplicas(cl, f, &f.Topics[i]); err != nil {
			return fmt.Errorf("place topic %q: %w", f.Topics[i].Name, err)
		}
	}
	return nil
}

// fewestReplicas returns the replication factor with which a topic is created, which is the same for all partitions.
func fewestReplicas(t *clusterfile.Topic) int {
	fewest := math.MaxInt
	for _, ids := range t.Placement {
		fewest = min(fewest, len(ids))
	}
	return fewest
}

// addReplicas starts to reassign the partitions of t that have more replicas than the others.
func addReplicas(cl *cluster.Cluster, f *clusterfile.File, t *clusterfile.Topic) error {
	moves, fewest := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: t.Name}, fewestReplicas(t)
	for number, ids := range t.Placement {
		if len(ids) > fewest {
			moves.Partitions = append(moves.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				Partition: int32(number), Replicas: indexes(f, ids),
			})
		}
	}
	if moves.Partitions == nil {
		return nil
	}
	resp, ok := cl.Request(0, &kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 30_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{moves},
	}).(*kmsg.AlterPartitionAssignmentsResponse)
	if !ok {
		return errors.New("the broker closed the connection")
	}
	err := responseError(resp.ErrorCode, resp.ErrorMessage)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, responseError(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

func responseError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("error %s: %s", event.Code(code), *cmp.Or(message, new("")))
}

// indexes returns the simulator's IDs of nodes.
func indexes(f *clusterfile.File, ids []int32) (nodes []int32) {
	for _, id := range ids {
		nodes = append(nodes, int32(f.Index(id)))
	}
	return nodes
}

func definition(f *clusterfile.File, t *clusterfile.Topic) kmsg.CreateTopicsRequestTopic {
	def := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: -1, ReplicationFactor: -1}
	if t.Placement == nil {
		def.NumPartitions, def.ReplicationFactor = int32(t.Partitions), int16(cmp.Or(t.Replicas, -1))
	}
	fewest := fewestReplicas(t)
	for number, ids := range t.Placement {
		def.ReplicaAssignment = append(def.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: int32(number), Replicas: indexes(f, ids[:fewest]),
		})
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		if Simulates(key) {
			def.Configs = append(def.Configs,
				kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(t.Configs[key])})
		}
	}
	return def
}
