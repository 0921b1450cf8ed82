package streams

import (
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// Role is the way in which a member runs a task.
type Role byte

// Roles.
const (
	Active  Role = iota + 1 // it processes the task's input
	Standby                 // it keeps a copy of the task's state
)

// Key returns the topic ID that stands for the tasks of a subtopology in a role. It does not depend on the topology,
// so that stored tasks can be loaded in any order. NewTopology rejects subtopologies with equal keys.
func Key(subtopology string, role Role) event.UUID {
	key := event.UUID{byte(role)}
	copy(key[1:8], subtopology)
	binary.BigEndian.PutUint64(key[8:], rand.Label(subtopology))
	return key
}

// RoleOf returns the role of a task.
func RoleOf(task event.TP) Role { return Role(task.Topic[0]) }

// As returns the same task in the given role.
func As(role Role, task event.TP) event.TP {
	task.Topic[0] = byte(role)
	return task
}

// Flatten returns the tasks as a sorted set, which is nil only if tasks is. A warm-up task counts as a standby.
func Flatten(tasks *event.Tasks) []event.TP {
	if tasks == nil {
		return nil
	}
	set := []event.TP{}
	add := func(role Role, list []event.TaskIDs) {
		for _, ids := range list {
			key := Key(ids.Subtopology, role)
			for _, partition := range ids.Partitions {
				set = append(set, event.TP{Topic: key, Partition: partition})
			}
		}
	}
	add(Active, tasks.Active)
	add(Standby, tasks.Standby)
	add(Standby, tasks.Warmup)
	slices.SortFunc(set, event.TP.Compare)
	return slices.Compact(set)
}

// Membership returns the part of req that has the same meaning in KIP-848, with tasks in place of partitions.
func Membership(req *event.StreamsHeartbeat) *event.ConsumerHeartbeat {
	return &event.ConsumerHeartbeat{
		GroupID: req.GroupID, Member: req.Member, Client: req.Client, Epoch: req.Epoch, Rack: req.Rack,
		RebalanceTimeoutMs: req.RebalanceTimeoutMs, Owned: Flatten(req.Owned),
	}
}

// Tasks reverses Flatten. It omits the tasks of subtopologies that t lacks.
func (t *Topology) Tasks(set []event.TP) (tasks event.Tasks) {
	for _, task := range set {
		s := t.Subtopology(task)
		if s == nil {
			continue
		}
		list := &tasks.Active
		if RoleOf(task) == Standby {
			list = &tasks.Standby
		}
		if len(*list) == 0 || (*list)[len(*list)-1].Subtopology != s.ID {
			*list = append(*list, event.TaskIDs{Subtopology: s.ID})
		}
		last := &(*list)[len(*list)-1]
		last.Partitions = append(last.Partitions, task.Partition)
	}
	return tasks
}
