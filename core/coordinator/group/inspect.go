package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
)

// View is a copy of the state of a group, for the simulator's checkers. The zero View is a group that does not exist.
type View struct {
	event.ListedGroup
	Epoch           int32             // the generation or the group epoch
	AssignmentEpoch int32             // of a KIP-848 or streams group
	Topology        *streams.Topology // of a streams group
	// The protocol and leader of a classic group, and when it last changed state, in Unix milliseconds.
	Protocol, Leader string
	StateChangedAt   int64
	Pending          []string     // member IDs that a classic group has issued, but that have not joined
	Members          []MemberView // sorted by member ID
	Offsets, Staged  []OffsetView // sorted by topic and partition, and then in log order
	Shares           []ShareView  // sorted by partition
}

// MemberView is a member of any type of group. Its slices must not be modified.
type MemberView struct {
	event.Member
	Classic                bool // it uses JoinGroup and SyncGroup
	Epoch, PreviousEpoch   int32
	SessionMs, RebalanceMs int32                 // SessionMs is 0 unless the member is classic
	Protocols              []event.GroupProtocol // of a classic member

	// In a KIP-848, share or streams group. The last has tasks in place of partitions, as package streams defines.
	Process                    string
	Topics                     []string
	Regex, Assignor            string
	Target, Assigned, Revoking []event.TP
	Since                      map[event.TP]int32 // the epoch at which it got each assigned or revoking partition

	// In a classic group.
	Metadata, Assignment []byte // Metadata is that for the group's protocol
	Joining, Syncing     bool   // a request waits
}

// OffsetView is an offset of a group.
type OffsetView struct {
	Topic   string
	TopicID event.UUID // zero if the record format has none
	event.PartitionOffset
	CommittedAt, ExpiresAt int64 // Unix milliseconds; ExpiresAt is -1 unless the client chose a retention time
	ProducerID             int64 // of a staged offset
}

// ShareView is the stored progress of a share group in a partition.
type ShareView struct {
	TP event.TP
	event.ShareState
}

// IDs returns the IDs of all groups, sorted.
func (c *Coordinator) IDs() []string { return slices.Sorted(maps.Keys(c.groups)) }

// ExpiryPasses returns how many passes over all groups have ended.
func (c *Coordinator) ExpiryPasses() int { return c.expiryPasses }

// OpenProducers returns the sorted IDs of the producers that have staged an offset since their last marker.
func (c *Coordinator) OpenProducers() []int64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.producers.byID)),
		func(id int64) bool { return len(c.producers.byID[id].staged) == 0 })
}

// Has reports whether a group exists.
func (c *Coordinator) Has(id string) bool { return c.groups[id] != nil }

// View returns the state of a group.
func (c *Coordinator) View(id string) View {
	g := c.groups[id]
	if g == nil {
		return View{}
	}
	v := View{ListedGroup: g.membership.listing()}
	switch m := g.membership.(type) {
	case *classicGroup:
		m.fillView(&v)
	case *consumerGroup:
		m.fillView(&v)
	case *streamsGroup:
		m.fillView(&v)
	case *shareGroup:
		m.fillView(&v)
	}

	for _, entry := range g.offsets {
		for i := range entry.offsets {
			v.Offsets = append(v.Offsets, entry.offsets[i].view(entry.name, 0))
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(g.staged)) {
		for _, partition := range slices.Sorted(maps.Keys(g.staged[topic])) {
			for _, s := range g.staged[topic][partition] {
				v.Staged = append(v.Staged, s.offset.view(topic, s.producerID))
			}
		}
	}
	return v
}

func (o *offset) view(topic string, producerID int64) OffsetView {
	return OffsetView{
		Topic: topic, TopicID: o.attrs.topicID, PartitionOffset: o.describe(), CommittedAt: o.committedAt,
		ExpiresAt: o.attrs.expiresAt, ProducerID: producerID,
	}
}

func (g *classicGroup) fillView(v *View) {
	v.Epoch = g.generation
	v.Protocol = g.protocol
	v.StateChangedAt = g.stateChangedAt
	v.Pending = slices.Sorted(maps.Keys(g.pending))
	if g.leader != nil {
		v.Leader = g.leader.MemberID
	}
	for _, id := range slices.Sorted(maps.Keys(g.byID)) {
		m := g.byID[id]
		v.Members = append(v.Members, MemberView{
			Member: m.Member, Classic: true, Epoch: g.generation, SessionMs: m.sessionMs, RebalanceMs: m.rebalanceMs,
			Metadata: m.protocols.metadata(g.protocol), Assignment: m.assignment,
			Joining: m.joinCall != nil, Syncing: m.syncCall != nil, Protocols: m.protocols,
		})
	}
}

func (g *incrementalGroup) fillView(v *View) {
	v.Epoch = g.epoch
	v.AssignmentEpoch = g.assignmentEpoch
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		v.Members = append(v.Members, MemberView{
			Member: m.Member, Classic: m.classic(), Epoch: m.epoch, PreviousEpoch: m.previousEpoch,
			SessionMs: m.sessionMs, RebalanceMs: m.rebalanceMs, Topics: m.topics, Regex: m.regex, Assignor: m.assignor,
			Target: slices.Clone(m.target), Assigned: slices.Clone(m.assigned), Revoking: slices.Clone(m.revoking),
			Since: maps.Clone(m.since), Protocols: m.protocols,
		})
	}
}

func (g *streamsGroup) fillView(v *View) {
	g.incrementalGroup.fillView(v)
	v.Topology = g.topology
	inputs := g.topology.Inputs()
	for i := range v.Members {
		m := &v.Members[i]
		m.Topics = inputs
		m.Process = g.members[m.MemberID].process.id
	}
}

func (g *shareGroup) fillView(v *View) {
	v.Epoch = g.epoch
	for _, m := range g.sortedMembers() {
		v.Members = append(v.Members,
			MemberView{Member: m.Member, Epoch: g.epoch, Topics: m.topics, Assigned: slices.Clone(m.assigned)})
	}
	for _, tp := range g.partitions() {
		v.Shares = append(v.Shares, ShareView{tp, g.states[tp]})
	}
}
