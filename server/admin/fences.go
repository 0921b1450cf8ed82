package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func (c *Cluster) checkFailbacks(ctx context.Context, source kmsg.Requestor) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	reply, err := Call[*event.ListFencesReply](ctx, source, &event.ListFences{})
	c.noteFailure(finding.FailbackUnfinished.ID, err)
	if err != nil {
		return
	}
	var names []string
	for _, t := range reply.Topics {
		names = append(names, fmt.Sprintf("%s (mirror %s)", t.Name, t.Fence.Mirror))
	}
	c.add(finding.FailbackUnfinished, len(names), fmt.Sprintf(
		"%d topic(s) are read-only for an unfinished failback: %s. Repeat 'mirror failback', or add --cancel",
		len(names), summarize(names)))
}
