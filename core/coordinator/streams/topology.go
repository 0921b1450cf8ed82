package streams

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Topology is a valid topology, with its subtopologies in the numerical order of their IDs. It is never modified. The
// zero value has no subtopologies.
type Topology struct {
	event.Topology
	byKey   map[event.UUID]int // indexes of subtopologies, by their Key as Active
	readers map[string][]int   // indexes of the subtopologies that consume each topic
}

// MaxName limits the bytes of a subtopology ID, a process ID and a host name, which are hashed or repeated for each
// task. Kafka Streams uses numbers and UUIDs as IDs.
const MaxName = 255

// maxReferences limits how often a topology names a topic, and so the time that NewTopology and Resolve take.
const maxReferences = 20_000

// NewTopology validates a topology. The Failure has event.CodeStreamsInvalidTopology, or is zero. The result shares
// memory with spec.
func NewTopology(spec *event.Topology) (*Topology, event.Failure) {
	if n := references(spec); n > maxReferences {
		return nil, event.Failure{Code: event.CodeStreamsInvalidTopology, Reason: fmt.Sprintf(
			"The topology has %d references to topics, but at most %d are allowed: divide the application.",
			n, maxReferences)}
	}
	t := &Topology{
		Topology: event.Topology{Epoch: spec.Epoch, Subtopologies: slices.Clone(spec.Subtopologies)},
		byKey:    map[event.UUID]int{}, readers: map[string][]int{},
	}
	slices.SortFunc(t.Subtopologies, func(a, b event.Subtopology) int {
		return cmp.Or(len(a.ID)-len(b.ID), strings.Compare(a.ID, b.ID))
	})
	if problem := t.index(); problem != "" {
		return nil, event.Failure{Code: event.CodeStreamsInvalidTopology, Reason: problem}
	}
	return t, event.Failure{}
}

// references returns how often spec names a topic. An empty subtopology or copartition group counts as one.
func references(spec *event.Topology) (n int) {
	for i := range spec.Subtopologies {
		s := &spec.Subtopologies[i]
		n += max(1, len(s.Sources)+len(s.Repartitions)+len(s.RepartitionSinks)+len(s.Changelogs))
		for _, group := range s.Copartitioned {
			n += max(1, len(group.Sources)+len(group.Repartitions))
		}
	}
	return n
}

// index fills the lookup tables. It returns what is wrong with t, or "".
func (t *Topology) index() (problem string) {
	if t.Epoch < 0 {
		return fmt.Sprintf("The topology epoch is %d: use 0 or more.", t.Epoch)
	}
	for _, name := range t.Topics() {
		if metadata.InternalTopic(name) {
			return fmt.Sprintf("The topology uses %s, which is internal to the cluster: use another topic.", name)
		}
		if reason := metadata.BadTopicName(name); reason != "" {
			return fmt.Sprintf("The topology uses the topic %.255q, but %s: rename the topic, the store or the "+
				"application.", name, reason)
		}
	}

	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		key := Key(s.ID, Active)
		if _, taken := t.byKey[key]; taken {
			return fmt.Sprintf("Subtopology ID %.255q is not unique: give each subtopology its own.", s.ID)
		}
		if problem := checkSubtopology(s); problem != "" {
			return fmt.Sprintf("Subtopology %.255q %s.", s.ID, problem)
		}
		t.byKey[key] = i
		for _, name := range s.Inputs() {
			t.readers[name] = append(t.readers[name], i)
		}
	}
	return t.checkRepartitions()
}

// checkSubtopology returns what is wrong with s, as the predicate of a sentence, or "".
func checkSubtopology(s *event.Subtopology) string {
	if len(s.ID) > MaxName {
		return fmt.Sprintf("has an ID of %d bytes: shorten it to %d", len(s.ID), MaxName)
	}
	if len(s.Sources)+len(s.Repartitions) == 0 {
		return "has no source topic: add one"
	}
	for _, topic := range s.Changelogs {
		if topic.Partitions != 0 {
			return fmt.Sprintf("sets %d partitions for the changelog topic %s: set 0, because a changelog has one "+
				"partition for each task", topic.Partitions, topic.Name)
		}
	}
	for _, topic := range slices.Concat(s.Changelogs, s.Repartitions) {
		if topic.Partitions < 0 {
			return fmt.Sprintf("sets %d partitions for the topic %s: set 0 or more", topic.Partitions, topic.Name)
		}
	}
	for _, group := range s.Copartitioned {
		if !allBelow(group.Sources, len(s.Sources)) || !allBelow(group.Repartitions, len(s.Repartitions)) {
			return "has a copartition group with an index out of range: refer only to its own source topics"
		}
	}
	return ""
}

func allBelow(indexes []int16, n int) bool {
	return !slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
}

// checkRepartitions checks that every repartition topic gets a partition count, whatever the source topics have.
func (t *Topology) checkRepartitions() (problem string) {
	counts := map[string]int32{}
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].Sources {
			counts[name] = 1
		}
	}
	t.sizeRepartitions(counts)
	for i := range t.Subtopologies {
		for _, topic := range t.Subtopologies[i].Repartitions {
			if counts[topic.Name] == 0 {
				return fmt.Sprintf("Repartition topic %s has no partition count, because no records reach it from a "+
					"source topic: make it the sink of a subtopology, or set its partition count.", topic.Name)
			}
		}
	}
	return ""
}

// Subtopology returns the subtopology of a task, or nil.
func (t *Topology) Subtopology(task event.TP) *event.Subtopology {
	if i, ok := t.byKey[As(Active, task).Topic]; ok {
		return &t.Subtopologies[i]
	}
	return nil
}

// Reader returns the active task that consumes a partition. ok is false unless the topic is an input. Kafka Streams
// never has a topic as the input of several subtopologies; if t has, the first one counts.
func (t *Topology) Reader(topic string, partition int32) (task event.TP, ok bool) {
	readers := t.readers[topic]
	if len(readers) == 0 {
		return event.TP{}, false
	}
	return event.TP{Topic: Key(t.Subtopologies[readers[0]].ID, Active), Partition: partition}, true
}

// Inputs returns the names of the source and repartition topics, sorted and distinct.
func (t *Topology) Inputs() (names []string) {
	for i := range t.Subtopologies {
		names = append(names, t.Subtopologies[i].Inputs()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
