package node

import (
	"fmt"
	"math/bits"

	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// linkMonitor finds the signs that the configured bandwidth is wrong. It only advises, and limits nothing.
type linkMonitor struct {
	sent flow.Traffic // by all shards, at the previous poll
	// slowed has a bit for each of the latest 16 polls. It is set if commits were delayed in the network while bulk
	// traffic was most of what the broker sent.
	slowed uint16
}

// poll takes the stats of all shards, and reports or clears the findings.
func (m *linkMonitor) poll(report func(kind *finding.Kind, subject, problem string), shards []shard.Stats) {
	sent, congested, heldBack := flow.Traffic{}, false, ""
	for i := range shards {
		s := &shards[i]
		sent.Bytes += s.Sent.Bytes
		sent.Bulk += s.Sent.Bulk
		congested = congested || s.Replication.Congested
		if s.Sent.HeldBack || s.Received.HeldBack {
			heldBack = fmt.Sprintf("%s=%d leaves it too little, and may be too low", metadata.NetworkBandwidth,
				s.Sent.Bandwidth)
		}
	}
	m.slowed <<= 1
	if congested && 2*(sent.Bulk-m.sent.Bulk) > sent.Bytes-m.sent.Bytes {
		m.slowed |= 1
	}
	m.sent = sent

	saturated := ""
	switch bandwidth := shards[0].Sent.Bandwidth; {
	case bits.OnesCount16(m.slowed) < 4:
	case bandwidth == 0:
		saturated = "it delays commits, and " + metadata.NetworkBandwidth + " is not set"
	default:
		saturated = fmt.Sprintf("it delays commits, so %s=%d may be too high", metadata.NetworkBandwidth, bandwidth)
	}
	report(finding.LinkSaturated, "bulk traffic", saturated)
	report(finding.ReaderHeldBack, "bulk traffic", heldBack)
}
