package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestNewConfigsNeedFinalization(t *testing.T) {
	req := &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: "a", Partitions: 1, Replicas: 1,
		Configs: []event.ConfigEntry{{Key: "confluent.value.schema.validation", Value: "true"}},
	}}}
	records, reply := controller().Decide(cluster(3), 1, req)
	if got := reply.(*event.CreateTopicsReply).Topics[0]; len(records) > 0 ||
		got.Code != event.CodeInvalidConfig || !strings.Contains(got.Reason, "cluster finalize") {
		t.Errorf("level 1: got %d records and %+v, want a rejection with the remedy", len(records), got)
	}
	finalized := Draft(cluster(3), []metadata.Record{metadata.LevelRecord(event.Level2)})
	records, reply = controller().Decide(finalized, 1, req)
	if len(records) == 0 {
		t.Errorf("level 2: got %+v, want the topic", reply)
	}
	_, registered := controller().Register(finalized, &event.RegisterBroker{Broker: 9})
	if registered.Code != event.CodeUnsupportedVersion {
		t.Errorf("a level 1 broker got %+v, want a rejection", registered)
	}
}
