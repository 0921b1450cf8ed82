package registry

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/schema"
)

func TestAppend_RefusedAtLevel1EvenIfTopicExists(t *testing.T) {
	st := newState()
	st.topic = event.UUID{2}
	edit := metadata.New(event.UUID{1}).Edit()
	if err := edit.Apply(0, 0, &metadata.TopicRecord{Name: metadata.SchemasTopic, ID: st.topic}); err != nil {
		t.Fatal(err)
	}
	im := edit.Image()
	s := newStore(Config{Image: func() *metadata.Image { return im }}, nil)
	if err := s.append(t.Context(), st, nil, "w"); !strings.Contains(fmt.Sprint(err), "cluster finalize") {
		t.Errorf("got %v, want a refusal", err)
	}
}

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

// After a rollback, the previous release must be able to use all that the log holds.
func TestAdmit_KeepsLevel2Readable(t *testing.T) {
	for _, level := range []event.Level{event.Level2, event.Level3} {
		edit := metadata.New(event.UUID{1}).Edit()
		if err := edit.Apply(0, 0, metadata.LevelRecord(level)); err != nil {
			t.Fatal(err)
		}
		im := edit.Image()
		c := &call{registry: &Registry{config: Config{Image: func() *metadata.Image { return im }}}, st: newState()}
		importing := &call{registry: c.registry, st: newState(), subject: "s"}
		importing.st.subjects["s"] = subject{Mode: modeImport}
		admit := func(text string) error {
			s, err := schema.Compile(schema.Definition{Text: text}, nil)
			if err != nil {
				t.Fatal(err)
			}
			return c.admit(&proposal{compiled: s})
		}
		if err := admit(`"bytes"`); err != nil {
			t.Errorf("level %d: %v", level, err)
		}
		for _, err := range []error{
			admit(`{"type":"bytes","logicalType":"decimal"}`), c.applySetting(map[string]any{}, keyValidate, false),
			importing.admit(&proposal{compiled: &schema.Schema{}, deletedReference: errors.New("deleted")}),
		} {
			if level == event.Level3 && err != nil ||
				level == event.Level2 && !strings.Contains(fmt.Sprint(err), "cluster finalize") {
				t.Errorf("level %d: got %v", level, err)
			}
		}
	}
}
