package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestLevels_GateRecordsAndBrokers(t *testing.T) {
	im, starts := metadata.New(event.UUID{1}), byte(0)
	register := func(supported event.Level) (written bool, code event.Code) {
		starts++
		records, reply := controller().Register(im, &event.RegisterBroker{
			Broker: 1, Incarnation: event.UUID{starts}, Directories: []event.UUID{{1}}, Previous: im.Offset(),
			Features: []event.Feature{{Name: event.LevelFeature, Max: int16(supported)}},
		})
		im = Draft(im, records)
		return checkRecordLevels(cluster(1), records) != nil, reply.Code
	}
	finalize := func(level event.Level, want string) {
		t.Helper()
		records, reply := controller().UpdateFeatures(im, &event.UpdateFeatures{
			Updates: []event.FeatureUpdate{{Name: event.LevelFeature, Level: int16(level), Mode: event.FeatureUpgrade}},
		})
		im = Draft(im, records)
		if !strings.Contains(reply.Reason, want) || (im.Level() == level) != (want == "") {
			t.Errorf("finalize %d: got level %d and %q, want %q", level, im.Level(), reply.Reason, want)
		}
	}
	finalize(event.TestLevel, "the active controller supports")
	register(event.MaxLevel)
	finalize(event.TestLevel, "Upgrade or unregister")
	if written, _ := register(event.TestLevel); written {
		t.Error("the level's record was written before finalization")
	}
	finalize(event.MaxLevel+1, "the active controller supports")
	finalize(event.TestLevel, "")
	finalize(event.MaxLevel, "cannot be lowered")
	if written, _ := register(event.TestLevel); !written {
		t.Error("the level's record was not written after finalization")
	}
	if _, code := register(event.MaxLevel); code != event.CodeUnsupportedVersion {
		t.Errorf("a broker without the level got %s", code)
	}
}
