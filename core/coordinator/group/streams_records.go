package group

import (
	"errors"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wire"
)

// Record types of streams groups.
const (
	keyStreamsEpoch           int16 = 17 // StreamsGroupMetadataKey
	keyStreamsMember          int16 = 19 // StreamsGroupMemberMetadataKey
	keyStreamsAssignmentEpoch int16 = 20 // StreamsGroupTargetAssignmentMetadataKey
	keyStreamsTarget          int16 = 21 // StreamsGroupTargetAssignmentMemberKey
	keyStreamsAssignment      int16 = 22 // StreamsGroupCurrentMemberAssignmentKey
	keyStreamsTopology        int16 = 23 // StreamsGroupTopologyKey
)

// Keys of the LastAssignmentConfigs in a StreamsGroupMetadataValue.
const (
	storedStandbys = "num.standby.replicas"
	storedRackTags = "rack.aware.assignment.tags"
)

func isStreamsRecord(kind int16) bool {
	return kind == keyStreamsEpoch || kind >= keyStreamsMember && kind <= keyStreamsTopology
}

func (g *streamsGroup) writeEpoch() {
	g.group.checkCurrent(g)
	entries := []event.ConfigEntry{{Key: storedStandbys, Value: strconv.Itoa(g.placement.standbys)}}
	// A value too long for the record is omitted, which only costs the next coordinator one assignment.
	if tags := g.placement.tags; tags != "" && len(tags) < g.runtime.MaxRecord()/4 {
		entries = append(entries, event.ConfigEntry{Key: storedRackTags, Value: tags})
	}
	configs := wire.NewWriter(nil)
	putEntries(configs, entries)
	tags := []wire.Tag{{Number: 1, Data: configs.Bytes()}}
	if g.ready {
		validated := wire.NewWriter(nil)
		validated.Int32(g.topology.Epoch)
		tags = append(tags, wire.Tag{Number: 0, Data: validated.Bytes()})
	}

	w := newValue()
	w.Int32(g.epoch)
	w.Int64(g.topicsHash)
	w.Tags(tags...)
	g.group.write(groupKey(keyStreamsEpoch, g.group.id), w.Bytes())
}

// readEpoch reverses writeEpoch.
func (g *streamsGroup) readEpoch(d decoder) {
	g.epoch = d.Int32()
	g.topicsHash = d.Int64()
	g.ready = false
	g.placement = placement{}
	var configs []event.ConfigEntry
	for tag, field := range d.Tags() {
		switch tag {
		case 0:
			g.ready = field.Int32() >= 0
		case 1:
			configs = readEntries(decoder{field, true})
		}
	}
	for _, c := range configs {
		switch c.Key {
		case storedStandbys:
			g.placement.standbys, _ = strconv.Atoi(c.Value) // a wrong value only causes a new assignment
		case storedRackTags:
			g.placement.tags = c.Value
		}
	}
}

// encodeMetadata returns the member's StreamsGroupMemberMetadataValue.
func (g *streamsGroup) encodeMetadata(m *memberMetadata) []byte {
	w := newValue()
	w.CompactNullableString(m.InstanceID, m.InstanceID == "")
	w.CompactNullableString(m.rack, m.rack == "")
	w.CompactString(m.client.ClientID)
	w.CompactString(m.client.ClientHost)
	w.Int32(m.rebalanceMs)
	w.Int32(g.topology.Epoch)
	w.CompactString(m.process.id)
	if m.process.hasEndpoint() {
		w.Int8(1)
		w.CompactString(m.process.endpoint.Host)
		w.Uint16(m.process.endpoint.Port)
		w.Tags()
	} else {
		w.Int8(-1)
	}
	putEntries(w, m.process.tags)
	w.Tags()
	return w.Bytes()
}

// readStreamsMetadata reverses streamsGroup.encodeMetadata.
func readStreamsMetadata(id string, d decoder) memberMetadata {
	m := memberMetadata{
		Member: event.Member{MemberID: id, InstanceID: d.string()}, rack: d.string(),
		client: event.Client{ClientID: d.string(), ClientHost: d.string()}, rebalanceMs: d.Int32(),
	}
	d.Int32() // the topology epoch, which is that of the group
	m.process = &streamsProcess{id: d.string()}
	if d.Int8() > 0 {
		m.process.endpoint = event.UserEndpoint{Host: d.string(), Port: d.Uint16()}
		d.endStruct()
	}
	m.process.tags = readEntries(d)
	return m
}

// putSet writes the active, the standby and the warm-up tasks.
func (g *streamsGroup) putSet(w *wire.Writer, set partitions, since map[event.TP]int32) {
	putRole := func(role streams.Role, since map[event.TP]int32) {
		runs := slices.DeleteFunc(set.byTopic(), func(run partitions) bool { return streams.RoleOf(run[0]) != role })
		w.CompactArray(len(runs))
		for _, run := range runs {
			w.CompactString(g.topology.Subtopology(run[0]).ID)
			putNumbers(w, run, since)
		}
	}
	putRole(streams.Active, since)
	putRole(streams.Standby, nil)
	w.CompactArray(0)
}

// recordSize returns an upper bound on the bytes of an assignment record with the tasks of target. While it is revoked,
// a task can be listed in both roles, and a subtopology in four lists.
func (g *streamsGroup) recordSize(target partitions) int {
	size := fixedFields + 12*len(target)
	for _, run := range target.byTopic() {
		size += 4 * (len(g.topology.Subtopology(run[0]).ID) + 16)
	}
	return size
}

// readSet reads a warm-up task as a standby task.
func (*streamsGroup) readSet(d decoder, since map[event.TP]int32) partitions {
	readRole := func(role streams.Role, since map[event.TP]int32) (tasks []event.TP) {
		for range d.count(3) {
			key := streams.Key(d.string(), role)
			tasks = append(tasks, readNumbers(d, key, since)...)
		}
		return tasks
	}
	active := readRole(streams.Active, since)
	standby := readRole(streams.Standby, nil)
	warmup := readRole(streams.Standby, nil)
	if mutant.Enabled(mutant.StreamsStandbyUnloaded) {
		standby = nil
	}
	return newPartitions(slices.Concat(active, standby, warmup))
}

// encodeTopology returns a StreamsGroupTopologyValue.
func encodeTopology(t *streams.Topology) []byte {
	w := newValue()
	w.Int32(t.Epoch)
	putList(w, t.Subtopologies, func(s event.Subtopology) {
		w.CompactString(s.ID)
		putList(w, s.Sources, w.CompactString)
		w.CompactArray(0) // patterns
		putStreamsTopics(w, s.Changelogs)
		putList(w, s.RepartitionSinks, w.CompactString)
		putStreamsTopics(w, s.Repartitions)
		putList(w, s.Copartitioned, func(group event.CopartitionGroup) {
			putList(w, group.Sources, w.Int16)
			w.CompactArray(0) // patterns
			putList(w, group.Repartitions, w.Int16)
			w.Tags()
		})
		w.Tags()
	})
	w.Tags()
	return w.Bytes()
}

// readTopology reverses encodeTopology. It makes d fail if the topology is invalid.
func readTopology(d decoder) *streams.Topology {
	spec := &event.Topology{Epoch: d.Int32()}
	spec.Subtopologies = readList(d, 8, func() event.Subtopology {
		s := event.Subtopology{ID: d.string(), Sources: readList(d, 1, d.string)}
		readList(d, 1, d.string) // patterns
		s.Changelogs = readStreamsTopics(d)
		s.RepartitionSinks = readList(d, 1, d.string)
		s.Repartitions = readStreamsTopics(d)
		s.Copartitioned = readList(d, 4, func() event.CopartitionGroup {
			group := event.CopartitionGroup{Sources: readList(d, 2, d.Int16)}
			readList(d, 2, d.Int16) // patterns
			group.Repartitions = readList(d, 2, d.Int16)
			d.endStruct()
			return group
		})
		d.endStruct()
		return s
	})
	topology, invalid := streams.NewTopology(spec)
	if topology == nil {
		d.Fail(errors.New(invalid.Reason))
		return &streams.Topology{}
	}
	return topology
}

func putStreamsTopics(w *wire.Writer, topics []event.StreamsTopic) {
	putList(w, topics, func(t event.StreamsTopic) {
		w.CompactString(t.Name)
		w.Int32(t.Partitions)
		w.Int16(t.Replicas)
		putEntries(w, t.Configs)
		w.Tags()
	})
}

func readStreamsTopics(d decoder) []event.StreamsTopic {
	return readList(d, 9, func() event.StreamsTopic {
		t := event.StreamsTopic{Name: d.string(), Partitions: d.Int32(), Replicas: d.Int16(), Configs: readEntries(d)}
		d.endStruct()
		return t
	})
}

func putEntries(w *wire.Writer, entries []event.ConfigEntry) {
	putList(w, entries, func(e event.ConfigEntry) {
		w.CompactString(e.Key)
		w.CompactString(e.Value)
		w.Tags()
	})
}

func readEntries(d decoder) []event.ConfigEntry {
	return readList(d, 3, func() event.ConfigEntry {
		e := event.ConfigEntry{Key: d.string(), Value: d.string()}
		d.endStruct()
		return e
	})
}

// putList writes a compact array, calling put for each element.
func putList[T any](w *wire.Writer, list []T, put func(T)) {
	w.CompactArray(len(list))
	for _, element := range list {
		put(element)
	}
}

// readList reads an array whose elements have at least size bytes.
func readList[T any](d decoder, size int, read func() T) (list []T) {
	for range d.count(size) {
		list = append(list, read())
	}
	return list
}

// replayStreams applies a record of a streams group. After compaction, any of them can be the first of its group or
// member.
func (g *group) replayStreams(kind int16, memberID string, value []byte) error {
	s, ok := g.membership.(*streamsGroup)
	if value == nil {
		if ok && kind == keyStreamsTopology {
			s.setTopology(&streams.Topology{}, 0)
		} else if ok {
			s.replayTombstone(kind, memberID)
		}
		return nil
	}
	if !ok {
		s = newStreamsGroup(g)
		g.membership = s
	}

	d := newDecoder(value)
	d.version(0, 0)
	switch kind {
	case keyStreamsEpoch:
		s.readEpoch(d)
	case keyStreamsTopology:
		s.setTopology(readTopology(d), len(value))
	case keyStreamsMember:
		m := s.replayedMember(memberID)
		m.memberMetadata = readStreamsMetadata(memberID, d)
	default:
		s.replayProgress(kind, memberID, d)
	}
	return d.Err()
}
