package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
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
	f := cmp.Or(a.purge(req.Name), a.create(req.NewName), a.replace(req.NewName, req.Replace))
	if req.NewName != req.Name {
		f = cmp.Or(f, a.topic(event.ACLRead, req.Name))
		kept := a.image.Configs(event.ResourceTopic, metadata.TrashName(req.Name, req.ID))
		f = cmp.Or(f, a.schemaContextIn(req.NewName, kept))
	}
	if len(req.Configs) > 0 {
		f = cmp.Or(f, a.topic(event.ACLAlterConfigs, req.NewName), a.schemaContextIn(req.NewName, req.Configs))
	}
	return f
}

// replace requires the permission to delete the automatically created topic with the given ID, unless that is zero.
func (a access) replace(name string, id event.UUID) event.Failure {
	if id.IsZero() {
		return event.Failure{}
	}
	return a.purge(name)
}

// filterAutoCreated removes the topics that the client may not describe.
func (a access) filterAutoCreated(reply *event.ListAutoCreatedTopicsReply) {
	reply.Topics = slices.DeleteFunc(reply.Topics, func(t event.AutoCreatedTopic) bool { return !a.seesTopic(t.Name) })
}
