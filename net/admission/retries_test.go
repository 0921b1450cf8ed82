package admission

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

func TestRetries_LaterBatchesWait(t *testing.T) {
	const ok, timeout = event.CodeNone, event.CodeRequestTimedOut
	var retries Retries
	for i, c := range []struct {
		leaderEpoch, sequence int32
		validation, want      event.Code
	}{
		{0, 0, timeout, timeout}, {0, 1, ok, timeout}, {0, 0, ok, ok}, {0, 1, ok, ok},
		{0, 2, timeout, timeout}, {2, 3, ok, ok},
		{2, math.MaxInt32, timeout, timeout}, {2, 0, ok, timeout}, {2, math.MaxInt32, ok, ok}, {2, 0, ok, ok},
	} {
		b := (&kmsg.RecordBatch{ProducerID: 7, FirstSequence: c.sequence}).AppendTo(nil)
		check := func(*kafka.Contents) (event.Code, string) { return c.validation, "" }
		if got, _ := retries.KeepOrder(event.TP{}, c.leaderEpoch, b, check)(nil); got != c.want {
			t.Errorf("batch %d: got %v, want %v", i, got, c.want)
		}
	}
}
