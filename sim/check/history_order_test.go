package check

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

func TestCheckHistory_ReportsFirstDamagedPartition(t *testing.T) {
	r := &world.Result{}
	for p := range int32(100) {
		r.History = append(r.History, &history.Op{
			Topic: "a", Partition: p, Final: true, Code: int16(event.CodeKafkaStorageError),
		})
	}
	if got := checkHistory(&fault.Plan{}, r, partitionOutcomes{}); !strings.HasPrefix(got.text, "a/0 ") {
		t.Errorf("got %+v, want a violation for a/0", got)
	}
}
