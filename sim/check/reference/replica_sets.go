package reference

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The rules in this file keep the copies of a partition. They hold for every change of the metadata, whether an
// operator, a leader or the controller itself has asked for it.

// partitionChange is the effect of one record on a partition.
type partitionChange struct {
	topic     *metadata.Topic
	old, next *metadata.Partition
}

func (c partitionChange) tp() event.TP { return c.topic.TP(c.next.Number) }

func (c partitionChange) name() event.PartitionNamed {
	return event.PartitionNamed{Name: c.topic.Name, Partition: c.next.Number}
}

func (c partitionChange) String() string {
	return fmt.Sprintf("%s-%d %s", c.topic.Name, c.next.Number, describeChange(c.old, c.next))
}

// describeChange gives the state of a partition before a change, which may be nil, and the fields that differ after it.
func describeChange(old, next *metadata.Partition) string {
	if old == nil {
		return "is created with " + describePartition(next)
	}
	return fmt.Sprintf("had %s, and changes %s", describePartition(old), pretty.Diff(*old, *next))
}

func describePartition(p *metadata.Partition) string {
	if p == nil {
		return "no such partition"
	}
	return fmt.Sprintf("leader %d in epoch %d, partition epoch %d, replicas %v, ISR %v and ELR %v",
		p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.Replicas, p.ISR, p.ELR)
}

// minISR returns the number of in-sync replicas that the changed partition needs under the configs of im.
func (c partitionChange) minISR(im *metadata.Image) int {
	configured := int(configsOf(im, 0, c.topic.Name).number("min.insync.replicas", 1))
	return min(configured, len(c.next.Replicas)-len(c.next.Adding))
}

// hasFullReplacement reports whether all replicas are in sync after c, or an in-sync new replica stands in for each
// original one that c removes.
func (c partitionChange) hasFullReplacement() bool {
	balance := 0
	for _, id := range c.old.Replicas {
		switch isNew := slices.Contains(c.old.Adding, id); {
		case isNew && slices.Contains(c.next.ISR, id):
			balance++
		case !isNew && !slices.Contains(c.next.Replicas, id):
			balance--
		}
	}
	return balance >= 0 || len(c.next.ISR) == len(c.next.Replicas)
}

// completesWhileDegraded reports whether c makes a new replica permanent while another is out of sync.
func (c partitionChange) completesWhileDegraded() bool {
	return len(c.old.Adding) > 0 && !c.next.IsReassigning() && slices.Contains(c.next.ISR, c.old.Adding[0]) &&
		len(c.next.ISR) < len(c.next.Replicas)
}

// changedPartitions omits the partitions that have changed more than once, whose states in between are unknown.
func changedPartitions(before, im *metadata.Image) (changes []partitionChange) {
	for t := range im.StoredTopics() {
		oldTopic := before.StoredTopic(t.ID)
		if oldTopic == nil || oldTopic == t {
			continue
		}
		for p := range t.Partitions() {
			if old := oldTopic.Partition(p.Number); old != nil && p.PartitionEpoch == old.PartitionEpoch+1 {
				changes = append(changes, partitionChange{t, old, p})
			}
		}
	}
	return changes
}

// describeUnsafeChange describes a rule that the step from before to im violates, or returns "".
func describeUnsafeChange(before, im *metadata.Image, changes []partitionChange) string {
	for b := range before.Brokers() {
		if im.Broker(b.Node) == nil && !b.Fenced {
			return fmt.Sprintf("broker %d is unregistered while it runs", b.Node)
		}
	}
	for _, c := range changes {
		for _, id := range slices.Concat(c.old.Replicas, c.next.Replicas) {
			if rule := c.brokenReplicaRule(before, im, id); rule != "" {
				return fmt.Sprintf("broker %d %s: %s", id, rule, c)
			}
		}
	}
	return ""
}

// brokenReplicaRule names a rule that c violates for the replica on one broker, or returns "". Other records of the
// same batch may precede or follow c, so a condition needs to hold in only one of the images.
func (c partitionChange) brokenReplicaRule(before, im *metadata.Image, id event.NodeID) string {
	old, p := c.old, c.next
	works := func(im *metadata.Image) bool { return !isFenced(im, id) && !im.Broker(id).InControlledShutdown }
	added, dropped := !slices.Contains(old.Replicas, id), !slices.Contains(p.Replicas, id)
	wasComplete, elected := isElectable(old, id), p.Leader == id && old.Leader != id
	switch {
	case dropped && wasComplete && len(p.ISR) < min(c.minISR(before), c.minISR(im)):
		return "loses a complete replica while too few others are in sync"
	case dropped && !slices.Contains(old.Adding, id) && !c.hasFullReplacement():
		return "loses its replica before a new one, or else all that remain, are in sync"
	case im.Broker(id) == nil && wasComplete && len(p.ISR)+len(p.ELR) == 0:
		return "is unregistered with the last complete replica"
	case added && isElectable(p, id):
		return "is electable with a replica that it has yet to copy"
	case (added || elected || !wasComplete && isElectable(p, id)) && !works(before) && !works(im):
		return "gets a replica, joins the ISR or is elected while it is fenced or shutting down"
	}
	return ""
}
