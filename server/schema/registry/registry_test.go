package registry

import (
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
)

func TestState_ForeignRecordGetsNoTombstone(t *testing.T) {
	s := newState()
	if _, err := s.apply(5, []byte(`{"keytype":"SCHEMA"}`), []byte("{}")); err == nil || len(s.garbage) > 0 {
		t.Errorf("got %v and garbage %v, want only an error", err, s.garbage)
	}
}

func TestCheck_StopsAfterPayloadTimeout(t *testing.T) {
	v := metadata.SchemaValidation{Value: metadata.TopicNameStrategy, Payload: true}
	check := new(Registry).Check("", "t", v, time.Now().Add(-2*payloadTimeout))
	if code, reason := check(&kafka.Contents{Value: []byte("v")}); code != event.CodeRequestTimedOut {
		t.Errorf("got %v: %s", code, reason)
	}
}
