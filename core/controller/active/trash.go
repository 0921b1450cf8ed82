package active

import (
	"math"

	"github.com/highwater-log/highwater/core/controller/trash"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// trashExpiry schedules the active controller's search for deleted topics that must be purged.
type trashExpiry struct {
	checked *metadata.Image // the last image that was searched
	next    event.Time      // when to search it again; valid if checked is set
	sizes   trash.Sizes     // at the leaders
}

func (t *trashExpiry) deadline() event.Time {
	if t.checked == nil {
		return event.Never
	}
	return t.next
}

// maxTrashWaitMs limits the time between two searches, because the wall clock may be set meanwhile.
const maxTrashWaitMs = 60_000

// expireTrash purges the expired topics of the committed image.
func (c *Controller) expireTrash(out *event.Buf) {
	t := &c.epoch.trash
	if t.checked == c.in.Image && c.in.Now < t.next {
		return
	}
	records, notices, nextMs := c.decider.ExpireTrash(c.in.Image, &t.sizes)
	t.checked = c.in.Image
	t.next = event.Never
	if nextMs != math.MaxInt64 {
		t.next = c.in.Now + event.Time(min(nextMs-(c.in.WallMs-c.in.Doubt.AheadMs), maxTrashWaitMs))*event.Millisecond
	}
	for _, text := range notices {
		out.Hit("broker/trash-expired")
		out.Audit(event.Audit{Request: "purging a deleted topic", Detail: text})
	}
	c.addRecords(records, out)
}

// RecheckTrash has the next Poll search the trash again, because the estimate of the time has changed.
func (c *Controller) RecheckTrash() { c.epoch.trash.checked = nil }

// ReportSizes records the sizes of the partitions that the local broker leads, by which deleted topics are purged
// early. The local broker must lead the quorum. Other brokers report their sizes in a heartbeat.
func (c *Controller) ReportSizes(in Input, partitions []event.PartitionLoad) {
	c.setInput(in)
	c.requireLeader("ReportSizes")
	c.epoch.trash.sizes.Record(in.Image, partitions)
}
