package check

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/sim/world"
)

// quorum judges what the nodes of a cluster make of one metadata log: whatever one of them has ever applied is committed, and so it is what all
// others have there, for ever.
type quorum struct {
	leaders map[int32]world.Process // by epoch; only looked up
	images  map[int64]*image        // by offset: what was applied first up to there; only looked up
	seen    []*metadata.Image       // by node: the last one
}

// image is one that a node had.
type image struct {
	*metadata.Image
	node int
	sum  uint64 // 0 for not summed yet
}

// sampled is how many offsets there are to one at which whole images are compared. What differs once, differs for long.
const sampled = 4

// stepped looks at a node behind each of its steps.
func (q *quorum) stepped(w *world.World, node int) finding {
	if epoch, leads := w.Leads(node); leads {
		if q.leaders == nil {
			q.leaders = map[int32]world.Process{}
		}
		is := w.Process(node)
		if was, known := q.leaders[epoch]; known && was != is {
			return finding{"O35", fmt.Sprintf("%s and %s both lead epoch %d of the metadata quorum", was, is, epoch)}
		}
		q.leaders[epoch] = is
	}
	im := w.Image(node)
	if q.seen == nil {
		q.seen, q.images = make([]*metadata.Image, w.Plan().Header.NodeCount()), map[int64]*image{}
	}
	if im == q.seen[node] {
		return finding{}
	}
	if q.seen[node] = im; im == nil || im.Offset() < 0 {
		return finding{}
	}
	first, now := q.images[im.Offset()], &image{Image: im, node: node}
	switch {
	case first == nil:
		q.images[im.Offset()] = now
	case first.Epoch() != im.Epoch():
		return finding{"O36", fmt.Sprintf("metadata record %d is of epoch %d at node %d, and was of epoch %d at node %d", im.Offset(), im.Epoch(), node,
			first.Epoch(), first.node)}
	case rand.Mix2(uint64(im.Offset()), 0)%sampled == 0 && first.digest() != now.digest():
		return finding{"O36", fmt.Sprintf("the metadata up to record %d is other at node %d than it was at node %d", im.Offset(), node, first.node)}
	}
	return finding{}
}

// digest is a hash of all that an image says.
func (im *image) digest() uint64 {
	if im.sum != 0 {
		return im.sum
	}
	var bytes []byte
	for at, more := (metadata.Place{}), true; more; {
		var records []metadata.Record
		records, at = im.Records(at, 64)
		for _, r := range records {
			bytes = metadata.Append(bytes, r)
		}
		more = len(records) > 0
	}
	im.sum = uint64(record.Checksum(bytes))<<32 | uint64(len(bytes)) | 1<<31
	return im.sum
}

// entry is one batch of the metadata log.
type entry struct {
	epoch int32
	sum   uint32
	node  int
}

// stopped compares the metadata logs of nodes that have stopped, batch by batch, as far as all of them had applied them.
func (q *quorum) stopped(w *world.World) finding {
	committed := event.Never
	for _, im := range q.seen {
		committed = min(committed, event.Time(im.Offset()+1))
	}
	log := map[int64]entry{}
	for node := range q.seen {
		for _, info := range w.Disk(node).Files() {
			if f := info.File; f.Kind != event.FileSegment || f.Store != event.MetadataManager || f.TP() != metadata.LogTP() {
				continue
			}
			data, _ := w.Disk(node).Image(info.File)
			for len(data) > 0 {
				b, rest, err := record.Parse(data)
				if err != nil || b.NextOffset() > int64(committed) {
					break
				}
				data = rest
				is := entry{b.LeaderEpoch(), b.CRC(), node}
				was, known := log[b.BaseOffset()]
				if known && (was.epoch != is.epoch || was.sum != is.sum) {
					return finding{"O37", fmt.Sprintf("the batch at %d of the metadata log is of epoch %d with checksum %08x at node %d, of epoch %d with "+
						"checksum %08x at node %d", b.BaseOffset(), is.epoch, is.sum, node, was.epoch, was.sum, was.node)}
				}
				log[b.BaseOffset()] = is
			}
		}
	}
	return finding{}
}

// lost are the partitions that went with the disks that were taken away: nobody leads them any more, or who does lacks what an operator gave up. All
// others are led, once everything is healed, and who leads has everything.
func (q *quorum) lost(w *world.World) (map[place]bool, finding) {
	lost := map[place]bool{}
	for t := range w.Image(0).Topics() {
		for p := range t.Partitions() {
			gaveUp := w.GaveUp(event.TP{Topic: t.ID, Partition: p.Number})
			if p.Leader != metadata.NoLeader && !gaveUp {
				continue
			}
			if !gaveUp && !w.MayLose(t, p) {
				return nil, finding{"O1", fmt.Sprintf("nobody leads %s-%d after the run, and not all of brokers %v that may have had everything have lost their disks",
					t.Name, p.Number, p.Replicas)}
			}
			lost[place{t.Name, p.Number}] = true
		}
	}
	return lost, finding{}
}

// without is a result that says nothing of the partitions that are lost.
func without(r *world.Result, lost map[place]bool) *world.Result {
	if len(lost) == 0 {
		return r
	}
	r.Excuse(world.ExcuseWiped)
	rest := *r
	rest.History = nil
	for _, op := range r.History {
		if !lost[place{op.Topic, op.Partition}] || op.Kind == history.CreateTopic || op.Kind == history.DeleteTopic || op.Kind == history.CreatePartitions {
			rest.History = append(rest.History, op)
		}
	}
	return &rest
}

// names looks for an order of all creations and deletions of topics that explains their answers, and what there is in the end.
func (q *quorum) names(w *world.World, r *world.Result) finding {
	exists := func(name string) bool { return w.Image(0).TopicNamed(name) != nil }
	for _, n := range model.Names(r.History, exists, 0) {
		switch n.Verdict {
		case model.Illegal:
			return finding{"O38", fmt.Sprintf("no order of %d creations and deletions of topic %s explains their answers", n.Ops, n.Topic)}
		case model.Unknown:
			r.Text += "the search ran out of time for topic " + n.Topic
		}
	}
	return finding{}
}
