package broker

import (
	"math"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// trashExpiry schedules the active controller's search for deleted topics that must be purged.
type trashExpiry struct {
	checked *metadata.Image // the last image that was searched
	next    event.Time      // when to search it again; valid if checked is set
}

func (x *trashExpiry) deadline() event.Time {
	if x.checked == nil {
		return event.Never
	}
	return x.next
}

// maxTrashWaitMs limits the time between two searches, because the wall clock may be set meanwhile.
const maxTrashWaitMs = 60_000

// expireTrash returns the records that purge the expired topics of the committed image.
func (mm *metadataManager) expireTrash(out *event.Buf) []metadata.Record {
	x := &mm.active.trash
	if x.checked == mm.image && mm.now < x.next {
		return nil
	}
	records, notices, nextMs := mm.active.controller.ExpireTrash(mm.image)
	*x = trashExpiry{checked: mm.image, next: event.Never}
	if nextMs != math.MaxInt64 {
		x.next = mm.now + event.Time(min(nextMs-mm.wall, maxTrashWaitMs))*event.Millisecond
	}
	for _, text := range notices {
		out.Hit("broker/trash-expired")
		out.Audit(event.Audit{Request: "purging a deleted topic", Detail: text})
	}
	return records
}

// trashEviction purges deleted topics while a disk of this broker is full. The controller erases each on all brokers,
// so no topic is ever undeleted from replicas that have dropped it.
type trashEviction struct {
	last              event.Time // of the last request
	count             int        // topics in that request
	metadataFullSince event.Time // 0 unless the metadata store is full
}

const (
	// evictionPause gives the stores time to delete the files of purged topics, and to notice the free space.
	evictionPause = 3 * event.Second
	// maxEvicted limits the topics in one request.
	maxEvicted = 256
)

// metadataDueAt returns when a full metadata store next causes an eviction, or 0 if it is not full.
func (e *trashEviction) metadataDueAt() event.Time {
	if e.metadataFullSince == 0 {
		return 0
	}
	return e.metadataFullSince + evictionPause
}

// checkMetadataSpace does for the metadata store what a DiskFull message does for a shard.
func (mm *metadataManager) checkMetadataSpace(out *event.Buf) {
	switch e := &mm.eviction; {
	case !mm.store.Full():
		e.metadataFullSince = 0
	case e.metadataFullSince == 0:
		e.metadataFullSince = mm.now
	case mm.now-e.metadataFullSince >= evictionPause && len(mm.logDirs) <= 1:
		e.metadataFullSince = mm.now
		mm.evictTrash(0, out)
	}
}

// evictTrash asks the controller to purge the oldest deleted topic that has a replica in the directory of a full shard.
// While the disk stays full, each request has twice as many topics as the one before.
func (mm *metadataManager) evictTrash(shard int, out *event.Buf) {
	e := &mm.eviction
	if mm.phase != serving || e.count > 0 && mm.now < e.last+evictionPause {
		return
	}
	count := 1
	if mm.now < e.last+2*evictionPause {
		count = min(max(2*e.count, 1), maxEvicted)
	}

	req, names := &event.EvictTopics{}, []string(nil)
	for _, t := range mm.image.Trash() {
		if len(names) < count && mm.sharesDirectory(t, shard) {
			names = append(names, t.Name)
			req.Topics = append(req.Topics, t.ID)
		}
	}
	if len(names) == 0 {
		return
	}
	e.last, e.count = mm.now, len(names)
	out.Hit("broker/trash-evicted")
	out.Audit(event.Audit{Request: "a disk is full: purging deleted topics", Detail: strings.Join(names, ", ")})
	mm.submit(event.MetadataManager, event.RequestID{}, nil, req)
}

// sharesDirectory reports whether this broker has a replica of t in the same directory as the shard.
func (mm *metadataManager) sharesDirectory(t *metadata.Topic, shard int) bool {
	neighbors := logDirOf(mm.logDirs, shard).Shards
	for p := range t.Partitions() {
		owner := int(mm.image.ShardOf(mm.node, mm.shards, t.ID, p))
		if slices.Contains(p.Replicas, mm.node) && (len(mm.logDirs) <= 1 || slices.Contains(neighbors, owner)) {
			return true
		}
	}
	return false
}
