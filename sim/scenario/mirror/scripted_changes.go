package mirror

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// The topics of the scripted source. The name of the first is a prefix of the others, which a pattern for it must not
// match.
const (
	firstTopic  = "ext"
	secondTopic = "ext-2"
	laterTopic  = "ext-later" // is created during the run
	faultyTopic = "ext-faulty"
)

// isScripted reports whether a topic of the target has come from the scripted source.
func isScripted(topic string) bool {
	return strings.HasPrefix(topic, firstTopic) || topic == metadata.SchemasTopic
}

// scriptedGroups are the groups whose offsets change.
var scriptedGroups = []string{"app", "app-2", "batch"}

// scriptedConfigs has topic configs with the values that the source may have. The first is the target's default.
var scriptedConfigs = [][]string{
	{"retention.ms", "604800000", "1209600000", "-1"},
	{"delete.retention.ms", "86400000", "100", "400", "1500"},
	{"max.message.bytes", "1048588", "2000", "2000000000"},
	{"flush.ms", "9223372036854775807", "1000", "+500", "-5"},
	{"message.timestamp.type", "CreateTime", "LogAppendTime"},
	{"message.format.version", "3.0-IV1", "2.8-IV1"}, // unknown to the target
	{"confluent.value.schema.validation", "false", "true"},
	{"min.insync.replicas", "1", "2"},
	{"unclean.leader.election.enable", "false", "true"},
	{"deletion.protection", "false", "true"},
	{"leader.replication.throttled.replicas", "", "*"},
	{"follower.replication.throttled.replicas", "", "*"},
	{"remote.storage.enable", "false", "true", "true"},
	{"remote.log.copy.disable", "false", "true"},
	{"local.retention.ms", "-2", "600000", "900000"},
	{"local.retention.bytes", "-2", "1000000"},
}

func newScriptedSource(r *run, random *rand.Rand) *scriptedSource {
	s := &scriptedSource{run: r, rand: random}
	for _, name := range []string{"__canary-1", "__remote_log_metadata", metadata.OffsetsTopic, "_private"} {
		s.addTopic(name, 1).internal = name == "_private"
	}
	s.addTopic(metadata.SchemasTopic, 1).deleted = !s.oneIn(6)
	s.topic(metadata.SchemasTopic).internal = true
	s.addTopic(firstTopic, 2)
	s.addTopic(secondTopic, 1)
	s.addTopic(faultyTopic, 1).deleted = true
	s.addTopic(laterTopic, 1).deleted = true
	s.topic(pick(s.rand, secondTopic, laterTopic, laterTopic)).configs = []event.Config{originVia("upstream")}
	for _, id := range scriptedGroups {
		s.groups = append(s.groups, &scriptedGroup{ListedGroup: event.ListedGroup{ID: id, Type: "classic"}})
	}
	s.groups = append(s.groups,
		&scriptedGroup{ListedGroup: event.ListedGroup{ID: "app-queue", Type: "Share"}},
		&scriptedGroup{ListedGroup: event.ListedGroup{ID: metadata.MirrorGroupPrefix + "upstream", Type: "classic"}})
	for range 20 {
		s.changeConfig()
	}
	for range s.rand.IntN(4) {
		s.changeLog()
		s.commit()
	}
	return s
}

func (s *scriptedSource) addTopic(name string, partitions int) *scriptedTopic {
	t := &scriptedTopic{name: name}
	s.create(t, partitions)
	s.topics = append(s.topics, t)
	return t
}

// create gives t a new ID and empty partitions.
func (s *scriptedSource) create(t *scriptedTopic, partitions int) {
	s.ids++
	t.earlierID, t.id, t.partitions = t.id, event.UUID{0: 0xe, 15: s.ids}, nil
	for range partitions {
		s.addPartition(t)
	}
}

func (s *scriptedSource) addPartition(t *scriptedTopic) {
	leader := event.Leader{Node: event.NodeID(s.rand.IntN(2)), Epoch: s.rand.Int32N(3)}
	t.partitions = append(t.partitions, &scriptedLog{leader: leader, deposed: leader})
}

func (s *scriptedSource) anyTopic() *scriptedTopic {
	return s.topic(pick(s.rand, firstTopic, firstTopic, firstTopic, secondTopic, secondTopic, laterTopic))
}

func (s *scriptedSource) anyLog() *scriptedLog { return pick(s.rand, s.anyTopic().partitions...) }

// change makes one random change.
func (s *scriptedSource) change() {
	switch n := s.rand.IntN(100); {
	case n < 35:
		s.write(s.anyLog())
	case n < 52:
		s.changeLog()
	case n < 72:
		s.commit()
	case n < 85:
		s.changeConfig()
	case n < 92:
		s.changeTopic()
	case n < 96:
		s.users++
	default:
		s.fail()
	}
}

// fail makes one type of request fail for a while, or all.
func (s *scriptedSource) fail() {
	s.failing = pick(s.rand, "", "Metadata", "Fetch", "Fetch", "ListOffsets", "DescribeConfigs", "ListGroups",
		"OffsetFetch", "MirrorCopy")
	s.failingUntil = s.run.now + pick(s.rand, 300*ms, 600*ms, 600*ms, 4500*ms)
}

// write appends a batch, or ends a transaction.
func (s *scriptedSource) write(l *scriptedLog) {
	if len(l.open) > 0 && s.oneIn(4) {
		s.endTransaction(l)
		return
	}
	w := record.NewBuilder()
	if s.oneIn(2) {
		w.Transactional, w.ProducerID, w.ProducerEpoch, w.BaseSequence = true, 1+s.rand.Int64N(3), 0, 0
		if !slices.ContainsFunc(l.open, func(t openTransaction) bool { return t.producer == w.ProducerID }) {
			l.open = append(l.open, openTransaction{w.ProducerID, l.end})
		}
	}
	for range 1 + s.rand.IntN(3) { // The producer's clock may be wrong.
		w.Add(s.run.wallMs()+pick[int64](s.rand, 0, 0, 0, -2000, 2000), []byte("key"), make([]byte, s.rand.IntN(300)))
	}
	l.append(w.Build())
}

func (s *scriptedSource) endTransaction(l *scriptedLog) {
	marker := event.Marker{Producer: event.Producer{ID: l.open[0].producer}, Commit: s.oneIn(2)}
	l.append(record.NewMarker(marker, s.run.wallMs()))
	l.open = l.open[1:]
}

func (l *scriptedLog) append(b record.Batch) {
	b.Stamp(l.end, l.leader.Epoch)
	l.batches, l.end = append(l.batches, b), b.NextOffset()
}

// elect begins a leader epoch, in which the partition may have no leader.
func (l *scriptedLog) elect(node event.NodeID) {
	l.deposed, l.leader = l.leader, event.Leader{Node: node, Epoch: l.leader.Epoch + 1}
}

// electKnown is elect, but no broker has outdated metadata afterwards.
func (l *scriptedLog) electKnown(node event.NodeID) {
	l.elect(node)
	l.deposed = l.leader
}

// changeLog changes a partition as its brokers do.
func (s *scriptedSource) changeLog() {
	l := s.anyLog()
	switch n := s.rand.IntN(20); {
	case n < 4 || l.leader.Node < 0:
		l.elect(pick[event.NodeID](s.rand, 0, 0, 0, 1, 1, 1, -1))
	case n < 8 && len(l.batches) > 0: // Retention deletes records that the copy probably has.
		l.start = max(l.start, pick(s.rand, l.end, pick(s.rand, l.batches...).BaseOffset()))
	case n < 12: // It also deletes some that the copy lacks, with the markers of the open transactions.
		l.end += pick[int64](s.rand, 1, 1, 2, 3)
		l.start, l.open = l.end, nil
		if s.oneIn(2) {
			s.write(l)
		}
	case n < 18:
		s.compact(l)
	case len(l.batches) > 0 && l.batches[len(l.batches)-1].BaseOffset() >= l.start: // An election is unclean.
		l.end, l.batches, l.open = l.batches[len(l.batches)-1].BaseOffset(), l.batches[:len(l.batches)-1], nil
		l.elect(event.NodeID(s.rand.IntN(2)))
	}
}

// compact appends records that compaction removes before they can be fetched.
func (s *scriptedSource) compact(l *scriptedLog) {
	gap := 1 + s.rand.Int64N(3)
	kept := s.oneIn(3) // as an empty batch
	if kept {
		l.append(record.Filler(0, gap, 0))
	} else {
		l.end += gap
	}
	l.clean, l.purged = pick(s.rand, l.clean, l.end, l.end+20), pick(s.rand, l.purged, l.purged, l.end)
	if !kept || s.oneIn(2) {
		s.write(l)
	}
}

func (s *scriptedSource) anyGroup() *scriptedGroup { return s.groups[s.rand.IntN(len(scriptedGroups))] }

func (s *scriptedSource) commit() { s.commitIn(s.anyGroup(), s.anyTopic()) }

// commitIn changes an offset of a group, or only its metadata.
func (s *scriptedSource) commitIn(g *scriptedGroup, t *scriptedTopic) {
	number := s.rand.IntN(len(t.partitions))
	end := t.partitions[number].end
	o := event.PartitionOffset{
		Partition: int32(number), Offset: pick(s.rand, end, end, end+2, s.rand.Int64N(end+1), 0, -1),
		Metadata: pick(s.rand, "", "a", "b"),
	}
	if s.oneIn(60) {
		o.Metadata = strings.Repeat("a", 5000) // more than the target accepts
	}
	i := slices.IndexFunc(g.offsets, func(other event.TopicOffsets) bool { return other.Name == t.name })
	if i < 0 {
		i = len(g.offsets)
		g.offsets = append(g.offsets, event.TopicOffsets{MetadataTopic: event.MetadataTopic{Name: t.name}})
	}
	others := slices.DeleteFunc(g.offsets[i].Partitions, func(old event.PartitionOffset) bool {
		return old.Partition == o.Partition
	})
	g.offsets[i].Partitions = append(others, o)
}

// changeConfig sets a config of a topic, or makes it a default of the source.
func (s *scriptedSource) changeConfig() {
	t := s.anyTopic()
	// The first few come more often, so that they also change back.
	values := pick(s.rand, pick(s.rand, scriptedConfigs[:4], scriptedConfigs, scriptedConfigs)...)
	c := pick(s.rand,
		event.Config{Key: values[0], Value: values[1], Source: event.SourceDefault},
		event.Config{Key: values[0], Value: pick(s.rand, values[1:]...), Source: event.SourceTopic},
		event.Config{Key: values[0], Value: pick(s.rand, values[2:]...), Source: event.SourceTopic},
		event.Config{Key: values[0], Value: pick(s.rand, values[2:]...), Source: event.SourceDefault})
	t.configs = append(slices.DeleteFunc(t.configs, func(old event.Config) bool { return old.Key == c.Key }), c)
}

// changeTopic creates, extends, deletes or recreates a topic.
func (s *scriptedSource) changeTopic() {
	switch t, later, n := s.topic(secondTopic), s.topic(laterTopic), s.rand.IntN(8); {
	case n < 4 && later.deleted:
		later.deleted, later.partitions = false, nil
		s.addPartition(later)
	case n < 2 && len(t.partitions) < 2:
		s.addPartition(t)
	case n < 3:
		t.deleted = !t.deleted
	case n < 5 && !t.earlierID.IsZero(): // The original topic is undeleted.
		t.id, t.earlierID = t.earlierID, t.id
	case n < 5:
		s.create(t, 1)
	default:
		s.changeFaultyTopic()
	}
}

// changeFaultyTopic gives the source a topic that cannot be mirrored, for one of several reasons.
func (s *scriptedSource) changeFaultyTopic() {
	t := s.topic(faultyTopic)
	t.deleted, t.code, t.earlierID = false, event.CodeNone, event.UUID{}
	t.id, t.configs = event.UUID{0: 0xf}, []event.Config{originVia(s.run.target.Ledger().Image().ClusterID())}
	switch s.rand.IntN(3) {
	case 0:
		t.code = event.CodeTopicAuthorizationFailed
	case 1:
		t.id = event.UUID{}
	}
}

// recover ends what would keep a mirror from being promoted, as far as that is up to the source. It leaves the
// transactions open.
func (s *scriptedSource) recover() {
	s.failingUntil, s.users = 0, s.users/3*3
	s.topic(faultyTopic).deleted, s.topic(secondTopic).deleted = true, false
	for _, t := range s.topics {
		t.earlierID = event.UUID{}
		for _, l := range t.partitions {
			if l.leader.Node < 0 {
				l.elect(0)
			}
			l.deposed = l.leader
		}
	}
	for _, g := range s.groups {
		for _, t := range g.offsets {
			for i := range t.Partitions {
				t.Partitions[i].Metadata = ""
			}
		}
	}
}

// endTransactions ends every open transaction.
func (s *scriptedSource) endTransactions() {
	for _, t := range s.topics {
		for _, l := range t.partitions {
			for len(l.open) > 0 {
				s.endTransaction(l)
			}
		}
	}
}
