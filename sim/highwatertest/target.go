package highwatertest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// Target selects the brokers or clients that a fault affects. It is resolved when the fault fires.
type Target struct {
	role   string
	name   string // topic, group, transactional ID or client
	number int    // broker ID or partition
}

const (
	roleBroker      = "broker"
	roleAll         = "all"
	roleController  = "controller"
	roleLeader      = "leader"
	roleFollower    = "follower"
	roleGroup       = "group-coordinator"
	roleTransaction = "transaction-coordinator"
	roleClient      = "client"
)

// Broker is the broker with the given ID.
func Broker(id int) Target { return Target{roleBroker, "", id} }

// AllBrokers is every broker that is running.
func AllBrokers() Target { return Target{role: roleAll} }

// Controller is the active controller.
func Controller() Target { return Target{role: roleController} }

// Leader is the leader of a partition.
func Leader(topic string, partition int) Target { return Target{roleLeader, topic, partition} }

// Follower is the first running follower of a partition.
func Follower(topic string, partition int) Target { return Target{roleFollower, topic, partition} }

// GroupCoordinator is the coordinator of a group. There is none until a client has used the group.
func GroupCoordinator(group string) Target { return Target{roleGroup, group, 0} }

// TransactionCoordinator is the coordinator of a transactional ID. There is none until a client has used the ID.
func TransactionCoordinator(id string) Target { return Target{roleTransaction, id, 0} }

// Client is the clients with the given name. The name of an [Instance] is the one passed to [Cluster.Run]. Any other
// connection is named by the Kafka client ID of its first request. A final "*" matches any suffix, for applications
// that have several client IDs.
func Client(name string) Target { return Target{roleClient, name, 0} }

// matchesClient reports whether the name or pattern of a Client matches a client. An empty pattern matches all.
func matchesClient(pattern, client string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(client, prefix)
	}
	return pattern == "" || pattern == client
}

// String formats t as ParseFault reads it.
func (t Target) String() string {
	switch t.role {
	case roleBroker:
		return fmt.Sprintf("%s:%d", t.role, t.number)
	case roleLeader, roleFollower:
		return fmt.Sprintf("%s:%s:%d", t.role, t.name, t.number)
	case roleGroup, roleTransaction, roleClient:
		return t.role + ":" + t.name
	}
	return t.role
}

// GoString is String, so that rapid prints targets readably.
func (t Target) GoString() string { return t.String() }

func parseTarget(text string) (t Target, err error) {
	role, rest, _ := strings.Cut(text, ":")
	valid := false
	t.role = role
	switch role {
	case roleAll, roleController:
		valid = rest == ""
	case roleGroup, roleTransaction, roleClient:
		t.name, valid = rest, rest != ""
	case roleLeader, roleFollower:
		t.name, rest, _ = strings.Cut(rest, ":")
		fallthrough
	case roleBroker:
		t.number, err = strconv.Atoi(rest)
		valid = err == nil
	}
	if !valid {
		return t, fmt.Errorf("unknown target %q: use broker:ID, all, controller, leader:TOPIC:PARTITION, "+
			"follower:TOPIC:PARTITION, group-coordinator:GROUP, transaction-coordinator:ID or client:NAME", text)
	}
	return t, nil
}

func (t Target) isReplica() bool { return t.role == roleLeader || t.role == roleFollower }

func (t Target) isClient() bool { return t.role == roleClient }

// isLeader reports whether t is the leader of a partition, which may be one of an internal topic.
func (t Target) isLeader() bool {
	return t.role == roleLeader || t.role == roleGroup || t.role == roleTransaction
}

func (t Target) validate(brokers int) error {
	switch {
	case t.role == "":
		return errors.New("the target is the zero value")
	case t.isClient() && t.name == "":
		return errors.New("the client name is empty")
	case t.role == roleBroker && (t.number < 0 || t.number >= brokers):
		return fmt.Errorf("there is no broker %d: IDs are 0 to %d", t.number, brokers-1)
	case t.isReplica() && (t.number < 0 || metadata.BadTopicName(t.name) != ""):
		return fmt.Errorf("%s/%d is not a valid partition", t.name, t.number)
	}
	return nil
}

// existed reports whether the partition, group or transactional ID that t names, if any, has ever existed.
func (t Target) existed(w *simulation) bool {
	if t.isReplica() {
		return w.hadPartition(t.name, t.number)
	}
	return t.name == "" || t.isClient() || w.keyUsed(t.name)
}

// resolve returns at least one broker ID, or an error.
func (t Target) resolve(w *simulation) (ids []int, err error) {
	brokers := w.NodeCount()
	if err := t.validate(brokers); err != nil {
		return nil, err
	}
	switch t.role {
	case roleClient:
		return nil, fmt.Errorf("%s is not a broker", t)
	case roleBroker:
		ids = []int{t.number}
	case roleAll:
		for id := range brokers {
			if w.Up(id) {
				ids = append(ids, id)
			}
		}
	case roleController:
		latest := int32(-1)
		for id := range brokers {
			if epoch, leads := w.Leads(id); leads && epoch > latest {
				ids, latest = []int{id}, epoch
			}
		}
	default:
		if !t.isReplica() && !w.keyUsed(t.name) {
			return nil, fmt.Errorf("no client has used the ID %q", t.name)
		}
		_, p, err := t.partition(w.LatestImage())
		if err != nil {
			return nil, err
		}
		for _, id := range p.Replicas {
			if t.role != roleFollower && id == p.Leader || t.role == roleFollower && id != p.Leader && w.Up(int(id)) {
				return []int{int(id)}, nil
			}
		}
	}
	if ids == nil {
		return nil, fmt.Errorf("no running broker matches %s", t)
	}
	return ids, nil
}

// partition returns the partition whose leader or follower t is.
func (t Target) partition(im *metadata.Image) (*metadata.Topic, *metadata.Partition, error) {
	if im == nil {
		return nil, nil, errors.New("no broker is ready")
	}
	name := t.name
	switch t.role {
	case roleGroup:
		name = metadata.OffsetsTopic
	case roleTransaction:
		name = metadata.TransactionsTopic
	}
	switch topic := im.TopicNamed(name); {
	case topic == nil:
		return nil, nil, fmt.Errorf("topic %q does not exist", name)
	case !t.isReplica():
		return topic, topic.PartitionFor(t.name), nil
	case t.number >= int(topic.Count()):
		return nil, nil, fmt.Errorf("topic %q has no partition %d", name, t.number)
	default:
		return topic, topic.Partition(int32(t.number)), nil
	}
}
