package timeline

import (
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// onObject records the uploads and deletions that take effect in the object store.
func (r *Recorder) onObject(_ *cluster.Cluster, node int, req *event.ObjectRequest) {
	if req.Op == event.ObjectPut {
		partition, name := r.splitObjectKey(req.Key)
		r.add(node, partition, KindStorage, "uploads %s, %d bytes", name, len(req.Data))
	}
	if req.Op != event.ObjectDelete {
		return
	}
	var last *Entry
	for _, key := range req.Keys {
		partition, name := r.splitObjectKey(key)
		if last != nil && last.Partition == partition {
			last.Text += ", " + name
		} else {
			last = r.add(node, partition, KindStorage, "deletes the objects %s", name)
		}
	}
}

// splitObjectKey returns the partition of an object and the rest of its key, or "" and the whole key.
func (r *Recorder) splitObjectKey(key string) (partition, name string) {
	parts := strings.SplitN(key, "/", 3)
	if len(parts) < 3 {
		return "", key
	}
	number, err := strconv.ParseInt(parts[1], 10, 32)
	if topic := r.topics[parts[0]]; topic != "" && err == nil {
		return partitionName(topic, int32(number)), parts[2]
	}
	return "", key
}

// sampleTier records a change of the committed remote state of a partition.
func (r *Recorder) sampleTier(node int, partition string, tp event.TP, s event.TierState) {
	old := r.tiers[tp]
	if s.Version <= old.Version {
		return
	}
	r.tiers[tp] = s
	if !s.Active {
		r.add(node, partition, KindRecord, "learns that the partition is no longer tiered")
		return
	}
	id := s.Manifest.ID
	e := r.add(node, partition, KindRecord, "learns that remote storage holds [%d, %d), by manifest %010d-%012d",
		s.Start, s.End, id.Epoch, id.Sequence)
	e.offsets = []span{{old.Start, s.Start}, {old.End, s.End}}
}
