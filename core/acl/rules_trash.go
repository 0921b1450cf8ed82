package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A deleted topic is governed by the ACLs of the name that it had.

// filterTrash removes the deleted topics that the client may not describe.
func (a access) filterTrash(reply *event.DescribeConfigsReply) {
	for i := range reply.Resources {
		if r := &reply.Resources[i]; r.Type == event.ResourceDeletedTopic {
			r.Configs = slices.DeleteFunc(r.Configs, func(c event.Config) bool {
				name, _ := metadata.SplitTrashName(c.Key)
				return !a.seesTopic(name)
			})
		}
	}
}

// alterDeletedTopic requires DELETE for a purge. To undelete, the client must also be allowed to create the topic. If
// it chooses another name, and so other ACLs, it must be allowed to read the records.
func (a access) alterDeletedTopic(r *event.ConfigAlteration) event.Failure {
	name, _ := metadata.SplitTrashName(r.Name)
	var f event.Failure
	if !a.mayOnCluster(event.ACLDelete) {
		f = a.topic(event.ACLDelete, name)
	}
	if len(r.Ops) == 0 || r.Ops[0].Key != metadata.UndeleteKey {
		return f
	}

	newName := r.Ops[0].Value
	f = cmp.Or(f, a.create(newName))
	if newName != name {
		f = cmp.Or(f, a.topic(event.ACLRead, name))
	}
	if len(r.Ops) > 1 {
		f = cmp.Or(f, a.topic(event.ACLAlterConfigs, newName))
	}
	return f
}
