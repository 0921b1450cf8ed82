package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// Layout is a topology applied to the topics of one metadata image. It is never modified.
type Layout struct {
	// Status says why no task can run. It is zero if all can.
	Status event.StreamsStatus
	// Missing are the internal topics to create, sorted by name.
	Missing []event.CreateTopic
	// Hash changes when one of the topology's topics is created, deleted or extended.
	Hash int64

	topology *Topology
	counts   map[string]int32 // partitions that each topic has or must have; nil if they cannot be derived
	tasks    []int32          // by subtopology; nil unless the layout is ready
}

// Resolve derives the partition counts of the internal topics, and compares them with the topics in image. It takes
// time in proportion to the size of t.
func (t *Topology) Resolve(image *metadata.Image) *Layout {
	l := &Layout{topology: t}
	for _, name := range t.Topics() {
		if topic := image.TopicNamed(name); topic != nil {
			l.Hash = int64(rand.Mix3(uint64(l.Hash), rand.Label(string(topic.ID[:])), uint64(topic.Count())))
		}
	}

	counts, status := t.sizeInputs(image)
	if status.Code != 0 {
		l.Status = status
		return l
	}
	tasks := make([]int32, len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		tasks[i] = largestInput(s, counts)
		for _, changelog := range s.Changelogs {
			if len(t.readers[changelog.Name]) == 0 { // a table may use its source topic as its changelog
				counts[changelog.Name] = max(counts[changelog.Name], tasks[i])
			}
		}
	}

	l.counts = counts
	l.Status = l.checkInternalTopics(image)
	if l.Ready() {
		l.tasks = tasks
	}
	return l
}

// Ready reports whether the topics are as the topology needs them.
func (l *Layout) Ready() bool { return l.Status.Code == 0 }

// sizeInputs returns the partition counts of the source and repartition topics, or why there are none.
func (t *Topology) sizeInputs(image *metadata.Image) (map[string]int32, event.StreamsStatus) {
	counts := map[string]int32{}
	var missing []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].Sources {
			if topic := image.TopicNamed(name); topic != nil && topic.Count() > 0 {
				counts[name] = topic.Count()
			} else {
				missing = append(missing, name)
			}
		}
	}
	if len(missing) > 0 {
		return nil, newStatus(event.StatusMissingSourceTopics, "Source topics %s are missing.", summarize(missing))
	}

	fixed := t.sizeRepartitions(counts)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, group := range s.Copartitioned {
			status := copartition(s, group, counts, fixed)
			if status.Code != 0 {
				return nil, status
			}
		}
	}
	return counts, event.StreamsStatus{}
}

// sizeRepartitions adds the repartition topics to counts, which has the source topics. It returns the topics whose
// counts cannot be adjusted. Any other gets the largest count that is known, by then, among the inputs of its first
// writer. Kafka uses the same order, so the topics that it has created for an application fit.
func (t *Topology) sizeRepartitions(counts map[string]int32) (fixed map[string]bool) {
	fixed = map[string]bool{}
	var queue []int
	for i := range t.Subtopologies {
		queue = append(queue, i)
		for _, name := range t.Subtopologies[i].Sources {
			fixed[name] = true
		}
		for _, topic := range t.Subtopologies[i].Repartitions {
			if topic.Partitions > 0 {
				counts[topic.Name] = topic.Partitions
				fixed[topic.Name] = true
			}
		}
	}

	sized := make([]bool, len(t.Subtopologies))
	for ; len(queue) > 0; queue = queue[1:] {
		if sized[queue[0]] {
			continue
		}
		s := &t.Subtopologies[queue[0]]
		count := largestInput(s, counts)
		sized[queue[0]] = count > 0
		for _, sink := range s.RepartitionSinks {
			if count > 0 && counts[sink] == 0 {
				counts[sink] = count
				queue = append(queue, t.readers[sink]...)
			}
		}
	}
	return fixed
}

func largestInput(s *event.Subtopology, counts map[string]int32) (count int32) {
	for _, name := range s.Inputs() {
		count = max(count, counts[name])
	}
	return count
}

// copartition gives the topics of a group the count of its fixed topics, or else the largest of their counts.
func copartition(
	s *event.Subtopology, group event.CopartitionGroup, counts map[string]int32, fixed map[string]bool,
) event.StreamsStatus {
	var names []string
	for _, i := range group.Sources {
		names = append(names, s.Sources[i])
	}
	for _, i := range group.Repartitions {
		names = append(names, s.Repartitions[i].Name)
	}

	var firstFixed string
	var largest int32
	for _, name := range names {
		largest = max(largest, counts[name])
		if !fixed[name] {
			continue
		}
		firstFixed = cmp.Or(firstFixed, name)
		if counts[name] != counts[firstFixed] {
			return newStatus(event.StatusIncorrectlyPartitioned, "Topics %s and %s are joined, but have %d and %d "+
				"partitions: give them the same number, or repartition one of them in the application.",
				firstFixed, name, counts[firstFixed], counts[name])
		}
	}
	count := cmp.Or(counts[firstFixed], largest)
	for _, name := range names {
		counts[name] = count
	}
	return event.StreamsStatus{}
}

// checkInternalTopics sets l.Missing, and returns the layout's status.
func (l *Layout) checkInternalTopics(image *metadata.Image) event.StreamsStatus {
	missing := map[string]event.StreamsTopic{}
	for i := range l.topology.Subtopologies {
		s := &l.topology.Subtopologies[i]
		for _, wanted := range slices.Concat(s.Repartitions, s.Changelogs) {
			topic := image.TopicNamed(wanted.Name)
			if topic == nil {
				missing[wanted.Name] = wanted
			} else if count := l.counts[wanted.Name]; topic.Count() != count {
				return newStatus(event.StatusIncorrectlyPartitioned, "Existing topic %s has different number of "+
					"partitions: expected %d, found %d. Add partitions to it, or reset the application.",
					wanted.Name, count, topic.Count())
			}
		}
	}
	if len(missing) == 0 {
		return event.StreamsStatus{}
	}

	names := slices.Sorted(maps.Keys(missing))
	for _, name := range names {
		l.Missing = append(l.Missing, event.CreateTopic{
			Name: name, Partitions: l.counts[name], Replicas: cmp.Or(missing[name].Replicas, -1),
			Configs: missing[name].Configs,
		})
	}
	return newStatus(event.StatusMissingInternalTopics, "Internal topics are missing: %s", summarize(names))
}

func newStatus(code int8, format string, args ...any) event.StreamsStatus {
	return event.StreamsStatus{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// summarize lists the first few of names, which it sorts in place. Every heartbeat response repeats the text.
func summarize(names []string) string {
	const shown = 3
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Has reports whether a task exists. None does unless the layout is ready.
func (l *Layout) Has(task event.TP) bool {
	i, ok := l.topology.byKey[As(Active, task).Topic]
	return ok && l.Ready() && task.Partition >= 0 && task.Partition < l.tasks[i]
}

// Size returns the number of tasks, how many of them have state, and how many partitions they consume.
func (l *Layout) Size() (tasks, stateful, partitions int) {
	for i, count := range l.tasks {
		s := &l.topology.Subtopologies[i]
		tasks += int(count)
		if len(s.Changelogs) > 0 {
			stateful += int(count)
		}
		for _, name := range s.Inputs() {
			partitions += int(l.counts[name])
		}
	}
	return tasks, stateful, partitions
}

// Partitions returns the input partitions of the given tasks. It lists a topic once, however many of the
// subtopologies consume it.
func (l *Layout) Partitions(tasks []event.TaskIDs) (topics []event.TopicPartitions) {
	position := map[string]int{}
	for _, ids := range tasks {
		s := l.topology.Subtopology(event.TP{Topic: Key(ids.Subtopology, Active)})
		for _, name := range s.Inputs() {
			n, _ := slices.BinarySearch(ids.Partitions, l.counts[name]) // the inputs may differ in size
			if n == 0 {
				continue
			}
			i, listed := position[name]
			if !listed {
				i = len(topics)
				position[name] = i
				topics = append(topics, event.TopicPartitions{MetadataTopic: event.MetadataTopic{Name: name}})
			}
			topics[i].Partitions = append(topics[i].Partitions, ids.Partitions[:n]...)
		}
	}
	for i := range topics {
		slices.Sort(topics[i].Partitions)
		topics[i].Partitions = slices.Compact(topics[i].Partitions)
	}
	return topics
}

// Describe returns the topology with the partition counts of its internal topics, if they are known.
func (l *Layout) Describe() *event.Topology {
	withCounts := func(topics []event.StreamsTopic) []event.StreamsTopic {
		topics = slices.Clone(topics)
		for i := range topics {
			topics[i].Partitions = cmp.Or(l.counts[topics[i].Name], topics[i].Partitions)
		}
		return topics
	}
	described := &event.Topology{Epoch: l.topology.Epoch}
	for _, s := range l.topology.Subtopologies {
		s.Changelogs = withCounts(s.Changelogs)
		s.Repartitions = withCounts(s.Repartitions)
		described.Subtopologies = append(described.Subtopologies, s)
	}
	return described
}
