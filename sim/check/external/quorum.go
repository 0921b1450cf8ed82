package external

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Quorum checks that the nodes agree on the metadata log. A record that any node has applied is committed, so
// no node may ever apply a different record at that offset.
type Quorum struct {
	leaders map[int32]cluster.Process // by epoch; never iterated
	images  map[int64]*image          // first image seen at each offset; never iterated
	voters  map[int64]voterSet        // first seen at each offset; never iterated
	seen    []*metadata.Image         // latest image of each node
	encoded []byte                    // scratch for digest
	last    leadership                // which needs no second check
}

type leadership struct {
	epoch   int32
	process cluster.Process
	valid   bool
}

// voterSet is the voters that a node has had while it had applied its whole log.
type voterSet struct {
	node int
	ids  []event.NodeID
}

// image is a metadata image and the node it was seen on.
type image struct {
	*metadata.Image // nil if it will not be compared
	epoch           int32
	node            int
	checksum        uint64 // 0 until computed
}

// Whole images are compared at one in imageSampleRate offsets. Sampling is enough because a divergence persists.
const imageSampleRate = 4

// partitionsPerSample makes the comparisons rarer in a large cluster, in proportion to the size of its images.
const partitionsPerSample = 200

// sample reports whether to keep the first image at an offset, and whether to compare that of a node with it.
func sample(cl *cluster.Cluster, node int, offset int64) (keep, compare bool) {
	rarity := uint64(1 + len(cl.Ledger().Partitions())/partitionsPerSample)
	byNode := min(rarity, uint64(cl.NodeCount()))
	keep = rand.Mix2(uint64(offset), 0)%(imageSampleRate*(rarity/byNode)) == 0
	return keep, keep && rand.Mix2(uint64(offset), uint64(1+node))%byNode == 0
}

// Hooks returns the hooks that attach q to a cluster.
func (q *Quorum) Hooks() cluster.Hooks {
	return cluster.Hooks{
		OnStepped: func(cl *cluster.Cluster, node int) { Report(cl, q.onStepped(cl, node)) }, OnStopped: q.onStopped,
	}
}

// onStepped checks a node after each of its steps (single-controller, metadata-agreement).
func (q *Quorum) onStepped(cl *cluster.Cluster, node int) Violation {
	if epoch, leads := cl.Leads(node); leads && (leadership{epoch, cl.Process(node), true}) != q.last {
		q.last = leadership{epoch, cl.Process(node), true}
		cl.Count(property.SingleController)
		if q.leaders == nil {
			q.leaders = map[int32]cluster.Process{}
		}
		got := cl.Process(node)
		if prev, known := q.leaders[epoch]; !known {
			q.leaders[epoch] = got
		} else if prev != got {
			return Violated(property.SingleController,
				"%s and %s both lead epoch %d of the metadata quorum, expected one leader per epoch", prev, got, epoch)
		}
	}
	im := cl.Image(node)
	if q.seen == nil {
		q.seen, q.images = make([]*metadata.Image, cl.NodeCount()), map[int64]*image{}
		q.voters = map[int64]voterSet{}
	}
	if im == q.seen[node] {
		return Violation{}
	}
	q.seen[node] = im
	if im == nil || im.Offset() < 0 {
		return Violation{}
	}
	first, now := q.images[im.Offset()], &image{Image: im, epoch: im.Epoch(), node: node}
	keep, compare := sample(cl, node, im.Offset())
	if !keep {
		now.Image = nil
	}
	if first != nil {
		cl.Count(property.MetadataAgreement)
	}
	switch {
	case first == nil:
		q.images[im.Offset()] = now
	case first.epoch != im.Epoch():
		return Violated(property.MetadataAgreement,
			"metadata record %d has epoch %d on node %d, expected epoch %d as on node %d", im.Offset(), im.Epoch(),
			node, first.epoch, first.node)
	case compare && first.Image != nil && q.digest(first) != q.digest(now):
		return Violated(property.MetadataAgreement,
			"metadata image at offset %d differs between nodes %d and %d, expected identical images", im.Offset(), node,
			first.node)
	}
	return q.checkVoters(cl, node, im.Offset())
}

// checkVoters checks that nodes whose logs end with the same committed record have the same voters
// (metadata-agreement).
func (q *Quorum) checkVoters(cl *cluster.Cluster, node int, offset int64) Violation {
	log, _ := cl.Broker(node).Quorum()
	if log == nil || log.End() != offset+1 {
		return Violation{}
	}
	got := voterSet{node: node}
	for _, v := range log.Voters() {
		got.ids = append(got.ids, v.Node)
	}
	first, known := q.voters[offset]
	if !known {
		q.voters[offset] = got
	} else if !slices.Equal(first.ids, got.ids) {
		return Violated(property.MetadataAgreement, "node %d has the voters %v at metadata offset %d, expected %v as "+
			"on node %d", node, got.ids, offset, first.ids, first.node)
	}
	return Violation{}
}

// digest returns a nonzero hash of the image's records.
func (q *Quorum) digest(im *image) uint64 {
	if im.checksum != 0 {
		return im.checksum
	}
	bytes := q.encoded[:0]
	for at, more := (metadata.SnapshotCursor{}), true; more; {
		var records []metadata.Record
		records, at = im.Records(at, 64)
		for _, r := range records {
			bytes = metadata.Append(bytes, r)
		}
		more = len(records) > 0
	}
	q.encoded = bytes
	im.checksum = uint64(record.Checksum(bytes))<<32 | uint64(len(bytes)) | 1<<31
	return im.checksum
}

// metadataBatch is a batch of the metadata log on one node.
type metadataBatch struct {
	epoch    int32
	checksum uint32
	node     int
}

// onStopped compares the metadata logs on disk, up to the offset that every node had applied
// (final-metadata-agreement). A node that restarted during the shutdown may have applied nothing.
func (q *Quorum) onStopped(cl *cluster.Cluster) {
	committed := event.Never
	for _, im := range q.seen {
		if im == nil {
			cl.Exempt(property.FinalMetadataAgreement, "node-restarting")
			return
		}
		committed = min(committed, event.Time(im.Offset()+1))
	}
	log := map[int64]metadataBatch{}
	for node := range q.seen {
		for _, info := range cl.Disk(node).Files() {
			if f := info.File; f.Kind != event.FileSegment || f.Store != event.MetadataManager ||
				f.TP() != metadata.LogTP() {
				continue
			}
			data, _ := cl.Disk(node).Image(info.File)
			for b := range record.Batches([][]byte{data}) {
				if b.NextOffset() > int64(committed) {
					break
				}
				got := metadataBatch{b.LeaderEpoch(), b.CRC(), node}
				prev, known := log[b.BaseOffset()]
				if known {
					cl.Count(property.FinalMetadataAgreement)
				}
				if known && (prev.epoch != got.epoch || prev.checksum != got.checksum) {
					// A snapshot repairs a log, but leaves the corrupt bytes below its start.
					corrupt := waiver.Of(waiver.MetadataLog)
					Report(cl, Violated(property.FinalMetadataAgreement,
						"metadata batch at offset %d has epoch %d and checksum %08x on node %d, expected epoch %d and "+
							"checksum %08x as on node %d", b.BaseOffset(), got.epoch, got.checksum, node, prev.epoch,
						prev.checksum, prev.node), corrupt.On(event.NodeID(node)), corrupt.On(event.NodeID(prev.node)))
				}
				log[b.BaseOffset()] = got
			}
		}
	}
}
