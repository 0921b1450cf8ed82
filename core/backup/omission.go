package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// AllPartitions is the Partition of an Omission that concerns a whole topic.
const AllPartitions = -1

const (
	remedyRepair = "see highwater cluster status, and back up again after the repair"
	remedyRepeat = "back up again"
	remedyAllow  = "allow Read and DescribeConfigs on all topics"
	remedyWhole  = "restore a whole backup instead"
)

// Omission is something that a backup or a restore lacks, wholly or in part.
type Omission struct {
	Topic     string `json:"topic"`     // "" if it is unknown
	Partition int32  `json:"partition"` // or AllPartitions
	// Transaction is the transactional ID, if the omission concerns only one in the transactions topic.
	Transaction string `json:"transaction,omitempty"`
	Reason      string `json:"reason"` // continues a sentence that begins with the partition or topic
	Remedy      string `json:"remedy"`
}

// String returns a line for the operator.
func (o Omission) String() string {
	effect := ""
	switch o.Topic {
	case metadata.TransactionsTopic:
		effect = "; transactions that were committing may be incomplete"
	case metadata.OffsetsTopic:
		effect = "; group offsets may be outdated or absent"
	}
	return fmt.Sprintf("%s %s%s (%s)", o.subject(), o.Reason, effect, o.Remedy)
}

// subject is what an Omission is about.
type subject struct {
	topic       string
	partition   int32
	transaction string
}

func (o Omission) subject() subject { return subject{o.Topic, o.Partition, o.Transaction} }

func (s subject) String() string {
	switch {
	case s.transaction != "":
		return fmt.Sprintf("the transaction of %q", s.transaction)
	case s.topic == "":
		return "some topics"
	case s.partition == AllPartitions:
		return "topic " + s.topic
	}
	return fmt.Sprint(s.topic, "-", s.partition)
}

func omissionf(topic string, partition int32, remedy, format string, args ...any) Omission {
	return Omission{Topic: topic, Partition: partition, Reason: fmt.Sprintf(format, args...), Remedy: remedy}
}

func (s *scan) omissionf(remedy, format string, args ...any) Omission {
	return omissionf(s.topic.Name, s.partition, remedy, format, args...)
}

// Lacks reports whether s lists a partition, or its whole topic, as missing.
func (s *Snapshot) Lacks(topic string, partition int32) bool {
	return slices.ContainsFunc(s.Missing, func(o Omission) bool {
		return (o.Partition == partition || o.Partition == AllPartitions) && o.Topic == topic
	})
}

// mayOmit reports whether a topic that s does not have may yet have existed.
func (s *Snapshot) mayOmit(topic string) bool {
	return slices.Contains(s.Excluded, topic) || s.Lacks(topic, AllPartitions) || s.Lacks("", AllPartitions)
}

// failedBy returns the temporary failure that some culprits cause, or nil if there are none.
func failedBy(culprits ...Omission) error {
	if len(culprits) == 0 {
		return nil
	}
	return &temporary{fmt.Sprint(culprits[0].subject(), " ", culprits[0].Reason), culprits}
}

// refused returns the culprit for an error code. It gives up at once what the ACLs deny, and then returns nothing.
func (c *Copier) refused(topic string, partition int32, code event.Code, condition string) []Omission {
	if code == event.CodeTopicAuthorizationFailed {
		c.omit(omissionf(topic, partition, remedyAllow+", or use --exclude", "%s: %s", condition, code))
		return nil
	}
	return []Omission{omissionf(topic, partition, remedyRepair, "%s: %s", condition, code)}
}

// blame counts a failed attempt against its culprits. If the time for retries is over, it gives up those that have
// failed before, and reports whether there were any.
func (c *Copier) blame(culprits []Omission, overdue bool) (gaveUp bool) {
	for _, o := range culprits {
		c.blamed[o.subject()]++
		if overdue && c.blamed[o.subject()] > 1 {
			c.omit(o)
			gaveUp = true
		}
	}
	if gaveUp {
		clear(c.blamed)
	}
	return gaveUp
}

// omit gives up something for the rest of this backup.
func (c *Copier) omit(o Omission) { c.omitted[o.subject()] = o }

func (c *Copier) isOmitted(topic string, partition int32) bool {
	_, alone := c.omitted[subject{topic: topic, partition: partition}]
	_, withTopic := c.omitted[subject{topic: topic, partition: AllPartitions}]
	return alone || withTopic
}

// missing returns the omissions in order, apart from those of topics that have since been deleted.
func (c *Copier) missing() (missing []Omission) {
	if mutant.Enabled(mutant.BackupHidesOmission) {
		return nil
	}
	compare := func(a, b subject) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition),
			cmp.Compare(a.transaction, b.transaction))
	}
	for _, s := range slices.SortedFunc(maps.Keys(c.omitted), compare) {
		if s.topic == "" || topicIn(c.view, s.topic) != nil {
			missing = append(missing, c.omitted[s])
		}
	}
	return missing
}
