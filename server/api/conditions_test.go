package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
)

func TestDescribeCluster_ConditionsNeedRequestAndPermission(t *testing.T) {
	table := &condition.Table{}
	table.Report(condition.Kind{ID: "disk-stalled"}, "/data", "no response")
	for _, tc := range []struct {
		name   string
		asks   bool
		denied event.ACLOperations
		want   int
	}{
		{"allowed", true, 1 << event.ACLAlter, 1},
		{"denied", true, 1 << event.ACLDescribe, 0},
		{"not requested", false, 0, 0},
	} {
		req := kmsg.NewPtrDescribeClusterRequest()
		if tc.asks {
			RequestConditions(req)
		}
		a := New(Config{Conditions: table})
		out := a.Decode(event.RequestID{}, kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:])
		bufs, _ := a.Encode(out.Pending, &event.DescribeClusterReply{Denied: tc.denied})
		resp := kmsg.NewPtrDescribeClusterResponse()
		const header = 4 + 4 + 1 // length, correlation ID, tags
		if err := resp.ReadFrom(bufs[0][header:]); err != nil {
			t.Fatal(err)
		}
		if got := Conditions(resp); len(got) != tc.want {
			t.Errorf("%s: conditions = %+v, want %d", tc.name, got, tc.want)
		}
	}
}
