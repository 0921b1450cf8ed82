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
	check := new(Registry).Check("t", v, time.Now().Add(-2*payloadTimeout))
	if code, reason := check(&kafka.Contents{Value: []byte("v")}); code != event.CodeRequestTimedOut {
		t.Errorf("got %v: %s", code, reason)
	}
}

func TestCompileWithin_CountsReferences(t *testing.T) {
	named := schema.Definition{Text: `{"type":"fixed","name":"F","size":1}`}
	d := schema.Definition{Text: `["null","F"]`, References: []schema.Reference{{Name: "F"}}}
	resolve := func(schema.Reference) (schema.Definition, error) { return named, nil }
	enough := int64(len(d.Text)+len(named.Text)) * memoryPerSchemaByte
	for memory, want := range map[int64]error{enough: nil, enough - 1: errCompileMemory, 1: errCompileMemory} {
		if _, err := compileWithin(d, resolve, memory); !errors.Is(err, want) {
			t.Errorf("with %d bytes: got %v, want %v", memory, err, want)
		}
	}
}
