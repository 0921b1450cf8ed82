package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A backup stores ACLs as JSON, so an operation without a name would make it unreadable.
func TestOperation_SurvivesJSON(t *testing.T) {
	for op := event.ACLAll; op <= event.ACLTwoPhaseCommit; op++ {
		var got Operation
		text, _ := json.Marshal(Operation(op))
		err := json.Unmarshal(text, &got)
		if err != nil || got != Operation(op) || strings.Contains(got.String(), "UNK") {
			t.Errorf("operation %d is written as %s, and read as %d: %v", op, text, got, err)
		}
	}
}
