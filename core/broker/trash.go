package broker

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/controller/trash"
	"github.com/highwater-log/highwater/core/event"
)

// trashEviction purges deleted topics while a disk of this broker is full, or nearly so. The controller erases each on
// all brokers, so no topic is ever undeleted from replicas that have dropped it.
type trashEviction struct {
	last              event.Time   // of the last request
	count             int          // topics in that request
	metadataFullSince event.Time   // 0 unless the metadata store is full
	sizes             trash.Sizes  // of this broker's replicas
	disks             []trash.Disk // by the first shard of a directory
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

// measureTrash records the sizes of deleted partitions from a shard.
func (mm *metadataManager) measureTrash(m *event.ShardLoad) {
	mm.eviction.sizes.Record(mm.image, m.Trash)
	if _, leads := mm.log.Leads(); leads && len(m.Trash) > 0 {
		mm.active.ReportSizes(mm.controllerInput(), m.Partitions)
	}
}

// checkTrashSpace purges as many deleted topics as the nearly full directories need.
func (mm *metadataManager) checkTrashSpace(m *event.DiskSpace, out *event.Buf) {
	if mm.phase != serving {
		return
	}
	e := &mm.eviction
	e.sizes.Keep(mm.image.Trash())
	if e.disks == nil {
		e.disks = make([]trash.Disk, mm.shards)
	}
	for _, dir := range m.Dirs {
		if len(dir.Shards) == 0 {
			continue
		}
		disk := &e.disks[dir.Shards[0]]
		shortfall := disk.Shortfall(mm.now, dir)
		if shortfall > 0 {
			shortfall -= mm.load.spares.reclaim(mm.now, dir)
			shortfall -= mm.load.preallocated.reclaim(mm.now, dir)
		}
		if shortfall <= 0 {
			continue
		}
		var chosen []trash.Entry
		for _, entry := range mm.trashIn(dir.Shards[0]) {
			if entry.Amount > 0 && shortfall > 0 && len(chosen) < maxEvicted {
				chosen = append(chosen, entry)
				shortfall -= entry.Amount
			}
		}
		if shortfall <= 0 {
			disk.NotePurge(mm.now)
		}
		mm.evict(chosen, "a disk is nearly full: purging deleted topics", out)
	}
}

// evictTrash asks the controller to purge a deleted topic that has a replica in the directory of a full shard.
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

	entries := mm.trashIn(shard)
	if len(entries) == 0 {
		return
	}
	e.last = mm.now
	e.count = min(count, len(entries))
	mm.evict(entries[:e.count], "a disk is full: purging deleted topics", out)
}

func (mm *metadataManager) evict(entries []trash.Entry, reason string, out *event.Buf) {
	if len(entries) == 0 {
		return
	}
	req, names := &event.EvictTopics{}, []string(nil)
	for _, e := range entries {
		names = append(names, e.Topic.Name)
		req.Topics = append(req.Topics, e.Topic.ID)
	}
	out.Hit("broker/trash-evicted")
	out.Audit(event.Audit{Request: reason, Detail: strings.Join(names, ", ")})
	mm.submit(event.MetadataManager, event.RequestID{}, nil, req)
}

// trashIn returns the deleted topics that have a replica in the same directory as the shard, with the measured bytes of
// those replicas, in the order in which they are purged.
func (mm *metadataManager) trashIn(shard int) (entries []trash.Entry) {
	neighbors := logDirOf(mm.logDirs, shard).Shards
	for _, t := range mm.image.Trash() {
		var entry trash.Entry
		for p := range t.Partitions() {
			owner := int(mm.image.ShardOf(mm.node, mm.shards, t.ID, p))
			if slices.Contains(p.Replicas, mm.node) && (len(mm.logDirs) <= 1 || slices.Contains(neighbors, owner)) {
				bytes, _ := mm.eviction.sizes.Of(t, p)
				entry = trash.Entry{Topic: t, Amount: entry.Amount + bytes}
			}
		}
		if entry.Topic != nil {
			entries = append(entries, entry)
		}
	}
	trash.Order(entries)
	return entries
}
