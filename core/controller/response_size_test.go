package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A partition takes four bytes of a request, so its error message must not repeat a long topic name.
func TestPartitionErrors_DoNotGrowWithTheTopicName(t *testing.T) {
	name := strings.Repeat("x", 32_000)
	_, reply := controller().ElectLeaders(cluster(1), &event.ElectLeaders{
		Partitions: []event.PartitionNamed{{Name: name}, {Name: name}, {Name: name, Partition: 1}},
	})
	for i, r := range reply.Partitions {
		if r.Code == event.CodeNone || len(r.Reason) > 100 {
			t.Errorf("item %d: got code %d and a message of %d bytes, want a short error", i, r.Code, len(r.Reason))
		}
	}
}
