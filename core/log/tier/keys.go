package tier

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// OwnerKey is the object that holds the ID of the cluster that owns the prefix, followed by a newline. All other keys
// have the form TOPIC-ID/PARTITION/EPOCH-SEQUENCE.KIND, and sort by age within a partition.
const OwnerKey = "cluster"

// TopicPrefix returns the common prefix of the keys of a topic.
func TopicPrefix(topic event.UUID) string { return topic.String() + "/" }

// PartitionPrefix returns the common prefix of the keys of a partition.
func PartitionPrefix(tp event.TP) string {
	return TopicPrefix(tp.Topic) + strconv.Itoa(int(tp.Partition)) + "/"
}

// stem returns the common prefix of the keys that have the given ID.
func stem(tp event.TP, id event.ObjectID) string {
	return fmt.Sprintf("%s%010d-%012d", PartitionPrefix(tp), id.Epoch, id.Sequence)
}

// ManifestKey returns the key of a manifest.
func ManifestKey(tp event.TP, id event.ObjectID) string { return stem(tp, id) + ".manifest" }

// ProducersKey returns the key of the producer snapshot that belongs to a manifest. It follows the manifest's key.
func ProducersKey(tp event.TP, id event.ObjectID) string { return stem(tp, id) + ".producers" }

// IndexKey returns the key of a segment's index.
func IndexKey(tp event.TP, id event.ObjectID) string { return stem(tp, id) + ".index" }

// DataKey returns the key of one of a segment's data objects.
func DataKey(tp event.TP, id event.ObjectID, part int32) string {
	return fmt.Sprintf("%s.%05d.data", stem(tp, id), part)
}

// ParseKey returns the ID in the key of one of the objects of tp. ok is false for any other key.
func ParseKey(tp event.TP, key string) (id event.ObjectID, ok bool) {
	name, _, _ := strings.Cut(strings.TrimPrefix(key, PartitionPrefix(tp)), ".")
	epochText, sequenceText, _ := strings.Cut(name, "-")
	epoch, _ := strconv.ParseUint(epochText, 10, 31)       // after an error, the ID does not reproduce the key
	sequence, _ := strconv.ParseUint(sequenceText, 10, 63) // likewise
	id = event.ObjectID{Epoch: int32(epoch), Sequence: int64(sequence)}
	return id, strings.HasPrefix(key, stem(tp, id)+".")
}

// CompareIDs orders the IDs of a partition by age, oldest first.
func CompareIDs(a, b event.ObjectID) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Sequence, b.Sequence))
}
