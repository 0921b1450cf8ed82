package check

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
)

func TestCheckHistory_ReportsFirstDamagedPartition(t *testing.T) {
	var ops []*history.Op
	for p := range int32(100) {
		ops = append(ops, &history.Op{
			Kind: history.Fetch, Topic: "a", Partition: p, Final: true, Code: int16(event.CodeKafkaStorageError),
		})
	}
	var got violation
	newHistoryChecker(recordFirst(&got)).check(ops)
	if !strings.HasPrefix(got.Text, "a/0 ") {
		t.Errorf("got %+v, want a violation for a/0", got)
	}
}
