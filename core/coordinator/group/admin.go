package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// listGroups returns the groups that pass the filters of req, which are sorted and in lower case.
func (c *Coordinator) listGroups(req *event.ListGroups) *event.ListGroupsReply {
	passes := func(filter []string, value string) bool {
		_, found := slices.BinarySearch(filter, strings.ToLower(value))
		return found || len(filter) == 0
	}

	if mutant.Enabled(mutant.GroupListIgnoresStates) {
		req = &event.ListGroups{Types: req.Types}
	}

	reply := &event.ListGroupsReply{}
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		listing := c.groups[id].membership.listing()
		if passes(req.States, listing.State) && passes(req.Types, listing.Type) {
			reply.Groups = append(reply.Groups, listing)
		}
	}
	return reply
}

// findAs returns a group's membership if it has type M, which is called kind in the error message.
func findAs[M membership](c *Coordinator, id event.GroupID, kind string) (m M, notFound event.Failure) {
	g := c.groups[string(id)]
	if g == nil {
		return m, failure(event.CodeGroupIDNotFound, "Group %s not found.", id)
	}
	m, ok := g.membership.(M)
	if !ok {
		return m, failure(event.CodeGroupIDNotFound, "Group %s is not a %s group.", id, kind)
	}
	return m, event.Failure{}
}

func failure(code event.Code, format string, args ...any) event.Failure {
	return event.Failure{Code: code, Reason: fmt.Sprintf(format, args...)}
}

// describeGroup describes a classic group. As in Kafka, only a stable group reports its protocol and metadata.
func (c *Coordinator) describeGroup(req *event.DescribeGroup) *event.DescribeGroupReply {
	g, notFound := findAs[*classicGroup](c, req.GroupID, "classic")
	if g == nil {
		return &event.DescribeGroupReply{Failure: notFound, State: stateDead}
	}

	reply := &event.DescribeGroupReply{State: g.state, ProtocolType: g.protocolType}
	for _, m := range g.members {
		described := event.ClassicMember{Member: m.Member, Client: m.client, Assignment: m.assignment}
		if g.state == stateStable {
			reply.Protocol = g.protocol
			described.Metadata = m.protocols.metadata(g.protocol)
		}
		reply.Members = append(reply.Members, described)
	}
	return reply
}

func (c *Coordinator) deleteGroup(req *event.DeleteGroup) event.Code {
	g := c.groups[string(req.GroupID)]
	switch {
	case g == nil:
		return event.CodeGroupIDNotFound
	case !g.membership.empty():
		return event.CodeNonEmptyGroup
	}
	g.delete()
	c.runtime.RequestErasure()
	return event.CodeNone
}

// delete removes an empty group and its offsets.
func (g *group) delete() {
	g.deleteOffsetsIf(func(string, *offset) bool { return true })
	g.deleteStaged()
	g.membership.erase()
	delete(g.coordinator.groups, g.id)
	g.recharge()
}
