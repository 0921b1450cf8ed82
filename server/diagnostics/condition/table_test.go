package condition

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

var full, stalled = finding.PoolFull, finding.DiskStalled

func TestTable_ConditionLastsUntilClearedOrExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		began := time.Now()
		table.Report(full, "a", "first")
		table.Report(full, "b", "expires")
		table.Report(stalled, "a", "cleared")
		time.Sleep(Lifetime - time.Second)
		table.Report(full, "a", "second")
		table.Report(stalled, "a", "cleared")
		table.Clear(stalled, "a")
		time.Sleep(time.Second)
		if got := table.List(); len(got) != 1 || got[0] != (Condition{full, "a", "second", began}) {
			t.Fatalf("conditions = %+v, want only the renewed one, with its first time and last detail", got)
		}
	})
}

func TestTable_OneKindCannotDisplaceAnother(t *testing.T) {
	var table Table
	for i := range 10 * maxSubjects {
		table.Report(full, fmt.Sprint(i), strings.Repeat("x", 10*maxText))
	}
	table.Report(stalled, "disk", "")
	got := table.List()
	if len(got) != maxSubjects+1 || got[maxSubjects].Kind != stalled || len(got[0].Detail) != maxText {
		t.Fatalf("got %d conditions, the first with a detail of %d bytes", len(got), len(got[0].Detail))
	}
}
