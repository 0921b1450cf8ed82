package wait

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

func TestTaskSlot_RejectsASecondTask(t *testing.T) {
	s, nothing := NewTaskSlot(event.MetadataManager, 0), func(*event.Buf) {}
	s.Compute(1, nothing, nothing, &event.Buf{})
	violation.Expect(t, "W-5", func() { s.Compute(1, nothing, nothing, &event.Buf{}) })
}
