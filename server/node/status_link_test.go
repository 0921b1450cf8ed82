package node

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestLinkMonitor_BlamesBulkTrafficOnlyIfItIsMostOfADelayedLink(t *testing.T) {
	for name, test := range map[string]struct {
		bandwidth, bulk int64 // Each poll finds 100 more bytes sent.
		congestedPolls  int
		want            string
	}{
		"unset":            {bulk: 80, congestedPolls: 10, want: "is not set"},
		"too high":         {bandwidth: 1 << 30, bulk: 80, congestedPolls: 10, want: "=1073741824 may be too high"},
		"prompt commits":   {bulk: 80},
		"a brief delay":    {bulk: 80, congestedPolls: 3},
		"too many writes":  {bulk: 20, congestedPolls: 10},
		"no bulk transfer": {congestedPolls: 10},
	} {
		var m linkMonitor
		got := map[*finding.Kind]string{}
		report := func(kind *finding.Kind, _, problem string) { got[kind] = problem }
		shards := make([]shard.Stats, 2)
		shards[0].Sent.Bandwidth = test.bandwidth
		for i := range 10 {
			shards[0].Replication.Congested = i < test.congestedPolls
			shards[1].Sent.Bytes += 100
			shards[1].Sent.Bulk += test.bulk
			m.poll(report, shards)
		}
		if text := got[finding.LinkSaturated]; !strings.Contains(text, test.want) || (text == "") != (test.want == "") {
			t.Errorf("%s: got the finding %q, want %q", name, text, test.want)
		}
		for range 16 {
			m.poll(report, shards)
		}
		if text := got[finding.LinkSaturated] + got[finding.ReaderHeldBack]; text != "" {
			t.Errorf("%s: got the finding %q on an idle link, want none", name, text)
		}
	}
}
