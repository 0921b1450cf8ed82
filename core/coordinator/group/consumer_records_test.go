package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

// Kafka 4.4.0's GroupCoordinatorRecordSerde decodes each pinned record and encodes it to the same bytes.
func TestConsumerRecords_AreInKafkaFormat(t *testing.T) {
	h := newHarness(t)
	h.stable("i")
	b := h.consumer("b", "")
	b.Rack, b.Assignor, b.HasRegex, b.Regex = "r", assignorRange, true, "u"
	b.heartbeat()
	var got strings.Builder
	for _, r := range h.Records() {
		fmt.Fprintf(&got, "%x:%x\n", r.Key, r.Value)
	}
	golden.File(t, "testdata/records.txt", got.String())
}
