package node

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestServer_ConditionsBecomeFindings(t *testing.T) {
	s := startServer(t, t.TempDir())
	cl := dialClient(t, s)
	kind := finding.PoolFull
	s.conditions.Report(kind, "groups", "3 of 3 are in use")
	s.conditions.Report(kind, "sessions", "5 of 5 are in use")
	c, err := admin.DescribeCluster(t.Context(), cl)
	if err != nil || len(c.Findings) != 1 {
		t.Fatalf("cluster = %+v, %v; want one finding", c, err)
	}
	if f := c.Findings[0]; f.ID != kind.ID || f.Count != 2 || !strings.HasSuffix(f.Reason, kind.Remedy) ||
		!strings.Contains(f.Reason, "groups: 3 of 3 are in use") {
		t.Errorf("finding = %+v", f)
	}
	s.conditions.Clear(kind, "groups")
	s.conditions.Clear(kind, "sessions")
	if c, err := admin.DescribeCluster(t.Context(), cl); err != nil || len(c.Findings) != 0 {
		t.Fatalf("cluster = %+v, %v; want no finding", c, err)
	}
}
