package check

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
)

func TestLateness_UnansweredWriteFails(t *testing.T) {
	p := ShortLargePlan(SmallLarge)
	expectViolation(t, p, attachLateness(runOf(&p.Header)), "")
	hooks := attachLateness(runOf(&p.Header))
	hooks.OnReply = nil
	expectViolation(t, p, hooks, property.TimelyProgress)
}
