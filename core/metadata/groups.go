package metadata

import "github.com/highwater-log/highwater/core/event"

// OffsetsTopic is the internal topic that stores groups and their offsets.
const OffsetsTopic = event.OffsetsTopic

// PartitionFor returns the partition of an internal topic that stores key.
func (t *Topic) PartitionFor(key string) *Partition {
	return t.Partition(PartitionOfKey(key, t.Count()))
}

// PartitionOfKey maps key to one of count partitions. As in Kafka, the hash is Java's
// String.hashCode, made non-negative by Utils.abs.
func PartitionOfKey(key string, count int32) int32 {
	var h int32
	for _, r := range key {
		if r > 0xffff { // a UTF-16 surrogate pair
			h = 31*h + 0xd800 + (r-0x10000)>>10
			r = 0xdc00 + r&0x3ff
		}
		h = 31*h + r
	}
	return max(h, -h, 0) % count
}
