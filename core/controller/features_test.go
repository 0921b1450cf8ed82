package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestUpdateFeatures(t *testing.T) {
	const name, newest = metadata.VersionFeature, metadata.MaxVersion
	older := Draft(cluster(3), []metadata.Record{&metadata.FeatureLevelRecord{Name: name, Level: newest - 1}})
	narrow := Draft(older, []metadata.Record{&metadata.RegisterBrokerRecord{
		Broker: 7, Epoch: older.Offset() + 1, Features: []event.Feature{{Name: name, Min: 1, Max: newest - 1}},
	}})
	one := func(name string, level int16, mode int8) []event.FeatureUpdate {
		return []event.FeatureUpdate{{Name: name, Level: level, Mode: mode}}
	}
	for what, c := range map[string]struct {
		on      *metadata.Image
		updates []event.FeatureUpdate
		code    event.Code
		reason  string
		level   int16 // afterwards
	}{
		"up":       {older, one(name, newest, event.FeatureUpgrade), event.CodeNone, "", newest},
		"the same": {cluster(3), one(name, newest, event.FeatureUpgrade), event.CodeNone, "", newest},
		"a broker is too old": {narrow, one(name, newest, event.FeatureUpgrade), event.CodeInvalidUpdateVersion,
			"Broker 7", newest - 1},
		"up as a downgrade": {older, one(name, newest, event.FeatureSafeDowngrade), event.CodeInvalidUpdateVersion,
			"not a downgrade", newest - 1},
		"level too high": {older, one(name, newest+1, event.FeatureUpgrade), event.CodeInvalidUpdateVersion,
			"supports", newest - 1},
		"level too low": {cluster(3), one(name, newest-1, event.FeatureUnsafeDowngrade),
			event.CodeInvalidUpdateVersion, "supports", newest},
		"disable": {cluster(3), one(name, 0, event.FeatureUnsafeDowngrade), event.CodeInvalidUpdateVersion,
			"supports", newest},
		"unknown": {older, one("unknown.version", 2, event.FeatureUpgrade),
			event.CodeInvalidUpdateVersion, "unknown", newest - 1},
		"unknown upgrade type": {older, one(name, newest, 4), event.CodeInvalidRequest, "type 4", newest - 1},
		"nothing":              {older, nil, event.CodeInvalidRequest, "No feature", newest - 1},
		"twice": {
			older, append(one(name, newest, event.FeatureUpgrade), one(name, newest, event.FeatureUpgrade)...),
			event.CodeInvalidRequest, "twice", newest - 1,
		},
		"one of two": {
			older, append(one(name, newest, event.FeatureUpgrade), one("x", 1, event.FeatureUpgrade)...),
			event.CodeInvalidUpdateVersion, "unknown", newest - 1,
		},
	} {
		for _, only := range []bool{false, true} {
			records, resp := controller().UpdateFeatures(c.on, &event.UpdateFeatures{
				Updates: c.updates, ValidateOnly: only,
			})
			if resp.Code != c.code || !strings.Contains(resp.Reason, c.reason) || only && len(records) > 0 {
				t.Errorf("%s, validate only %v: %+v", what, only, resp)
			}
			if level := Draft(c.on, records).FeatureLevel(name); !only && level != c.level {
				t.Errorf("%s: got level %d, want %d", what, level, c.level)
			}
		}
	}
}

// A broker can be unregistered only if it is fenced and is not the sole complete replica of any partition.
func TestUnregisterBroker(t *testing.T) {
	c := controller()
	with := func(replicas ...event.NodeID) *metadata.Image {
		im := Draft(cluster(3), c.Fence(cluster(3), 3, false))
		records, resp := c.CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{{
			Name: "a", Partitions: -1, Replicas: -1, Assignment: assignment(replicas),
		}}})
		if resp.Topics[0].Code != event.CodeNone {
			t.Fatalf("%+v", resp)
		}
		im = Draft(im, records)
		return Draft(im, c.Fence(im, 3, true))
	}
	for what, c := range map[string]struct {
		on     *metadata.Image
		broker event.NodeID
		code   event.Code
		reason string
	}{
		"fenced, no replicas": {with(1, 2), 3, event.CodeNone, ""},
		"fenced, replicated":  {with(3, 1), 3, event.CodeNone, ""},
		"up":                  {with(1, 2), 2, event.CodeInvalidRequest, "is still running"},
		"sole replica":        {with(3), 3, event.CodeInvalidRequest, "a-0"},
		"unknown broker":      {with(1), 9, event.CodeBrokerIDNotRegistered, "No broker 9"},
	} {
		records, resp := controller().UnregisterBroker(c.on, &event.UnregisterBroker{Broker: c.broker})
		if resp.Code != c.code || !strings.Contains(resp.Reason, c.reason) {
			t.Errorf("%s: %+v", what, resp)
		}
		im := Draft(c.on, records)
		if gone := im.Broker(c.broker) == nil; gone != (c.code == event.CodeNone ||
			c.code == event.CodeBrokerIDNotRegistered) {
			t.Errorf("%s: unregistered = %v, want the opposite", what, gone)
		}
		for topic := range im.Topics() {
			for p := range topic.Partitions() {
				for _, n := range append(p.ISR, p.Leader) {
					if n != metadata.NoLeader && im.Broker(n) == nil {
						t.Errorf("%s: unregistered broker %d is leader or in the ISR of %s-%d: %+v",
							what, n, topic.Name, p.Number, p)
					}
				}
			}
		}
	}
}
