package group

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// This file has the errors for requests that exceed a limit, in the APIs whose responses carry a message.

// creationFailure explains the code with which findOrCreate has refused to create a group.
func (c *Coordinator) creationFailure(id event.GroupID, code event.Code) event.Failure {
	switch {
	case code == event.CodeInvalidGroupID:
		return failure(code, "The group ID has %d bytes, but at most %d are allowed.", len(id), c.maxGroupID())
	case len(c.groups) >= c.cfg.maxGroups:
		return failure(code, "Group %s cannot be created, because its coordinator has %d groups and %s=%d: delete "+
			"unused groups with `highwater group delete`, or raise the limit.",
			id, len(c.groups), metadata.MaxGroupsConfig, c.cfg.maxGroups)
	}
	return outOfMemory(code, string(id))
}

func outOfMemory(code event.Code, groupID string) event.Failure {
	return failure(code, "The coordinator of group %s is full, or the principal has used up its share of it: delete "+
		"unused groups with `highwater group delete`, or raise memory.max.bytes. `highwater cluster status` names the "+
		"limit.", groupID)
}

// tooManyMembers is the error for a new member of a group that has reached the limit in the named config.
func tooManyMembers(groupID string, members int, config string, limit int) event.Failure {
	return failure(event.CodeGroupMaxSizeReached, "Group %s is full, because it has %d members and %s=%d: stop a "+
		"member, or raise the limit.", groupID, members, config, limit)
}

func groupTooLarge(groupID string, bytes, limit int) event.Failure {
	return failure(event.CodeGroupMaxSizeReached, "The members of group %s would take %d bytes, but at most %d are "+
		"allowed: use fewer members, or subscribe to fewer topics.", groupID, bytes, limit)
}

func memberTooLarge(code event.Code, bytes, limit int) event.Failure {
	return failure(code, "The member's IDs and subscription take %d bytes, but at most %d are allowed: subscribe to "+
		"fewer topics, or use shorter IDs.", bytes, limit)
}
