package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller/placement"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// newTopic is the ID of a topic that is about to be created, and the replicas of each of its partitions.
type newTopic struct {
	id       event.UUID
	replicas [][]event.NodeID
}

// lazyPlacer returns a function that returns the placer for one request. That counts the cluster's replicas, which a
// rejected request or a manual assignment does not need. The function may be called only if a broker is active.
func (c *Controller) lazyPlacer(im *metadata.Image) func() *placement.Placer {
	var placer *placement.Placer
	return func() *placement.Placer {
		if placer == nil {
			placer = c.counter.NewPlacer(im, activeBrokers(im), c.cfg.Rand.Uint64())
		}
		return placer
	}
}

// placeTopic chooses the ID of a new topic and, unless they are assigned manually, its replicas.
func (c *Controller) placeTopic(
	im *metadata.Image, placer func() *placement.Placer, t *event.CreateTopic, budget int,
) (*newTopic, *rejection) {
	if len(t.Assignment) > 0 {
		plan, rej := placeManually(im, t, budget)
		if rej != nil {
			return nil, rej
		}
		if t.Restore != nil {
			return &newTopic{t.Restore.ID, plan}, nil
		}
		return &newTopic{c.newTopicID(im), plan}, nil
	}
	partitions, replicas := t.Partitions, int32(t.Replicas)
	if partitions == -1 {
		partitions = c.cfg.Settings.Int32(metadata.DefaultPartitions)
	}
	if replicas == -1 {
		replicas = c.defaultReplicas(im)
	}
	brokers, cordons := activeBrokers(im), checkCordons(im, int(replicas))
	switch {
	case replicas <= 0:
		return nil, reject(event.CodeInvalidReplicationFactor,
			"Replication factor must be at least 1, or -1 for the default, not %d.", replicas)
	case partitions <= 0:
		return nil, reject(event.CodeInvalidPartitions,
			"Number of partitions must be at least 1, or -1 for the default, not %d.", partitions)
	case int64(partitions) > int64(budget):
		return nil, reject(event.CodePolicyViolation, "A request may create at most %d partitions.",
			c.cfg.MaxPartitions)
	case cordons != nil:
		return nil, cordons
	case len(brokers) == 0:
		return nil, reject(event.CodeInvalidReplicationFactor, "All brokers are fenced or shutting down.")
	case int(replicas) > im.DataBrokerCount():
		return nil, reject(event.CodeInvalidReplicationFactor,
			"Replication factor %d is larger than the number of brokers, %d.", replicas, im.DataBrokerCount())
	}
	topic := &metadata.Topic{}
	if t.Restore != nil {
		topic.ID = t.Restore.ID
	} else {
		topic.ID = placer().ChooseID(int(partitions), func() event.UUID { return c.newTopicID(im) })
	}
	return &newTopic{topic.ID, placeReplicas(im, placer(), topic, int(partitions), int(replicas))}, nil
}

// defaultReplicas returns default.replication.factor. Unless an operator has set it, it follows from the number of
// voters, which need not be brokers, and is limited like that of the internal topics.
func (c *Controller) defaultReplicas(im *metadata.Image) int32 {
	replicas := c.cfg.Settings.Int32(metadata.DefaultReplicas)
	if mutant.Enabled(mutant.DefaultIgnoresBrokers) {
		return replicas
	}
	if c.cfg.Settings.IsSet(metadata.DefaultReplicas) {
		return replicas
	}
	return min(replicas, int32(max(im.InternalReplicas(c.cfg.Voters), 1)))
}

// placeReplicas places the next partitions of t on the active brokers. Only if those are too few does it also use
// inactive brokers, which catch up when they return.
func placeReplicas(
	im *metadata.Image, placer *placement.Placer, t *metadata.Topic, partitions, replicas int,
) [][]event.NodeID {
	plan := placer.Place(t, partitions, min(replicas, placer.Brokers()))
	if replicas <= placer.Brokers() {
		return plan
	}
	var inactive []event.NodeID
	for b := range im.Brokers() {
		if !b.IsActive() && !b.ControllerOnly() && !im.IsCordoned(b.Node) {
			inactive = append(inactive, b.Node)
		}
	}
	for p := range plan {
		for r := range replicas - placer.Brokers() {
			plan[p] = append(plan[p], inactive[(p+r)%len(inactive)])
		}
	}
	return plan
}

// activeBrokers returns the active brokers that accept new replicas.
func activeBrokers(im *metadata.Image) (brokers []*metadata.Broker) {
	for b := range im.Brokers() {
		if b.IsActive() && !b.ControllerOnly() && !im.IsCordoned(b.Node) {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

func placeManually(im *metadata.Image, t *event.CreateTopic, budget int) ([][]event.NodeID, *rejection) {
	if t.Partitions != -1 || t.Replicas != -1 {
		return nil, reject(event.CodeInvalidRequest,
			"Topic %q has an explicit assignment: its partition count and replication factor must be -1.", t.Name)
	}
	if len(t.Assignment) > budget {
		return nil, reject(event.CodePolicyViolation,
			"The assignment has %d partitions, which exceeds the limit per request.",
			len(t.Assignment))
	}
	plan := make([][]event.NodeID, len(t.Assignment))
	for _, a := range t.Assignment {
		if a.Partition < 0 || int(a.Partition) >= len(plan) || plan[a.Partition] != nil {
			return nil, reject(event.CodeInvalidReplicaAssignment,
				"Partitions must be numbered from 0, each once; partition %d is not.", a.Partition)
		}
		if rej := checkReplicas(im, a, nil); rej != nil {
			return nil, rej
		}
		if len(a.Replicas) != len(t.Assignment[0].Replicas) {
			return nil, reject(event.CodeInvalidReplicaAssignment, "Partition %d has %d replicas, partition %d has %d.",
				a.Partition, len(a.Replicas), t.Assignment[0].Partition, len(t.Assignment[0].Replicas))
		}
		plan[a.Partition] = slices.Clone(a.Replicas)
	}
	return plan, nil
}

// checkCordons rejects a replication factor that only cordoned brokers put out of reach.
func checkCordons(im *metadata.Image, replicas int) *rejection {
	var cordoned []event.NodeID
	for b := range im.Brokers() {
		if !b.ControllerOnly() && im.IsCordoned(b.Node) {
			cordoned = append(cordoned, b.Node)
		}
	}
	if open := im.DataBrokerCount() - len(cordoned); len(cordoned) > 0 && replicas > open {
		return reject(event.CodeInvalidReplicationFactor, "Replication factor %d is larger than the %d broker(s) that "+
			"accept replicas: all log directories of brokers %v are cordoned. Change their %s.",
			replicas, open, cordoned, metadata.CordonedDirs)
	}
	return nil
}

// checkReplicas validates a manual assignment. existing lists the replicas that the partition has.
func checkReplicas(im *metadata.Image, a event.PartitionAssignment, existing []event.NodeID) *rejection {
	if len(a.Replicas) == 0 {
		return reject(event.CodeInvalidReplicaAssignment, "Partition %d has no replicas.", a.Partition)
	}
	for i, node := range a.Replicas {
		if im.Broker(node) == nil {
			return reject(event.CodeInvalidReplicaAssignment, "Partition %d names broker %d, which is not registered.",
				a.Partition, node)
		}
		if im.Broker(node).ControllerOnly() {
			return reject(event.CodeInvalidReplicaAssignment,
				"Partition %d names node %d, which has process.roles=controller.", a.Partition, node)
		}
		if im.IsCordoned(node) && !slices.Contains(existing, node) {
			return reject(event.CodeInvalidReplicaAssignment,
				"Partition %d names broker %d, but all its log directories are cordoned.", a.Partition, node)
		}
		if slices.Contains(a.Replicas[:i], node) {
			return reject(event.CodeInvalidReplicaAssignment, "Partition %d names broker %d twice.", a.Partition, node)
		}
	}
	// Without an active replica, the ISR would be empty.
	if !slices.ContainsFunc(a.Replicas, func(n event.NodeID) bool { return im.Broker(n).IsActive() }) {
		return reject(event.CodeInvalidReplicaAssignment,
			"All brokers assigned to partition %d are fenced or shutting down.",
			a.Partition)
	}
	return nil
}
