package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// A deleted topic is governed by the ACLs of the name that it had.

// filterTrash removes the deleted topics that the client may not describe.
func (a access) filterTrash(reply *event.ListDeletedTopicsReply) {
	reply.Topics = slices.DeleteFunc(reply.Topics, func(t event.DeletedTopic) bool { return !a.seesTopic(t.Name) })
}

func (a access) purge(name string) event.Failure {
	if a.mayOnCluster(event.ACLDelete) {
		return event.Failure{}
	}
	return a.topic(event.ACLDelete, name)
}

// undelete requires the permissions to purge the topic and to create it. A client that chooses another name, and so
// other ACLs, must also be allowed to read the records.
func (a access) undelete(req *event.UndeleteTopic) event.Failure {
	f := cmp.Or(a.purge(req.Name), a.create(req.NewName))
	if req.NewName != req.Name {
		f = cmp.Or(f, a.topic(event.ACLRead, req.Name))
	}
	if len(req.Configs) > 0 {
		f = cmp.Or(f, a.topic(event.ACLAlterConfigs, req.NewName))
	}
	return f
}
